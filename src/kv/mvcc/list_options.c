/* Converts a request to the options of a list. The service uses this pure function too. */
#include "base/limits.h"
#include "kv/mvcc/list.h"

struct kv_list_options kv_list_options_of(const Raftkv__V1__ListRequest *request) {
    uint32_t all = request->count_only ? COUNT_KEYS_MAX : LIST_ITEMS_DEFAULT;

    return (struct kv_list_options){
        .range = {.prefix = {request->prefix.data, request->prefix.len},
                  .from = {request->from.data, request->from.len},
                  .to = {request->to.data, request->to.len}},
        .reverse = request->reverse,
        .limit = request->limit ? request->limit : all,
        .max_bytes = request->max_bytes ? request->max_bytes : LIST_BYTES_DEFAULT,
        .keys_only = request->keys_only,
        .count_only = request->count_only,
        .with_sizes = request->with_sizes,
        .with_total = request->with_total,
        .sort = request->count_only ? RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY : request->sort,
        .min_create_revision = request->min_create_revision,
        .max_create_revision = request->max_create_revision,
        .min_modify_revision = request->min_modify_revision,
        .max_modify_revision = request->max_modify_revision,
    };
}
