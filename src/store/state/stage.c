/* Validates the chunks of a snapshot, and passes their items to a loader. */
#include "store/state/stage.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "store/state/loader.h"

struct stage {
    struct loader *loader;
    struct snapshot_header header;
    struct snapshot_reader reader;
    bool failed;   /* it can only be discarded */
    bool finished; /* all of it is durable */
};

int stage_open(struct stage **ret, const struct state_options *options,
               const struct snapshot_header *header) {
    struct loader *loader;
    struct stage *stage;
    int r;

    check(header->index > 0);
    r = loader_open(&loader, options);
    if (r != 0)
        return r;
    stage = xmalloc(sizeof *stage);
    *stage = (struct stage){.loader = loader, .header = *header};
    if (header->configuration)
        stage->header.configuration = xmemdup(header->configuration, header->configuration_size);
    snapshot_reader_init(&stage->reader, header->index);
    *ret = stage;
    return 0;
}

static int load_record(struct loader *loader, const struct snapshot_record *item) {
    return loader_add_version(loader, (struct bytes){item->key, item->key_size}, &item->record,
                              item->end != 0 ? item->end : STATE_CURRENT);
}

static int load_changes(struct loader *loader, const struct snapshot_changes *item) {
    return loader_add_changes(loader, (struct change_place){item->revision, item->number},
                              item->data);
}

static int load_chunk(struct loader *loader, const struct snapshot_chunk *chunk) {
    int r = 0;

    for (size_t i = 0; r == 0 && i < chunk->count; i++)
        r = load_record(loader, &chunk->records[i]);
    for (size_t i = 0; r == 0 && i < chunk->shared_count; i++)
        r = loader_add_shared(loader, chunk->shared[i].name, chunk->shared[i].data);
    for (size_t i = 0; r == 0 && i < chunk->old_count; i++)
        r = load_record(loader, &chunk->old_versions[i]);
    for (size_t i = 0; r == 0 && i < chunk->changes_count; i++)
        r = load_changes(loader, &chunk->changes[i]);
    return r;
}

static int fail(struct stage *stage, int error, struct failure *failure) {
    stage->failed = true;
    failure_set(failure, error == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                "Cannot write the received state to %s: %s.", loader_path(stage->loader),
                strerror(-error));
    return error;
}

int stage_put_chunk(struct stage *stage, const void *data, size_t size, struct failure *failure) {
    struct snapshot_chunk chunk;
    int r;

    check(!stage->failed && !stage->finished);
    r = snapshot_reader_decode(&stage->reader, data, size, &chunk, failure);
    if (r < 0)
        return r;
    if (stage->reader.chunks == 0)
        loader_announce(stage->loader, chunk.protocol, chunk.history.from, stage->header.index);
    r = load_chunk(stage->loader, &chunk);
    if (r == 0)
        snapshot_reader_accept(&stage->reader, &chunk);
    snapshot_chunk_deinit(&chunk);
    return r == 0 ? 0 : fail(stage, r, failure);
}

void stage_position(const struct stage *stage, struct stage_position *ret) {
    *ret = (struct stage_position){
        .chunks = stage->reader.chunks,
        .records = stage->reader.records,
        .bytes = stage->reader.bytes,
        .complete = stage->reader.complete,
    };
}

const struct snapshot_header *stage_header(const struct stage *stage) {
    return &stage->header;
}

int stage_finish(struct stage *stage, struct failure *failure) {
    const struct snapshot_history *history = &stage->reader.history;
    const struct snapshot_header *header = &stage->header;
    const struct loader_summary summary = {
        .applied_index = header->index,
        .applied_term = header->term,
        .installed_index = header->index,
        .configuration_index = header->configuration_index,
        .configuration = {header->configuration, header->configuration_size},
        .protocol = stage->reader.protocol,
        .floor = history->from > 0 ? history->from - 1 : header->index,
        .complete_from = history->complete_from,
    };
    int r;

    check(!stage->failed && !stage->finished && stage->reader.complete);
    r = loader_finish(stage->loader, &summary);
    stage->finished = r == 0;
    return r == 0 ? 0 : fail(stage, r, failure);
}

int stage_make_current(struct stage *stage, bool *ret_done) {
    check(stage->finished);
    return loader_make_current(stage->loader, ret_done);
}

int state_switch(struct state *state, struct stage *stage, struct failure *failure) {
    check(stage->finished);
    return loader_switch(stage->loader, state, failure);
}

struct stage *stage_discard(struct stage *stage) {
    if (!stage)
        return NULL;
    loader_free(stage->loader);
    snapshot_header_deinit(&stage->header);
    snapshot_reader_deinit(&stage->reader);
    free(stage);
    return NULL;
}
