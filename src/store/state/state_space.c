/*
 * What the state takes of the disk. Pages get their space only when they are written, long after
 * the transaction that made them: until then the free space of the disk promises too much. And
 * pages that deletions left stay in the tree's file: the disk never has them back, but what is put
 * next does.
 */
#include "store/state/state_internal.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "store/state/page_journal.h"

/* Where Berkeley DB has the number of the first unused page in its first page, and that of the next
 * one in each of them. */
enum { FIRST_UNUSED_AT = 28, NEXT_UNUSED_AT = 16 };

static int measure_log(struct state *state) {
    DB_LOG_STAT *statistics;
    int r = state_error(state->environment->log_stat(state->environment, &statistics, 0));

    if (r != 0)
        return r;
    state->room.logged =
        (uint64_t)statistics->st_cur_file * state->log_file_size + statistics->st_cur_offset;
    free(statistics);
    return 0;
}

uint64_t state_logged_now(struct state *state) {
    (void)measure_log(state);
    return state->room.logged;
}

/* Bytes of a tree's pages, and for how many of them the disk has given no space yet. */
static int measure_file(const struct state *state, DB *tree, const char *name, uint64_t *ret_bytes,
                        uint64_t *ret_unwritten) {
    _cleanup_free_ char *path = xasprintf("%s/%s", state->environment_directory, name);
    DB_MPOOLFILE *file = tree->get_mpf(tree);
    uint64_t bytes, written;
    struct stat status;
    db_pgno_t last;

    if (file->get_last_pgno(file, &last) != 0 || stat(path, &status) < 0)
        return -EIO;
    bytes = ((uint64_t)last + 1) * STATE_PAGE_SIZE;
    written = (uint64_t)status.st_blocks * 512;
    *ret_bytes = bytes;
    *ret_unwritten = bytes > written ? bytes - written : 0;
    return 0;
}

void state_measure_tables(struct state *state) {
    uint64_t bytes = 0;

    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        bytes += table_bytes(state->tables[i]);
    state->room.in_tables = bytes;
}

void state_measure_room(struct state *state) {
    uint64_t bytes, unwritten, meta_bytes, meta_unwritten;

    state_measure_tables(state);
    if (measure_log(state) != 0 ||
        measure_file(state, state->keys, STATE_KEYS, &bytes, &unwritten) != 0 ||
        measure_file(state, state->meta, STATE_META, &meta_bytes, &meta_unwritten) != 0)
        return; /* what is wrong there the next merge says */
    state->room.bytes = bytes;
    state->room.unwritten = unwritten + meta_unwritten;
}

struct state_room state_get_room(const struct state *state) {
    return (struct state_room){
        .bytes = state->room.bytes + state->room.in_tables,
        .unwritten = state->room.unwritten + state->room.in_tables,
        .logged = state->room.logged,
    };
}

static int read_number(DB_MPOOLFILE *file, db_pgno_t page, size_t at, db_pgno_t *ret) {
    uint8_t *data;
    int r = file->get(file, &page, NULL, 0, &data);

    if (r != 0)
        return state_page_error(r);
    memcpy(ret, data + at, sizeof *ret);
    return state_error(file->put(file, data, DB_PRIORITY_VERY_LOW, 0));
}

int state_count_unused(struct state *state, uint64_t enough, uint64_t *ret) {
    DB_MPOOLFILE *file;
    uint64_t bytes = 0;
    db_pgno_t page = 0;
    int r;

    if (!state_is_open(state))
        return -EIO;
    file = state->keys->get_mpf(state->keys);
    r = read_number(file, 0, FIRST_UNUSED_AT, &page);
    while (r == 0 && page != 0 && bytes < enough) {
        bytes += STATE_PAGE_SIZE;
        r = read_number(file, page, NEXT_UNUSED_AT, &page);
    }
    if (r == 0)
        *ret = bytes;
    return r;
}
