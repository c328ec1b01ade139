#include "raftkvctl/compare/key_stream.h"

#include <inttypes.h>

#include "backup/format/shared_name.h"
#include "backup/format/stored_lease.h"
#include "base/limits.h"
#include "proto/bytes.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/core/point.h"

static struct bytes prefix_of(const struct key_stream *stream) {
    return stream->prefix ? text_bytes(stream->prefix)
                          : selection_prefix(stream->invocation->arguments);
}

static bool is_for_one_key(const struct key_stream *stream) {
    return !stream->prefix && selection_key(stream->invocation->arguments);
}

static bool wants_item(const struct key_stream *stream) {
    const struct bytes key = bytes_in(stream->item->key);

    if (stream->prefix)
        return !is_mode_of_other_key(key, prefix_of(stream));
    return stream->names_only || selection_contains(stream->invocation->arguments, key);
}

/* ---- the cluster ---- */

static bool is_get(const Response *page) {
    return page->body_case == RAFTKV__V1__RESPONSE__BODY_TRANSACTION;
}

static const Raftkv__V1__KeyValue *item_of_get(const Raftkv__V1__TransactionResponse *response) {
    if (response->n_results != 1 ||
        response->results[0]->body_case != RAFTKV__V1__TRANSACTION_RESULT__BODY_GET)
        return NULL;
    return response->results[0]->get->item;
}

/* Requests the next page. A single key is read with a get, because a role may allow the key but not
 * the range around it. The get is wrapped in a transaction, whose response has a revision even if
 * the key is missing. */
static int call_for_page(struct key_stream *stream, Response **ret, struct failure *failure) {
    struct bytes prefix = prefix_of(stream);
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation *operations[] = {&operation};

    get.key = list.prefix = bytes_field(prefix.data, prefix.size);
    get.revision = list.revision = stream->page_revision;
    list.keys_only = stream->names_only;
    list.limit = LIST_ITEMS_MAX;
    if (stream->page)
        list.continuation = stream->page->list->continuation;
    if (!is_for_one_key(stream))
        return invocation_try(stream->invocation, REQUEST_OF(LIST, list, &list), ret, failure);
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
    operation.get = &get;
    transaction.operations = operations;
    transaction.n_operations = 1;
    return invocation_try(stream->invocation, REQUEST_OF(TRANSACTION, transaction, &transaction),
                          ret, failure);
}

/* Reports that the stream's revision has been compacted. `oldest` is the earliest revision that can
 * be read. Errors over D-Bus do not carry it, so if it is 0, it is taken from the node's status. */
static int report_compacted(const struct key_stream *stream, uint64_t oldest) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};

    if (oldest == 0 &&
        transport_get_status(stream->invocation->transport, false, &response, &failure) == 0)
        oldest = response->status->self ? response->status->self->compacted_revision : 0;
    return fail_code(stream->invocation, ERROR_COMPACTED,
                     "Revision %" PRIu64 " has been compacted. The earliest revision is %" PRIu64
                     ". For older data, name an archive or a backup with --source=.",
                     stream->page_revision, oldest);
}

static int read_page(struct key_stream *stream) {
    _cleanup_(response_free) Response *page = NULL;
    struct failure failure = {0};
    int r = call_for_page(stream, &page, &failure), status;

    if (r == 0 && stream->is_latest && response_code(page) == ERROR_COMPACTED) {
        response_free(&page);
        stream->page_revision = 0;
        r = call_for_page(stream, &page, &failure);
    }
    if (r == 0 && response_code(page) == ERROR_COMPACTED)
        return report_compacted(stream, page->error->compacted_revision);
    status = fail_call(stream->invocation, r, page, &failure);
    if (status != 0)
        return status;
    if (stream->page_revision == 0)
        stream->page_revision = is_get(page) ? page->transaction->revision : page->list->revision;
    response_free(&stream->page);
    stream->page = TAKE(page);
    stream->next = 0;
    return 0;
}

