#include "cluster/cluster_ids.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/store_text.h"

#define NONE "none"

enum { DIGITS = 16 };

bool cluster_ids_have(const struct cluster_ids *list, uint64_t id) {
    for (size_t i = 0; i < list->count; i++)
        if (list->ids[i] == id)
            return true;
    return false;
}

void cluster_ids_add(struct cluster_ids *list, uint64_t id) {
    if (id == 0 || cluster_ids_have(list, id))
        return;
    if (list->count == CLUSTER_IDS_MAX) {
        list->count--;
        memmove(list->ids, list->ids + 1, list->count * sizeof id);
    }
    list->ids[list->count++] = id;
}

void cluster_ids_add_all(struct cluster_ids *list, const uint64_t *ids, size_t count) {
    for (size_t i = 0; i < count; i++)
        cluster_ids_add(list, ids[i]);
}

struct cluster_ids_text cluster_ids_format(const struct cluster_ids *list) {
    struct cluster_ids_text result = {NONE};
    size_t used = 0;

    for (size_t i = 0; i < list->count; i++)
        used += (size_t)snprintf(result.text + used, sizeof result.text - used, "%s%016" PRIx64,
                                 i > 0 ? "," : "", list->ids[i]);
    return result;
}

bool cluster_ids_parse(const char *text, struct cluster_ids *ret) {
    struct cluster_ids list = {0};

    for (bool has_more = strcmp(text, NONE) != 0; has_more; text += DIGITS + 1) {
        uint64_t id = strtoull(text, NULL, 16);

        if (strspn(text, "0123456789abcdefABCDEF") != DIGITS || strcspn(text, ",") != DIGITS ||
            id == 0 || list.count == CLUSTER_IDS_MAX)
            return false;
        cluster_ids_add(&list, id);
        has_more = text[DIGITS] == ',';
    }
    *ret = list;
    return true;
}

struct cluster_ids cluster_ids_find_replaced(const char *lines) {
    struct cluster_ids_text value;
    struct cluster_ids list = {0};

    if (store_text_get(lines, "replaces", value.text, sizeof value.text) == 0)
        (void)cluster_ids_parse(value.text, &list);
    return list;
}
