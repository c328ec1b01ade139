/*
 * What a snapshot keeps aside: the records that change ahead of its walk, as they were when it
 * began. They are in a Berkeley DB B-tree without a name, of an environment of its own with a small
 * cache; what does not fit there goes to a file that has no name either, so it vanishes with the
 * process. The shared records have a second one.
 *
 * The first change of a key since the snapshot began keeps the record that was there before. That
 * stays right when the transaction is aborted: the tree then holds the same record again.
 */
#include "base/without_const.h"
#include "store/state/snapshot_internal.h"

#include <errno.h>
#include <sys/stat.h>

#include "base/defect.h"
#include "store/state/state_cursor.h"

enum { ASIDE_CACHE_SIZE = 2 * 1024 * 1024 };

/* What goes wrong here only ends a snapshot, and its error says enough. */
static void drop_message(const DB_ENV *environment, const char *prefix, const char *message) {
    (void)environment;
    (void)prefix;
    (void)message;
}

int snapshot_aside_error(int result) {
    if (result == 0 || result == DB_NOTFOUND)
        return state_error(result);
    /* A cache that nothing can be written out of says that it has no memory. */
    return result == ENOSPC || result == ENOMEM ? -ENOSPC : -ECANCELED;
}

static int open_tree(struct snapshot *snapshot, enum snapshot_part part) {
    DB *tree;
    int r = db_create(&tree, snapshot->aside_environment, 0);

    if (r != 0)
        return r;
    snapshot->aside[part] = tree;
    r = tree->set_pagesize(tree, STATE_PAGE_SIZE);
    if (r == 0)
        r = tree->set_flags(tree, DB_CHKSUM);
    if (r == 0)
        r = tree->open(tree, NULL, NULL, NULL, DB_BTREE, DB_CREATE, 0600);
    return r;
}

static int open_aside(struct snapshot *snapshot) {
    DB_ENV *environment;
    int r;

    r = db_env_create(&environment, 0);
    if (r != 0)
        return snapshot_aside_error(r);
    snapshot->aside_environment = environment;
    environment->set_errcall(environment, drop_message);
    r = state_set_cache(environment, ASIDE_CACHE_SIZE);
    if (r == 0)
        r = environment->set_tmp_dir(environment, snapshot->aside_directory);
    if (r == 0)
        r = environment->open(environment, NULL, DB_CREATE | DB_PRIVATE | DB_INIT_MPOOL, 0600);
    for (enum snapshot_part part = 0; r == 0 && part < SNAPSHOT_PARTS; part++)
        r = open_tree(snapshot, part);
    return snapshot_aside_error(r);
}

int snapshot_make_aside(struct snapshot *snapshot) {
    struct state *state = snapshot->state;

    snapshot->aside_directory =
        xasprintf("%s/" STATE_ASIDE_PREFIX "%u", state->directory, ++state->snapshots_opened);
    if (mkdir(snapshot->aside_directory, 0700) < 0)
        return snapshot_aside_error(errno);
    return open_aside(snapshot);
}

void snapshot_remove_aside(struct snapshot *snapshot) {
    for (enum snapshot_part part = 0; part < SNAPSHOT_PARTS; part++) {
        DB *tree = TAKE(snapshot->aside[part]);

        if (tree)
            tree->close(tree, DB_NOSYNC);
    }
    if (snapshot->aside_environment)
        snapshot->aside_environment->close(snapshot->aside_environment, 0);
    snapshot->aside_environment = NULL;
    /* What can't be removed now is removed at the next start. */
    if (snapshot->aside_directory)
        (void)state_remove_path(snapshot->aside_directory);
    free(TAKE(snapshot->aside_directory));
    buffer_deinit(&snapshot->record);
}

/* Whether the walk is still to come to this key. */
static bool ahead(const struct snapshot *snapshot, enum snapshot_part part, struct bytes key) {
    if (snapshot->done)
        return false;
    if (part != snapshot->part)
        return part > snapshot->part;
    return bytes_compare(key, buffer_bytes(&snapshot->last)) > 0;
}

/* Fails with the state; what goes wrong with the temporary tree only ends the snapshot. */
static int keep(struct snapshot *snapshot, enum snapshot_part part, enum state_tree tree,
                struct bytes key) {
    DB *aside = snapshot->aside[part];
    DBT key_thing = {.data = without_const(key.data), .size = (uint32_t)key.size};
    DBT thing = {0};
    int r;

    r = aside->exists(aside, NULL, &key_thing, 0);
    if (r == 0)
        return 0;
    if (r != DB_NOTFOUND) {
        snapshot->error = snapshot_aside_error(r);
        return 0;
    }
    state_shrink(&snapshot->record);
    r = state_read(snapshot->state, tree, key, UINT32_MAX, &snapshot->record);
    if (r < 0)
        return r;
    if (r == 0) {
        buffer_append(&snapshot->record, "", 1);
        thing.data = snapshot->record.data;
        thing.size = (uint32_t)snapshot->record.size;
    }
    r = aside->put(aside, NULL, &key_thing, &thing, 0);
    if (r != 0)
        snapshot->error = snapshot_aside_error(r);
    else
        snapshot->kept++;
    return 0;
}

int state_keep_aside(struct state *state, enum state_tree tree, struct bytes key) {
    enum snapshot_part part = tree == STATE_TREE_KEYS ? SNAPSHOT_KEYS : SNAPSHOT_SHARED;

    if (DEFECT(NOTHING_KEPT_ASIDE))
        return 0;
    for (struct snapshot *snapshot = state->snapshots; snapshot; snapshot = snapshot->next) {
        int r;

        if (snapshot->error != 0 || !ahead(snapshot, part, key))
            continue;
        r = keep(snapshot, part, tree, key);
        if (r < 0)
            return r;
    }
    return 0;
}

void state_lose_snapshots(struct state *state) {
    struct snapshot *snapshot;

    while ((snapshot = state->snapshots)) {
        state->snapshots = TAKE(snapshot->next);
        snapshot->state = NULL;
        snapshot->error = -ESTALE;
    }
}
