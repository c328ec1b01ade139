/* Checks whether the errors that keep a member from running have gone away. */
#include "base/cleanup.h"
#include "store/fs/directory_internal.h"
#include "store/fs/files.h"
#include "store/repair/repair.h"
#include "store/scrub/scrub.h"
#include "store/scrub/scrub_record.h"

enum {
    READ_BYTES = 512 * 1024,
    /* Limits how much of the damaged files is read again. After an outage, the scrub may list every
     * file as damaged. The scrub itself reads the rest once the member runs. */
    FINDINGS_BYTES_MAX = 64 * 1024 * 1024,
};

static bool is_intact(const struct inventory *inventory, const struct item *item) {
    struct item_check check = {0};

    while (!check.finished)
        if (inventory_check_content(inventory, item, &check, (struct position){0}, READ_BYTES) < 0)
            return false;
    return true;
}

static bool are_sorted_files_usable(const struct inventory *inventory) {
    _cleanup_(scrub_record_deinit) struct scrub_record record =
        scrub_record_read(inventory->directory->path);
    uint64_t suspect = scrub_read_suspect(inventory->directory), bytes = 0;

    for (size_t i = 0; i < inventory->count; i++) {
        const struct item *item = &inventory->items[i];

        if (item->kind != ITEM_SORTED)
            continue;
        if (item->file->kind != FILE_HISTORY && inventory_check_presence(inventory, item) < 0)
            return false;
        if (item->number != suspect &&
            (bytes > FINDINGS_BYTES_MAX || !scrub_record_find(&record, item->name)))
            continue;
        if (!is_intact(inventory, item))
            return false;
        bytes += item->file->size;
    }
    return true;
}

static bool is_state_usable(const struct inventory *inventory, uint64_t mark_index) {
    const struct directory *directory = inventory->directory;
    const struct last_repair last = last_repair_read(directory->path);
    bool awaits_state = last_repair_is_unfinished(&last);
    uint64_t applied;

    if (!inventory->layout)
        return awaits_state && store_is_missing(directory->state_path, "current");
    applied = inventory->layout->header.applied_index;
    return (applied >= mark_index || (applied == 0 && awaits_state)) &&
           are_sorted_files_usable(inventory);
}

static enum damage recheck_state(const struct inventory *inventory, uint64_t mark_index) {
    const struct wanted_repair wanted = wanted_repair_read(inventory->directory->path);

    if (wanted_repair_is_final(&wanted))
        return wanted.request.damage;
    return is_state_usable(inventory, mark_index) ? DAMAGE_NONE : DAMAGE_STATE;
}

enum damage repair_recheck_state(const char *path, uint64_t mark_index) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(path);
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory = &directory};

    inventory_load(&inventory);
    return recheck_state(&inventory, mark_index);
}

static bool is_log_usable(const struct inventory *inventory, uint64_t *ret_mark_index) {
    const struct directory *directory = inventory->directory;
    struct log_store_options options = {
        .directory = directory->log_path,
        .member_id = directory->member_id,
        .incarnation = directory->incarnation + 1,
        .lacks_state = true,
    };
    struct log_verification verification;
    struct failure failure = {0};

    if (inventory->layout) {
        const struct lsm_header *header = &inventory->layout->header;

        options.applied_index = header->applied_index;
        options.applied_term = header->applied_term;
        options.installed =
            header->installed_index > 0 && header->installed_index == header->applied_index;
    }
    if (repair_lacks_log(directory->path) ||
        log_store_verify(&options, &verification, &failure) != 0)
        return false;
    *ret_mark_index = verification.recovery.mark.index;
    log_recovery_deinit(&verification.recovery);
    return true;
}

enum damage repair_recheck(const char *path) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(path);
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory = &directory};
    uint64_t mark_index;

    if (directory_read_identity(&directory, NULL, NULL) != 0 || directory.fresh)
        return DAMAGE_MEMBER;
    inventory_load(&inventory);
    return is_log_usable(&inventory, &mark_index) ? recheck_state(&inventory, mark_index)
                                                  : DAMAGE_MEMBER;
}
