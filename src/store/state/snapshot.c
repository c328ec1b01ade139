#include "store/state/snapshot.h"

#include "backup/format/snapshot_write.h"
#include "base/check.h"
#include "store/state/history.h"
#include "store/state/view.h"

struct snapshot {
    struct state *view;
    struct snapshot_header header;
    struct snapshot_writer writer;
    bool (*omits)(struct bytes name);
    int error;

    /* Where the next chunk starts, as in struct snapshot_position. */
    enum snapshot_section section, last_section;
    struct buffer key;
    struct change_place place;
};

/* One chunk that is being filled. */
struct filling {
    struct snapshot *snapshot;
    struct buffer *chunk;
    size_t max_bytes;
    bool full;
};

int snapshot_open(struct snapshot **ret, struct state *state) {
    struct snapshot_header header = {.protocol = state_protocol(state)};
    const uint8_t *configuration;
    struct snapshot *snapshot;
    struct state_stats stats;
    int r;

    state_applied(state, &header.index, &header.term);
    if (header.index == 0)
        return ERROR_UNAVAILABLE;
    r = state_get_stats(state, &stats);
    if (r != 0)
        return r;
    header.records_estimate = stats.keys;
    header.bytes_estimate = stats.live_bytes;
    state_configuration(state, &header.configuration_index, &configuration,
                        &header.configuration_size);
    if (configuration)
        header.configuration = xmemdup(configuration, header.configuration_size);
    snapshot = xmalloc(sizeof *snapshot);
    *snapshot = (struct snapshot){
        .view = state_view_open(state),
        .header = header,
        .writer = {.index = header.index, .protocol = header.protocol},
        .last_section = SECTION_SHARED,
    };
    state_view_read_once(snapshot->view);
    *ret = snapshot;
    return 0;
}

struct snapshot *snapshot_close(struct snapshot *snapshot) {
    if (!snapshot)
        return NULL;
    state_view_close(snapshot->view);
    snapshot_header_deinit(&snapshot->header);
    buffer_deinit(&snapshot->key);
    free(snapshot);
    return NULL;
}

void snapshot_include_history(struct snapshot *snapshot) {
    check(snapshot->writer.chunks == 0);
    snapshot->last_section = SECTION_CHANGES;
    snapshot->writer.history.from = state_floor(snapshot->view) + 1;
    snapshot->writer.history.complete_from = state_complete_from(snapshot->view);
    snapshot->header.bytes_estimate += state_history_bytes(snapshot->view);
}

void snapshot_restrict(struct snapshot *snapshot, bool (*omits)(struct bytes name)) {
    check(snapshot->writer.chunks == 0);
    snapshot->omits = omits;
}

const struct snapshot_header *snapshot_header(const struct snapshot *snapshot) {
    return &snapshot->header;
}

/* Whether this item belongs in the chunk. If not, the next chunk starts with it. */
static bool fits(struct filling *filling, struct bytes key, struct change_place place) {
    struct snapshot *snapshot = filling->snapshot;

    filling->full = snapshot_chunk_is_full(&snapshot->writer, filling->max_bytes);
    if (filling->full) {
        buffer_append(&snapshot->key, key.data, key.size);
        snapshot->place = place;
    }
    return !filling->full;
}

static bool add_version(void *data, struct bytes key, const struct state_record *record,
                        uint64_t end) {
    struct snapshot_record item = {key.data, key.size, *record, end};
    struct filling *filling = data;

    if (!fits(filling, key, (struct change_place){.revision = end}))
        return false;
    snapshot_write_record(&filling->snapshot->writer, &item, filling->chunk);
    return true;
}

static bool add_key(void *data, const uint8_t *key, size_t key_size,
                    const struct state_record *record) {
    return add_version(data, (struct bytes){key, key_size}, record, 0);
}

static bool add_shared(void *data, struct bytes name, struct bytes content) {
    struct snapshot_shared item = {name, content};
    struct filling *filling = data;

    if (filling->snapshot->omits && filling->snapshot->omits(name))
        return true;
    if (!fits(filling, name, (struct change_place){0}))
        return false;
    snapshot_write_shared(&filling->snapshot->writer, &item, filling->chunk);
    return true;
}

static bool add_changes(void *data, struct change_place last, const uint8_t *changes, size_t size) {
    struct snapshot_changes item = {last.revision, last.number, {changes, size}};
    struct filling *filling = data;

    if (!fits(filling, (struct bytes){0}, last))
        return false;
    snapshot_write_changes(&filling->snapshot->writer, &item, filling->chunk);
    return true;
}

/* Adds items of the current section, until it ends or the chunk is full. */
static int fill(struct filling *filling) {
    struct snapshot *snapshot = filling->snapshot;
    _cleanup_(buffer_deinit) struct buffer from = snapshot->key;
    struct state_scan scan = {.from = buffer_bytes(&from)};
    struct change_place place = snapshot->place;

    snapshot->key = BUFFER_NULL;
    snapshot->place = (struct change_place){0};
    switch (snapshot->section) {
    case SECTION_KEYS:
        return state_scan(snapshot->view, &scan, add_key, filling);
    case SECTION_SHARED:
        return state_walk_shared(snapshot->view, scan.from, add_shared, filling);
    case SECTION_OLD_VERSIONS:
        scan.old_only = true;
        scan.start_end = place.revision;
        return state_scan_versions(snapshot->view, &scan, add_version, filling);
    default:
        if (place.revision == 0)
            place.revision = snapshot->writer.history.from;
        return state_walk_changes(snapshot->view, place, add_changes, filling);
    }
}

int snapshot_next(struct snapshot *snapshot, size_t max_bytes, struct buffer *ret_chunk,
                  bool *ret_last) {
    struct filling filling = {.snapshot = snapshot, .chunk = ret_chunk, .max_bytes = max_bytes};
    size_t start = ret_chunk->size;

    check(max_bytes > 0 && max_bytes <= SNAPSHOT_CHUNK_BYTES_MAX);
    check(snapshot->section <= snapshot->last_section);
    buffer_reserve(ret_chunk, max_bytes + max_bytes / 4); /* growing would copy it */
    while (snapshot->error == 0 && !filling.full && snapshot->section <= snapshot->last_section) {
        snapshot->error = fill(&filling);
        if (snapshot->error == 0 && !filling.full)
            snapshot->section++;
    }
    if (snapshot->error != 0) {
        ret_chunk->size = start;
        return snapshot->error;
    }
    snapshot_end_chunk(&snapshot->writer, !filling.full, ret_chunk);
    *ret_last = !filling.full;
    return 0;
}