static int advance_in_cluster(struct key_stream *stream) {
    const Raftkv__V1__ListResponse *list;

    if (is_get(stream->page)) {
        stream->item = stream->next++ == 0 ? item_of_get(stream->page->transaction) : NULL;
        return 0;
    }
    for (list = stream->page->list; stream->next == list->n_items && list->continuation.len > 0;
         list = stream->page->list) {
        int status = read_page(stream);

        if (status != 0)
            return status;
    }
    stream->item = stream->next < list->n_items ? list->items[stream->next++] : NULL;
    return 0;
}

static int start_in_cluster(struct key_stream *stream) {
    int status = read_page(stream);

    stream->revision = stream->page_revision;
    return status != 0 ? status : key_stream_advance(stream);
}

int key_stream_open_cluster(struct key_stream *stream, struct invocation *invocation,
                            struct point point) {
    uint64_t revision;
    int status = point_resolve(invocation, point, &revision);

    if (status != 0)
        return status;
    *stream = (struct key_stream){
        .invocation = invocation, .is_latest = revision == 0, .page_revision = revision};
    return start_in_cluster(stream);
}

int key_stream_open_names(struct key_stream *stream, struct invocation *invocation) {
    *stream = (struct key_stream){.invocation = invocation, .is_latest = true, .names_only = true};
    return start_in_cluster(stream);
}

int key_stream_read_modes(const struct key_stream *stream, struct file_modes *modes) {
    const struct bytes start = prefix_of(stream);
    const struct file_keys keys = is_for_one_key(stream) ? file_keys_between(start, start)
                                                         : (struct file_keys){.prefix = start};
    struct failure failure = {0};
    int r;

    invocation_restart_timeout(stream->invocation);
    r = file_modes_read(modes, stream->invocation, keys, stream->is_latest ? 0 : stream->revision,
                        &failure);
    return r != 0 ? fail_call(stream->invocation, r, NULL, &failure) : 0;
}

int key_stream_start_pinned(struct key_stream *stream, struct file_modes *modes,
                            struct point point) {
    return point_resolve(stream->invocation, point, &stream->page_revision)
               ?: start_in_cluster(stream)
               ?: key_stream_read_modes(stream, modes);
}

/* ---- a backup or an archive ---- */

/* Makes `next` the current item. `r` is the result of reading it. */
static int take_record(struct key_stream *stream, int r, const struct snapshot_record *next,
                       const struct failure *failure) {
    stream->item = NULL;
    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : fail_file(stream->invocation, stream->path, r, failure);
    stream->record.key = bytes_field(next->key, next->key_size);
    stream->record.value = bytes_field(next->record.value, next->record.value_size);
    stream->record.create_revision = next->record.create_revision;
    stream->record.modify_revision = next->record.modify_revision;
    stream->record.version = next->record.version;
    stream->record.lease = next->record.lease;
    stream->item = &stream->record;
    return 0;
}

static int advance_in_source(struct key_stream *stream) {
    const struct snapshot_record *next = NULL;
    struct failure failure = {0};
    int r = backup_keys_next(&stream->source.keys, &next, &failure);

    return take_record(stream, r, next, &failure);
}

static void show_progress(void *data, const char *phase, uint64_t done, uint64_t total) {
    const struct key_stream *stream = data;

    if (!stream->item)
        progress_count(phase, done, total, "bytes");
}

static int take_lease(void *data, const struct snapshot_shared *record, struct failure *) {
    struct key_stream *stream = data;
    struct lease_identity lease = {0};
    Raftkv__V1__StoredLease stored;

    if (record->name.data[0] != SHARED_LEASE || !lease_decode(record->name, record->data, &stored))
        return 0;
    lease.id = shared_lease_of(record->name);
    lease.granted = stored.granted ?: lease.id;
    lease.ttl_ms = stored.ttl_ms;
    lease.owner = stored.user;
    buffer_append(&stream->leases, &lease, sizeof lease);
    return 0;
}

static int compare_leases(const void *first, const void *second) {
    const struct lease_identity *a = first, *b = second;

    return (a->id > b->id) - (a->id < b->id);
}

static int read_leases_and_verify(struct key_stream *stream, struct failure *failure) {
    const size_t size = sizeof(struct lease_identity);
    int r;

    /* Only a comparison needs the leases. */
    stream->source.keys.shared = stream->prefix ? NULL : take_lease;
    stream->source.keys.data = stream;
    r = backup_keys_verify(&stream->source.keys, failure);
    if (stream->leases.size > 0)
        qsort(stream->leases.data, stream->leases.size / size, size, compare_leases);
    return r;
}

