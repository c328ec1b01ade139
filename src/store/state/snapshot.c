/* The walk of a snapshot: what stands in the tree, merged with what was kept aside. */
#include "proto/bytes.h"
#include "store/state/snapshot_internal.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "proto/unpack.h"
#include "store/state/state_cursor.h"

/* For the estimate of how many records there are. */
enum { SAMPLE_RECORDS = 64, SAMPLE_BYTES = 256 * 1024 };

struct sample {
    uint64_t records;
    uint64_t bytes; /* of keys and values */
    bool cut;       /* there are more */
};

static bool add_to_sample(void *data, const uint8_t *key, size_t key_size,
                          const struct state_record *record) {
    struct sample *sample = data;

    (void)key;
    sample->cut = sample->records == SAMPLE_RECORDS || sample->bytes >= SAMPLE_BYTES;
    if (sample->cut)
        return false;
    sample->records++;
    sample->bytes += key_size + record->value_size;
    return true;
}

/* From the number of pages, and the size of the first records. */
static int estimate(struct snapshot *snapshot) {
    struct state *state = snapshot->state;
    struct snapshot_header *header = &snapshot->header;
    struct sample sample = {0};
    uint64_t stored;
    int r;

    r = state_walk(state, NULL, 0, add_to_sample, &sample);
    if (r != 0)
        return r;
    header->records_estimate = sample.records;
    header->bytes_estimate = sample.bytes;
    if (!sample.cut)
        return 0;
    /* Pages are full to three quarters or so. The tables may only replace what is on them. */
    stored =
        (state->room.bytes > state->room.in_tables ? state->room.bytes : state->room.in_tables) /
        4 * 3;
    header->records_estimate =
        stored / (sample.bytes / sample.records + STATE_RECORD_HEADER_SIZE) + sample.records;
    header->bytes_estimate = header->records_estimate * sample.bytes / sample.records;
    return 0;
}

static void fill_header(struct snapshot *snapshot) {
    struct snapshot_header *header = &snapshot->header;
    const uint8_t *configuration;

    state_applied(snapshot->state, &header->index, &header->term);
    state_configuration(snapshot->state, &header->configuration_index, &configuration,
                        &header->configuration_size);
    if (configuration) {
        header->configuration = xmalloc(header->configuration_size);
        memcpy(header->configuration, configuration, header->configuration_size);
    }
}

static size_t count_open(const struct state *state) {
    size_t count = 0;

    for (const struct snapshot *snapshot = state->snapshots; snapshot; snapshot = snapshot->next)
        count++;
    return count;
}

int snapshot_open(struct snapshot **ret, struct state *state) {
    struct snapshot *snapshot;
    int r;

    check(!state->in_transaction);
    if (count_open(state) >= SNAPSHOTS_MAX)
        return ERROR_BUSY;
    if (state->applied_index == 0)
        return ERROR_UNAVAILABLE;
    snapshot = xcalloc(1, sizeof *snapshot);
    snapshot->state = state;
    snapshot->next = state->snapshots;
    state->snapshots = snapshot;
    fill_header(snapshot);
    snapshot->header.protocol = state_protocol(state);
    r = estimate(snapshot);
    if (r == 0)
        r = snapshot_make_aside(snapshot);
    if (r != 0) {
        snapshot_close(snapshot);
        return r;
    }
    *ret = snapshot;
    return 0;
}

struct snapshot *snapshot_close(struct snapshot *snapshot) {
    struct snapshot **link;

    if (!snapshot)
        return NULL;
    if (snapshot->state) {
        for (link = &snapshot->state->snapshots; *link != snapshot; link = &(*link)->next)
            ;
        *link = snapshot->next;
    }
    snapshot_remove_aside(snapshot);
    snapshot_header_deinit(&snapshot->header);
    buffer_deinit(&snapshot->last);
    free(snapshot);
    return NULL;
}

const struct snapshot_header *snapshot_header(const struct snapshot *snapshot) {
    return &snapshot->header;
}

/* One of the two trees: what it has next. */
struct source {
    struct bytes key, value;
    bool missing; /* that there was nothing under the key */
    bool ended;
};

/* A step of the walk: its cursors are closed between steps, since applies move what they stand on.
 */
struct walk {
    struct source tree;
    struct source aside;
    struct source *next; /* which of the two, or NULL at the end */
    struct state_cursor in_tree;
    DBC *in_aside;
    struct buffer aside_key, aside_value;
};

/* After the cursor has moved with this result. */
static int take_from_tree(struct walk *walk, int result) {
    walk->tree =
        (struct source){walk->in_tree.key, walk->in_tree.value, .ended = result == ERROR_NOT_FOUND};
    return walk->tree.ended ? 0 : result;
}

static int advance_tree(struct walk *walk) {
    return take_from_tree(walk, state_cursor_next(&walk->in_tree));
}

