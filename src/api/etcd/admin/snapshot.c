/*
 * Maintenance.Snapshot streams a backup, in raftkv's format or in etcd's:
 *
 * 1. A linearizable read finds the cluster's revision, and the node waits until it has applied it.
 *    Without a leader, the backup holds what the node has and is marked as stale.
 * 2. In raftkv's format, each chunk is read when the client has taken the previous one. For etcd's
 *    format, the whole backup first goes to a converter. If that fails, the client has received
 *    nothing yet, and gets a new backup in raftkv's format.
 * 3. The file is padded to a multiple of 512 bytes and followed by its SHA-256, because etcdctl
 *    refuses to save a file in any other form.
 */
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <time.h>

#include "api/etcd/admin/admin.h"
#include "api/etcd/admin/converter.h"
#include "backup/format/backup.h"
#include "base/check.h"
#include "base/journal.h"
#include "offline/export/export.h"
#include "proto/bytes.h"
#include "service/auth/callers.h"
#include "service/condition.h"

enum { BLOB_SIZE = 128 * 1024, PADDED_TO = 512 };

struct download {
    bool confirmed;
    bool cannot_convert, has_last_chunk;
    struct converter *converter;
    uint64_t idle_ms; /* for which the client has taken nothing of a converted file */
    uint64_t token, sequence;
    struct backup_writer writer;
    EVP_MD_CTX *digest;
    uint64_t size;
};

/* Ends the node's backup, so that another one can begin. */
static void end_backup(struct etcd_call *call) {
    Raftkv__V1__BackupRequest end = RAFTKV__V1__BACKUP_REQUEST__INIT;
    struct download *download = call->data;

    end.token = download->token;
    end.end = true;
    if (end.token != 0)
        etcd_submit_orphan(call->etcd, &call->asker, REQUEST_OF(BACKUP, backup, &end));
    download->token = download->sequence = 0;
    backup_writer_deinit(&download->writer);
    download->writer = (struct backup_writer){0};
}

static void end_conversion(struct etcd_call *call) {
    struct download *download = call->data;

    call->etcd->converters -= download->converter != NULL;
    download->converter = converter_free(download->converter);
    call->tick = NULL;
}

static void release(struct etcd_call *call) {
    struct download *download = call->data;

    end_backup(call);
    end_conversion(call);
    EVP_MD_CTX_free(download->digest);
}

static void send_blob(struct etcd_call *call, const uint8_t *data, size_t size,
                      uint64_t remaining) {
    Etcd__SnapshotResponse reply;

    etcd__snapshot_response__init(&reply);
    reply.blob = bytes_field(data, size);
    reply.remaining_bytes = remaining;
    reply.version = without_const(ETCD_CLUSTER_VERSION);
    rpc_send(call->rpc, &reply.base);
}

/* The size of the file is not known yet, so the remaining bytes are a lower bound. */
static void send_content(struct etcd_call *call, struct bytes content) {
    struct download *download = call->data;

    check(EVP_DigestUpdate(download->digest, content.data, content.size) == 1);
    download->size += content.size;
    while (content.size > 0) {
        size_t size = content.size < BLOB_SIZE ? content.size : BLOB_SIZE;

        content.size -= size;
        send_blob(call, content.data, size, content.size + SHA256_DIGEST_LENGTH);
        content.data += size;
    }
}

static void finish(struct etcd_call *call) {
    static const uint8_t zeros[PADDED_TO];
    const struct download *download = call->data;
    uint8_t digest[SHA256_DIGEST_LENGTH];

    send_content(call, (struct bytes){zeros, -download->size % PADDED_TO});
    check(EVP_DigestFinal_ex(download->digest, digest, NULL) == 1);
    send_blob(call, digest, sizeof digest, 0);
    etcd_finish(call);
}

/* ---- etcd's format ---- */

static void read_chunk(struct etcd_call *call);

