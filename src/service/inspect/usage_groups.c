#include "service/inspect/usage_groups.h"

#include "base/limits.h"
#include "proto/bytes.h"

void usage_groups_init(struct usage_groups *groups, const Raftkv__V1__UsageRequest *request) {
    *groups = (struct usage_groups){
        .prefix_size = request->prefix.len,
        .depth = request->depth ?: 1,
        .limit = request->limit ?: USAGE_GROUPS_DEFAULT,
        .separator = request->separator.len > 0 ? request->separator.data[0] : '/',
        .current = RAFTKV__V1__USAGE__INIT,
        .total = RAFTKV__V1__USAGE__INIT,
        .result = RAFTKV__V1__USAGE_RESPONSE__INIT,
    };
    groups->total.prefix = request->prefix;
    groups->result.groups = xcalloc(groups->limit, sizeof *groups->result.groups);
}

static uint64_t size_of(const Raftkv__V1__Usage *usage) {
    return usage->bytes + usage->history_bytes;
}

/* Returns the position at which to insert a group of this size, largest first. Groups of equal size
 * stay in key order. */
static size_t rank_of(const Raftkv__V1__UsageResponse *result, uint64_t size) {
    size_t low = 0, high = result->n_groups;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (size_of(result->groups[middle]) >= size)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void keep_if_large(struct usage_groups *groups) {
    Raftkv__V1__UsageResponse *result = &groups->result;
    size_t rank = rank_of(result, size_of(&groups->current));
    Raftkv__V1__Usage *kept;

    result->omitted += result->n_groups == groups->limit;
    if (rank == groups->limit)
        return;
    if (result->n_groups == groups->limit)
        free(result->groups[--result->n_groups]);
    kept = xmalloc(sizeof *kept + groups->name.size);
    *kept = groups->current;
    kept->prefix =
        bytes_field(memcpy(kept + 1, groups->name.data, groups->name.size), groups->name.size);
    memmove(result->groups + rank + 1, result->groups + rank,
            (result->n_groups - rank) * sizeof *result->groups);
    result->groups[rank] = kept;
    result->n_groups++;
}

static void close_group(struct usage_groups *groups) {
    if (groups->name.size == 0)
        return;
    groups->total.keys += groups->current.keys;
    groups->total.bytes += groups->current.bytes;
    groups->total.history_versions += groups->current.history_versions;
    groups->total.history_bytes += groups->current.history_bytes;
    keep_if_large(groups);
    raftkv__v1__usage__init(&groups->current);
    groups->name.size = 0;
}

static struct bytes group_of(const struct usage_groups *groups, struct bytes key) {
    size_t separators = 0;

    for (size_t i = groups->prefix_size + 1; i < key.size; i++)
        if (key.data[i] == groups->separator && ++separators == groups->depth)
            return (struct bytes){key.data, i + 1};
    return key;
}

Raftkv__V1__Usage *usage_groups_select(struct usage_groups *groups, struct bytes key) {
    const struct bytes name = group_of(groups, key);

    if (bytes_compare(name, buffer_bytes(&groups->name)) != 0) {
        close_group(groups);
        buffer_append(&groups->name, name.data, name.size);
    }
    return &groups->current;
}

Raftkv__V1__UsageResponse *usage_groups_finish(struct usage_groups *groups) {
    close_group(groups);
    groups->result.total = &groups->total;
    return &groups->result;
}

void usage_groups_deinit(struct usage_groups *groups) {
    for (size_t i = 0; i < groups->result.n_groups; i++)
        free(groups->result.groups[i]);
    free(groups->result.groups);
    buffer_deinit(&groups->name);
}