static int advance_aside(struct walk *walk, uint32_t how) {
    struct source *aside = &walk->aside;
    int r;

    state_shrink(&walk->aside_value);
    r = state_move(walk->in_aside, how, (struct bytes){0}, UINT32_MAX, &walk->aside_key,
                   &walk->aside_value);
    *aside = (struct source){
        .key = buffer_bytes(&walk->aside_key),
        .value = buffer_bytes(&walk->aside_value),
        .missing = walk->aside_value.size == 0,
        .ended = r == ERROR_NOT_FOUND,
    };
    aside->value.size -= aside->missing ? 0 : 1;
    if (r == -EIO)
        return -ECANCELED;
    return aside->ended ? 0 : r;
}

/* Opens both cursors behind the last key of the part. What was kept aside up to there is gone
 * already. */
static int begin_walk(struct snapshot *snapshot, struct walk *walk) {
    const struct state_scan scan = {
        .tree = snapshot->part == SNAPSHOT_KEYS ? STATE_TREE_KEYS : STATE_TREE_META,
        .from = buffer_bytes(&snapshot->last),
        .size = UINT32_MAX,
    };
    DB *aside = snapshot->aside[snapshot->part];
    int r = snapshot_aside_error(aside->cursor(aside, NULL, &walk->in_aside, 0));

    if (r == 0)
        r = advance_aside(walk, DB_FIRST);
    if (r == 0)
        r = take_from_tree(walk, state_cursor_open(&walk->in_tree, snapshot->state, &scan));
    if (r == 0 && !walk->tree.ended && bytes_compare(walk->tree.key, scan.from) == 0)
        r = advance_tree(walk);
    return r;
}

static int end_walk(struct walk *walk) {
    int tree_result = state_cursor_close(&walk->in_tree, 0), aside_result = 0;

    if (walk->in_aside)
        aside_result = snapshot_aside_error(walk->in_aside->close(walk->in_aside));
    buffer_deinit(&walk->aside_key);
    buffer_deinit(&walk->aside_value);
    return tree_result != 0 ? tree_result : aside_result;
}

/* Lets go of what was kept aside under the key that aside has next. */
static int drop_aside(struct walk *walk) {
    DBC *cursor = walk->in_aside;
    int r = snapshot_aside_error(cursor->del(cursor, 0));

    return r != 0 ? r : advance_aside(walk, DB_NEXT);
}

static void move_to(struct snapshot *snapshot, const void *key, size_t size) {
    snapshot->last.size = 0;
    buffer_append(&snapshot->last, key, size);
}

/*
 * Finds the next record of the part. What was kept aside stands for what the tree has under the
 * same key, also when that was nothing at all: the walk is past it before it goes.
 */
static int find_next_of_part(struct snapshot *snapshot, struct walk *walk) {
    struct source *tree = &walk->tree, *aside = &walk->aside;
    int r = 0;

    walk->next = NULL;
    for (;;) {
        int order;

        if (tree->ended && aside->ended)
            return 0;
        order = tree->ended ? 1 : aside->ended ? -1 : bytes_compare(tree->key, aside->key);
        if (order < 0) {
            walk->next = tree;
            return 0;
        }
        if (order == 0)
            r = advance_tree(walk);
        if (r != 0)
            return r;
        if (!aside->missing) {
            walk->next = aside;
            return 0;
        }
        move_to(snapshot, aside->key.data, aside->key.size);
        r = drop_aside(walk);
        if (r != 0)
            return r;
    }
}

/* The shared records follow the last of the keys. */
static int find_next(struct snapshot *snapshot, struct walk *walk) {
    int r = find_next_of_part(snapshot, walk);

    if (r != 0 || walk->next || snapshot->part == SNAPSHOT_SHARED)
        return r;
    r = end_walk(walk);
    *walk = (struct walk){0};
    if (r != 0)
        return r;
    snapshot->part = SNAPSHOT_SHARED;
    move_to(snapshot, STATE_META_SHARED, strlen(STATE_META_SHARED));
    r = begin_walk(snapshot, walk);
    return r != 0 ? r : find_next_of_part(snapshot, walk);
}

static int consume(struct walk *walk) {
    return walk->next == &walk->aside ? drop_aside(walk) : advance_tree(walk);
}

static void append_message(struct buffer *buffer, const Raftkv__V1__SnapshotChunk *message) {
    size_t size = protobuf_c_message_get_packed_size(&message->base);
    uint8_t *place = buffer_reserve(buffer, size);

    check(protobuf_c_message_pack(&message->base, place) == size);
    buffer->size += size;
}

/* Encoded messages that follow each other are one message with all their fields: so each record
 * goes out by itself, and only one is in memory at a time. */