static void give_up_etcd_format(struct download *download, int priority, const char *reason) {
    download->cannot_convert = true;
    journal(priority,
            "A snapshot is sent in raftkv's format, which etcd's tools cannot read. %s Restore it "
            "with `raftkv-etcd snapshot restore`.",
            reason);
}

static void read_converted(struct etcd_call *call) {
    struct download *download = call->data;

    download->idle_ms = 0;
    call->writable = rpc_has_capacity(call->rpc) ? NULL : read_converted;
    if (!call->writable)
        converter_start(download->converter, CONVERTER_READ, (struct bytes){0});
}

/* A client that has stopped reading must not keep the disk space. */
static void watch_client(struct etcd_call *call) {
    struct download *download = call->data;

    download->idle_ms += call->writable ? ETCD_TICK_MS : 0;
    if (download->idle_ms > BACKUP_IDLE_MS)
        etcd_fail(call, RPC_DEADLINE_EXCEEDED,
                  "The snapshot was aborted: the client has stopped reading.");
}

static void step_done(void *data, enum converter_step step, struct bytes content,
                      const struct failure *failure) {
    struct etcd_call *call = data;
    struct download *download = call->data;

    if (failure && download->size > 0 && failure->code == ERROR_NO_SPACE) {
        etcd_fail(
            call, RPC_RESOURCE_EXHAUSTED,
            "The snapshot was aborted: the node needs the disk space of its temporary files.");
    } else if (failure && download->size > 0) {
        etcd_fail(call, RPC_DATA_LOSS, failure->message);
    } else if (failure) {
        give_up_etcd_format(download, LOG_WARNING, failure->message);
        end_conversion(call);
        end_backup(call);
        read_chunk(call);
    } else if (step == CONVERTER_APPEND && !download->has_last_chunk) {
        read_chunk(call);
    } else if (step == CONVERTER_APPEND) {
        end_backup(call);
        converter_start(download->converter, CONVERTER_CONVERT, (struct bytes){0});
    } else if (step == CONVERTER_READ && content.size == 0) {
        finish(call);
    } else {
        send_content(call, content);
        call->tick = watch_client;
        read_converted(call);
    }
}

/* Starts a converter, which takes over the header, unless the snapshot has to be in raftkv's
 * format. */
static int choose_format(struct etcd_call *call, struct backup_header *header,
                         struct failure *failure) {
    struct download *download = call->data;
    struct etcd *etcd = call->etcd;

    if (download->cannot_convert || !etcd->settings.spool_directory)
        return 0;
    if (callers_have_accounts(etcd->service)) {
        give_up_etcd_format(download, LOG_NOTICE, EXPORT_HAS_ACCOUNTS);
        return 0;
    }
    if (etcd->converters == BACKUPS_MAX)
        return failure_set(failure, ERROR_BUSY,
                           "This node is already serving %d backups, which is the limit.",
                           BACKUPS_MAX);
    download->converter =
        converter_new(etcd->tick.loop, etcd->settings.spool_directory, etcd->settings.reserve_bytes,
                      etcd->converters + 1, header, step_done, call);
    if (download->converter)
        etcd->converters++;
    else
        give_up_etcd_format(download, LOG_WARNING, "No thread can be started for the conversion.");
    return 0;
}

/* ---- the backup ---- */

static int begin_file(struct etcd_call *call, ProtobufCBinaryData encoded, struct buffer *content,
                      struct failure *failure) {
    struct download *download = call->data;
    const uint64_t now = (uint64_t)time(NULL);
    struct backup_header header;
    int r = backup_header_decode(&header, encoded.data, encoded.len, failure);

    if (r != 0)
        return r;
    header.taken = now <= BACKUP_TAKEN_MAX ? now : 0;
    header.stale = !download->confirmed;
    backup_writer_begin(&download->writer, &header, content);
    r = choose_format(call, &header, failure);
    backup_header_deinit(&header);
    return r;
}