const struct lease_identity *key_stream_find_lease(const struct key_stream *stream, uint64_t id) {
    const struct lease_identity wanted = {.id = id};

    if (stream->leases.size == 0)
        return NULL;
    return bsearch(&wanted, stream->leases.data, stream->leases.size / sizeof wanted, sizeof wanted,
                   compare_leases);
}

int key_stream_start_backup(struct key_stream *stream, struct file_modes *modes,
                            const struct source *input, struct point point) {
    const struct backup_source_options options = {
        .context = {.prefix = prefix_of(stream),
                    .with_file_modes = true,
                    .keys_only = true,
                    .warn = report_warning,
                    .progress = show_progress,
                    .data = stream},
        .only_reads = true,
        .until = point,
    };
    struct failure failure = {0};
    const struct snapshot_record *first = NULL;
    int status, r = input ? backup_source_open_fd(&stream->source, input->fd,
                                                  buffer_bytes(&input->buffer), &options, &failure)
                          : backup_source_open(&stream->source, stream->path, &options, &failure);

    if (r == 0)
        r = read_leases_and_verify(stream, &failure);
    if (r != 0)
        return fail_file(stream->invocation, stream->path, r, &failure);
    if (stream->source.kind == BACKUP_SOURCE_ARCHIVE)
        point_show_archived(point, stream->source.point.position.time,
                            stream->source.point.position.revision);
    stream->revision = stream->source.keys.summary.header.snapshot.index;
    r = file_modes_read_saved(modes, &stream->source.keys, &first, &failure);
    status = take_record(stream, r, first, &failure);
    return status == 0 && stream->item && !wants_item(stream) ? key_stream_advance(stream) : status;
}

/* ---- an export ---- */

static int advance_in_export(struct key_stream *stream) {
    struct failure failure = {0};
    struct export_item item;
    int r = sorted_export_next(stream->export, &item, &failure);

    stream->item = NULL;
    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : fail_result(stream->invocation, r, &failure);
    stream->record.key = item.key;
    stream->record.value = item.value;
    stream->record.lease = item.lease;
    stream->item = &stream->record;
    stream->lacks_mode = !item.has_mode;
    if (item.mode != 0)
        file_modes_add(stream->export_modes, bytes_in(item.key), item.mode);
    return 0;
}

int key_stream_start_export(struct key_stream *stream, struct file_modes *modes,
                            struct source *input) {
    struct failure failure = {0};
    int r = sorted_export_new(&stream->export, input, stream->invocation->arguments, &failure);

    stream->export_modes = modes;
    return r != 0 ? fail_file(stream->invocation, stream->path, r, &failure)
                  : advance_in_export(stream);
}

/* ---- a sorter ---- */

static int advance_in_sorter(struct key_stream *stream) {
    struct failure failure = {0};
    struct bytes key, value;
    int r = sorter_next(stream->sorted, &key, &value, &failure);

    stream->item = NULL;
    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : fail_result(stream->invocation, r, &failure);
    stream->record.key = bytes_field(key.data, key.size);
    stream->record.value = bytes_field(value.data, value.size);
    stream->item = &stream->record;
    return 0;
}

int key_stream_open_sorted(struct key_stream *stream, struct invocation *invocation,
                           struct sorter *sorted) {
    *stream = (struct key_stream){
        .invocation = invocation, .sorted = sorted, .record = RAFTKV__V1__KEY_VALUE__INIT};
    return advance_in_sorter(stream);
}

/* ---- all ---- */

int key_stream_advance(struct key_stream *stream) {
    int status;

    if (stream->sorted)
        return advance_in_sorter(stream);
    if (stream->export)
        return advance_in_export(stream);
    do
        status = stream->path ? advance_in_source(stream) : advance_in_cluster(stream);
    while (status == 0 && stream->item && !wants_item(stream));
    return status;
}

void key_stream_close(struct key_stream *stream) {
    backup_source_close(&stream->source);
    stream->export = sorted_export_free(stream->export);
    buffer_deinit(&stream->leases);
    response_free(&stream->page);
}
