#include "cluster/initial_cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/crc32c.h"
#include "base/memory.h"

static int add_entry(struct initial_cluster *cluster, char *entry) {
    const char *name = strsep(&entry, "="), *address = entry;

    if (cluster->count == INITIAL_MEMBERS_MAX || !address || !member_name_valid(name) ||
        !address_valid(address) || address_is_wildcard(address))
        return -EINVAL;
    for (size_t i = 0; i < cluster->count; i++)
        if (member_names_conflict(cluster->members[i].name, name) ||
            strcmp(cluster->members[i].address, address) == 0)
            return -EINVAL;
    strcpy(cluster->members[cluster->count].name, name);
    strcpy(cluster->members[cluster->count].address, address);
    cluster->count++;
    return 0;
}

static int by_name(const void *a, const void *b) {
    const struct initial_member *first = a, *second = b;

    return strcmp(first->name, second->name);
}

int initial_cluster_parse(const char *text, struct initial_cluster *ret) {
    _cleanup_free_ char *copy = xstrdup(text);
    struct initial_cluster cluster = {.count = 0};
    char sorted[INITIAL_CLUSTER_SIZE], *rest = copy, *entry;

    while ((entry = endpoint_next(&rest)))
        if (add_entry(&cluster, entry) < 0)
            return -EINVAL;
    if (cluster.count == 0)
        return -EINVAL;
    qsort(cluster.members, cluster.count, sizeof *cluster.members, by_name);
    initial_cluster_format(&cluster, sorted);
    cluster.checksum = (uint64_t)strlen(sorted) << 32 | crc32c(0, sorted, strlen(sorted));
    *ret = cluster;
    return 0;
}

void initial_cluster_add_token(struct initial_cluster *cluster, const char *token) {
    uint64_t length = (cluster->checksum >> 32) + strlen(token);

    cluster->checksum = length << 32 | crc32c((uint32_t)cluster->checksum, token, strlen(token));
}

const struct initial_member *initial_cluster_find(const struct initial_cluster *cluster,
                                                  const char *name) {
    for (size_t i = 0; i < cluster->count; i++)
        if (strcmp(cluster->members[i].name, name) == 0)
            return &cluster->members[i];
    return NULL;
}

void initial_cluster_format(const struct initial_cluster *cluster,
                            char ret[static INITIAL_CLUSTER_SIZE]) {
    char *end = ret;

    *end = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        end = stpcpy(stpcpy(end, i > 0 ? " " : ""), cluster->members[i].name);
        end = stpcpy(stpcpy(end, "="), cluster->members[i].address);
    }
}
