#include "raftkvctl/pull/pushed_modes.h"

#include "base/limits.h"

/* Returns 0, or the error code of libraftkv. */
static int list_modes(struct file_modes *table, struct raftkv_client *client, const char *prefix,
                      uint64_t revision) {
    struct raftkv_request *list = raftkv_list(raftkv_prefix(prefix));

    file_modes_deinit(table);
    while (list) {
        const struct raftkv_item *item;
        struct raftkv_answer *page;

        raftkv_request_set_revision(list, revision);
        if (revision > 0) /* the result is then the same without a leader, as --stale needs */
            raftkv_request_set_flags(list, RAFTKV_STALE);
        raftkv_request_set_limit(list, LIST_ITEMS_MAX);
        if (raftkv_call(client, TAKE(list), &page) != 0)
            return raftkv_client_failure(client)->code;
        for (size_t i = 0; (item = raftkv_answer_item(page, i)); i++)
            file_modes_add_stored(table, (struct bytes){item->key.data, item->key.size},
                                  (struct bytes){item->value.data, item->value.size});
        if (raftkv_answer_continuation(page).size > 0) {
            list = raftkv_list(raftkv_prefix(prefix));
            raftkv_request_set_continuation(list, raftkv_answer_continuation(page));
        }
        raftkv_answer_free(page);
    }
    return 0;
}

int pushed_modes_read(struct pushed_modes *modes, struct raftkv_client *client, const char *prefix,
                      uint64_t revision, struct failure *failure) {
    _cleanup_free_ char *folder = xasprintf(FILE_MODES_ROOT "%s", prefix);
    int r;

    if (modes->is_current || strlen(folder) > KEY_SIZE_MAX)
        return 0;
    modes->is_current = true; /* a change during the calls below clears it again */
    r = list_modes(&modes->table, client, folder, revision);
    /* The latest modes belong to the same files, unless a key has changed since. If one has, the
     * client has seen that change, or is about to. */
    if (r == RAFTKV_ERROR_COMPACTED)
        r = list_modes(&modes->table, client, folder, 0);
    if (r == 0)
        return 0;
    modes->is_current = false;
    return failure_set(failure, ERROR_UNAVAILABLE, "Cannot read the modes of the files: %s",
                       raftkv_client_failure(client)->message);
}