/* If the response is an error, ends the call and returns true. A lasting refusal must not use the
 * code Unavailable, because etcdctl then repeats the call on the same node without a pause. */
static bool has_failed(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const struct service *service = call->etcd->service;

    if (response->error && service_position(service).cluster_id == 0)
        etcd_fail(call, RPC_FAILED_PRECONDITION, ETCD_NO_CLUSTER);
    else if (etcd_error_is(response, ERROR_UNAVAILABLE) &&
             service_refuses(service, USE_AS_SOURCE | USE_OWN_STATE))
        etcd_fail(call, RPC_FAILED_PRECONDITION, response->error->message);
    else if (response->error)
        etcd_fail_native(call, response->error);
    return response->error != NULL;
}

static void chunk_read(struct etcd_call *call, const Raftkv__V1__Response *response) {
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL;
    const Raftkv__V1__BackupResponse *backup = response->backup;
    struct download *download = call->data;
    struct failure failure;
    int r = 0;

    if (has_failed(call, response))
        return;
    download->token = backup->token;
    if (download->sequence++ == 0)
        r = begin_file(call, backup->header, &content, &failure);
    if (r == 0 && download->converter) {
        download->has_last_chunk = backup->last;
        converter_start(download->converter, CONVERTER_APPEND, bytes_in(backup->chunk));
        return;
    }
    if (r == 0)
        r = backup_writer_chunk(&download->writer, backup->chunk.data, backup->chunk.len, &content,
                                &failure);
    if (r == 0 && backup->last)
        r = backup_writer_end(&download->writer, &content, &failure);
    if (r != 0) {
        etcd_fail(call, r == ERROR_BUSY ? RPC_UNAVAILABLE : RPC_DATA_LOSS, failure.message);
        return;
    }
    send_content(call, buffer_bytes(&content));
    if (backup->last)
        finish(call);
    else
        read_chunk(call);
}

static void read_chunk(struct etcd_call *call) {
    Raftkv__V1__BackupRequest backup = RAFTKV__V1__BACKUP_REQUEST__INIT;
    const struct download *download = call->data;

    call->writable = rpc_has_capacity(call->rpc) ? NULL : read_chunk;
    if (call->writable)
        return;
    backup.token = download->token;
    backup.sequence = download->sequence;
    etcd_try(call, REQUEST_OF(BACKUP, backup, &backup, .timeout_ms = BACKUP_IDLE_MS), chunk_read);
}

/* Returns a minimal list request, for callers that need only the revision in its response. */
static Raftkv__V1__ListRequest cheap_read(void) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    list.prefix = bytes_field_of("\xff");
    list.limit = 1;
    list.keys_only = true;
    return list;
}

static void caught_up(struct etcd_call *call, const Raftkv__V1__Response *response) {
    struct download *download = call->data;

    if (has_failed(call, response))
        return;
    download->confirmed = true;
    read_chunk(call);
}

static void revision_read(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Raftkv__V1__ListRequest list = cheap_read();

    if (response->error) {
        /* Go on: if the cause was anything but a missing leader, reading the chunk fails too. */
        read_chunk(call);
        return;
    }
    list.stale = true;
    list.min_revision = response->list->revision;
    etcd_try(call, REQUEST_OF(LIST, list, &list), caught_up);
}

static void handle_snapshot(struct etcd_call *call) {
    struct download *download = etcd_alloc(call, sizeof *download);
    Raftkv__V1__ListRequest list = cheap_read();

    download->digest = EVP_MD_CTX_new();
    check(download->digest && EVP_DigestInit_ex(download->digest, EVP_sha256(), NULL) == 1);
    call->data = download;
    call->release = release;
    etcd_try(call, REQUEST_OF(LIST, list, &list), revision_read);
}

const struct rpc_method etcd_snapshot_methods[] = {
    ETCD_SERVER_STREAM("/etcdserverpb.Maintenance/Snapshot", empty, handle_snapshot,
                       "maintenance/snapshot"),
    {0},
};