static int append_record(struct snapshot *snapshot, const struct source *source,
                         struct buffer *chunk) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SnapshotRecord item = RAFTKV__V1__SNAPSHOT_RECORD__INIT;
    Raftkv__V1__SnapshotRecord *items[] = {&item};
    struct state_record record;
    int r;

    r = state_decode_record(source->value, &record);
    if (r != 0)
        return r;
    item.key = bytes_field(source->key.data, source->key.size);
    item.value = bytes_field(record.value, record.value_size);
    item.create_revision = record.create_revision;
    item.modify_revision = record.modify_revision;
    item.version = record.version;
    item.lease = record.lease;
    message.n_records = 1;
    message.records = items;
    append_message(chunk, &message);
    snapshot->records++;
    snapshot->bytes += source->key.size + record.value_size;
    return 0;
}

static int append_shared(struct snapshot *snapshot, const struct source *source,
                         struct buffer *chunk) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SharedRecord item = RAFTKV__V1__SHARED_RECORD__INIT;
    Raftkv__V1__SharedRecord *items[] = {&item};
    struct bytes name;

    if (!state_decode_shared_name(source->key, &name))
        return -EIO;
    item.name = bytes_field(name.data, name.size);
    item.data = bytes_field(source->value.data, source->value.size);
    message.n_shared = 1;
    message.shared = items;
    append_message(chunk, &message);
    snapshot->shared_records++;
    snapshot->shared_bytes += name.size + source->value.size;
    return 0;
}

static int append_records(struct snapshot *snapshot, struct walk *walk, size_t max_bytes,
                          struct buffer *chunk) {
    size_t start = chunk->size;
    int r;

    for (size_t count = 0;; count++) {
        r = find_next(snapshot, walk);
        if (r != 0 || !walk->next)
            return r;
        if (count == SNAPSHOT_CHUNK_RECORDS_MAX || chunk->size - start >= max_bytes)
            return 0;
        r = (snapshot->part == SNAPSHOT_KEYS ? append_record : append_shared)(snapshot, walk->next,
                                                                              chunk);
        if (r != 0)
            return r;
        move_to(snapshot, walk->next->key.data, walk->next->key.size);
        r = consume(walk);
        if (r != 0)
            return r;
    }
}

static void append_end(struct snapshot *snapshot, size_t start, struct buffer *chunk) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    uint32_t checksum;

    message.index = snapshot->header.index;
    message.sequence = snapshot->chunks++;
    message.last = snapshot->done;
    message.total_records = snapshot->records + snapshot->shared_records;
    message.total_bytes = snapshot->bytes + snapshot->shared_bytes;
    message.protocol = snapshot->header.protocol;
    append_message(chunk, &message);
    snapshot->checksum = crc32c(snapshot->checksum, chunk->data + start, chunk->size - start);
    checksum = htole32(snapshot->checksum);
    buffer_append(chunk, &checksum, sizeof checksum);
}

int snapshot_next(struct snapshot *snapshot, size_t max_bytes, struct buffer *ret_chunk,
                  bool *ret_last) {
    size_t start = ret_chunk->size;
    struct walk walk = {0};
    int r, end_result;

    check(max_bytes > 0 && max_bytes <= SNAPSHOT_CHUNK_BYTES_MAX);
    check(!snapshot->done);
    if (snapshot->error != 0)
        return snapshot->error;
    check(!snapshot->state->in_transaction);
    r = begin_walk(snapshot, &walk);
    if (r == 0)
        r = append_records(snapshot, &walk, max_bytes, ret_chunk);
    snapshot->done = r == 0 && !walk.next;
    end_result = end_walk(&walk);
    if (r == 0)
        r = end_result;
    if (r != 0) {
        ret_chunk->size = start;
        snapshot->done = false;
        snapshot->error = r;
        return r;
    }
    append_end(snapshot, start, ret_chunk);
    *ret_last = snapshot->done;
    return 0;
}

void snapshot_get_progress(struct snapshot *snapshot, struct snapshot_progress *ret) {
    struct state *state = snapshot->state;
    DBT key = {.data = snapshot->last.data, .size = (uint32_t)snapshot->last.size};
    DB_KEY_RANGE range;

    *ret = (struct snapshot_progress){
        .chunks = snapshot->chunks,
        .records = snapshot->records,
        .bytes = snapshot->bytes,
        .permille = snapshot->done ? 1000 : 0,
        .kept = snapshot->kept,
    };
    if (snapshot->done || snapshot->error != 0 || snapshot->last.size == 0)
        return;
    if (snapshot->part == SNAPSHOT_KEYS &&
        state->keys->key_range(state->keys, NULL, &key, &range, 0) == 0)
        ret->permille = (unsigned)((range.less + range.equal) * 1000);
    if (snapshot->part != SNAPSHOT_KEYS || ret->permille > 999)
        ret->permille = 999;
}
