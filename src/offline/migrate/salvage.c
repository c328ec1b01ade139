#include "offline/migrate/upgrade.h"

#include <sys/param.h>

#include "offline/migrate/old_files.h"
#include "offline/migrate/old_records.h"
#include "store/fs/hooks.h"

struct copy {
    struct old_state old;
    struct loader *loader;
    struct gaps *gaps;
    uint64_t newest_revision;
};

static int copy_key(void *data, struct bytes key, const struct state_record *record) {
    struct copy *copy = data;

    copy->newest_revision = MAX(copy->newest_revision, record->modify_revision);
    return loader_add_version(copy->loader, key, record, STATE_CURRENT);
}

static int copy_shared(void *data, struct bytes name, struct bytes content) {
    const struct copy *copy = data;

    return loader_add_shared(copy->loader, name, content);
}

static void note_gap(void *data, enum old_tree tree, struct bytes after, struct bytes before) {
    const struct copy *copy = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", copy->old.path, old_tree_name(tree));

    gaps_add(copy->gaps, path, tree == OLD_META, after, false, before, false);
}

static int copy_records(struct copy *copy, const char *target) {
    const struct old_visitor visitor = {
        .key = copy_key, .shared = copy_shared, .gap = note_gap, .data = copy};
    struct loader_summary *summary = &copy->old.summary;
    bool has_summary = old_records_read_summary(&copy->old) == 0, done;
    int r = loader_open(&copy->loader, &(struct state_options){.directory = target});

    if (!has_summary) {
        *summary = (struct loader_summary){
            .applied_index = UINT64_MAX, .applied_term = 1, .protocol = PROTOCOL_V5};
        copy->old.keys = UINT64_MAX;
    }
    store_skip_library_syncs(true); /* Berkeley DB syncs its temporary log for each damaged page */
    if (r == 0)
        r = old_records_walk(&copy->old, &visitor);
    store_skip_library_syncs(false);
    if (!has_summary)
        summary->applied_index = copy->newest_revision;
    summary->floor = summary->applied_index;
    if (r == 0)
        r = loader_finish(copy->loader, summary);
    return r != 0 ? r : loader_make_current(copy->loader, &done);
}

bool upgrade_can_salvage(const char *directory) {
    _cleanup_free_ char *environment = NULL;

    return old_files_find_damaged(directory, &environment) == 0;
}

int upgrade_salvage(const char *directory, const char *target, struct gaps *gaps,
                    uint64_t *ret_keys, struct failure *failure) {
    struct copy copy = {
        .old.scratch = xasprintf("%s/" OLD_SCRATCH, target), .old.salvaging = true, .gaps = gaps};
    int r = old_state_open(&copy.old, directory, failure);

    if (r == 0)
        r = copy_records(&copy, target);
    if (r == 0)
        *ret_keys = copy.old.keys;
    loader_free(copy.loader);
    old_state_close(&copy.old);
    return r;
}
