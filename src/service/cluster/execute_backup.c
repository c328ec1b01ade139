/*
 * backup: the whole state of this node at one index, chunk by chunk. The node reads it. All that
 * the service knows of a backup is in its operation: its token, how far it has been read, the
 * request that waits for a chunk, and for some minutes why there are no more of them.
 */
#include "backup/format/backup.h"
#include "base/address.h"
#include "base/check.h"
#include "cluster/signer.h"
#include "base/memory.h"
#include "proto/bytes.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"
#include "service/core/operations.h"

static unsigned public_etcd_port(const struct service *service) {
    const char *address = address_without_scheme(service->cluster->records.etcd_url, NULL);
    char host[ADDRESS_MAX + 1];
    unsigned port;

    return address_split(address, host, &port) == 0 && !host_is_loopback(host) ? port : 0;
}

/* The node's header describes only the state. Returns false if there is nothing to add. */
static bool add_settings(const struct service *service, const struct service_backup *backup,
                         struct buffer *ret) {
    _cleanup_(backup_header_deinit) struct backup_header header = {0};
    struct failure ignored;

    if (backup->header_size == 0 ||
        backup_header_decode(&header, backup->header, backup->header_size, &ignored) != 0)
        return false;
    if (service->signer) {
        header.settings = (struct backup_settings){.is_known = true,
                                                   .lifetime_ms = service->signer->lifetime_ms,
                                                   .etcd_port = public_etcd_port(service),
                                                   .metrics_port = service->metrics_port};
        memcpy(header.settings.authority, service->signer->fingerprint, SIGNER_HASH_SIZE);
    }
    strcpy(header.shared_settings, service->shared_settings);
    backup_header_encode(&header, ret);
    return true;
}

static void answer(struct call *call, const struct service_backup *backup) {
    Raftkv__V1__BackupResponse body = RAFTKV__V1__BACKUP_RESPONSE__INIT;
    _cleanup_(buffer_deinit) struct buffer header = BUFFER_NULL;

    body.token = backup->token;
    body.header = bytes_field(backup->header, backup->header_size);
    if (add_settings(call->service, backup, &header))
        body.header = bytes_field(header.data, header.size);
    body.chunk = bytes_field(backup->chunk, backup->chunk_size);
    body.last = backup->last;
    call_answer(call, RESPONSE_OF(BACKUP, backup, &body));
}

static struct operation *find(const struct service *service, uint64_t token) {
    for (size_t i = 0; token != 0 && i < OPERATIONS_MAX; i++)
        if (service->operations->places[i].backup == token)
            return &service->operations->places[i];
    return NULL;
}

/* The request that waits for a chunk; NULL: there is none. The node reads one at a time. */
static struct call *waiting_for(const struct operation *operation) {
    return list_empty(&operation->reading)
               ? NULL
               : container_of(operation->reading.next, struct call, link);
}

/* ---- the end ---- */

/* The calls that await the operation, or wait for a chunk, are answered why. */
static void fail_backup(struct service *service, struct operation *operation,
                        const struct failure *failure) {
    struct call *waiting;

    if (operation->running)
        operation_fail(service, operation, failure);
    waiting = waiting_for(operation);
    if (waiting)
        call_fail(waiting, failure);
}

void backup_cancel(struct service *service, struct operation *operation) {
    struct failure failure, unused;

    (void)service->node->backup_end(service->node->data, operation->backup, &unused);
    failure_set(&failure, ERROR_UNAVAILABLE, "The backup was cancelled.");
    fail_backup(service, operation, &failure);
}

static void end(struct call *call) {
    struct service *service = call->service;
    struct service_backup nothing = {.token = call->request->backup->token};
    struct operation *operation;
    struct failure failure;

    if (service->node->backup_end(service->node->data, nothing.token, &failure) != 0) {
        call_fail(call, &failure);
        return;
    }
    call_hold(call);
    failure_set(&failure, ERROR_UNAVAILABLE, "The backup was closed before its last chunk.");
    operation = find(service, nothing.token);
    if (operation)
        fail_backup(service, operation, &failure);
    operation = find(service, nothing.token);
    if (operation)
        operation->backup = 0; /* its reader needs no explanation */
    if (!call->ended)
        answer(call, &nothing);
    call_release(call);
}

void backups_client_closed(struct service *service, struct service_client *client) {
    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        struct operation *operation = &service->operations->places[i];

        if (operation->reader != client)
            continue;
        operation->reader = NULL;
        operation->reader_closed = service->host->now(service->host);
    }
}

static struct operation *longest_abandoned(const struct service *service) {
    struct operation *found = NULL;

    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        struct operation *operation = &service->operations->places[i];

        if (operation->reader_closed != 0 &&
            (!found || operation->reader_closed < found->reader_closed))
            found = operation;
    }
    return found;
}

/* A backup outlives its connection, so that the client can resume it on another, but only until a
 * new backup needs its place. Returns whether one was ended. */
static bool end_abandoned(struct service *service) {
    struct operation *operation;
    struct failure failure;

    while ((operation = longest_abandoned(service))) {
        operation->reader_closed = 0;
        if (operation->backup == 0 ||
            service->node->backup_end(service->node->data, operation->backup, &failure) != 0)
            continue; /* it has ended already */
        failure_set(&failure, ERROR_UNAVAILABLE,
                    "The backup was aborted: its client had disconnected, and another backup "
                    "needed its place.");
        fail_backup(service, operation, &failure);
        return true;
    }
    return false;
}

/* ---- chunks ---- */

/* Why the node has no such backup any more, if that is known. */
static void explain(const struct operation *operation, struct failure *ret) {
    Raftkv__V1__Response *result;

    if (!operation || operation->running || !operation->failed)
        return;
    result = raftkv__v1__response__unpack(NULL, operation->result_size, operation->result);
    check(result && result->error);
    failure_set(ret, (enum error_code)result->error->code, "%s", result->error->message);
    raftkv__v1__response__free_unpacked(result, NULL);
}

static const struct phase phase_backup = {.name = "reading a backup"};

static void read_chunk(struct call *call) {
    struct service *service = call->service;
    const Raftkv__V1__BackupRequest *backup = call->request->backup;
    struct operation *operation = find(service, backup->token);
    uint64_t token = backup->token;
    struct failure failure, unused;
    int r = service->node->backup_read(service->node->data, &token, backup->sequence, &failure);

    if (r == ERROR_BUSY && backup->token == 0 && end_abandoned(service))
        r = service->node->backup_read(service->node->data, &token, backup->sequence, &failure);
    if (r == ERROR_NOT_FOUND)
        explain(operation, &failure);
    if (r != 0) {
        call_fail(call, &failure);
        return;
    }
    if (backup->token == 0) {
        operation = operation_new(call);
        if (operation)
            operation->backup = token;
    } else if (!operation) {
        call_fail_with(call, ERROR_NOT_FOUND, "This backup is complete and its token has expired.");
    }
    if (!operation) {
        (void)service->node->backup_end(service->node->data, token, &unused);
        return;
    }
    operation->reader = call->caller.client;
    operation->reader_closed = 0;
    call_wait(call, &phase_backup, &operation->reading);
}

/* The alarm may also have been raised while the backup was being read. */
static void refuse_differing(struct call *call) {
    struct service *service = call->service;
    struct operation *operation = find(service, call->request->backup->token);
    struct failure failure, unused;

    failure_set(&failure, ERROR_UNAVAILABLE,
                "The data of member %s differs from that of other members; back up another member.",
                service->identity->name);
    call_hold(call);
    if (operation) {
        (void)service->node->backup_end(service->node->data, operation->backup, &unused);
        fail_backup(service, operation, &failure);
    }
    if (!call->ended)
        call_fail(call, &failure);
    call_release(call);
}

static void execute_backup(struct call *call) {
    struct failure failure;

    if (call->request->backup->end)
        end(call);
    else if (member_records_forbid_backup(call->service))
        refuse_differing(call);
    else if (call->request->backup->token == 0 &&
             service_check_use(call->service, USE_CURRENT_REVISION, &failure) != 0)
        call_fail(call, &failure);
    else
        read_chunk(call);
}

static void note_read(struct service *service, struct operation *operation,
                      const struct service_backup *backup) {
    uint64_t total = backup->total > backup->done && !backup->last ? backup->total : backup->done;
    Raftkv__V1__BackupResponse body = RAFTKV__V1__BACKUP_RESPONSE__INIT;

    if (!operation->running)
        return;
    operation_note(service, operation, "being read", backup->done, total, "bytes");
    if (!backup->last)
        return;
    body.last = true;
    operation_end(service, operation, RESPONSE_OF(BACKUP, backup, &body));
}

bool service_backup_read(struct service *service, uint64_t token,
                         const struct service_backup *backup, const struct failure *failure) {
    struct operation *operation = find(service, token);
    struct call *call;

    if (!operation)
        return false;
    if (failure) {
        bool was_waited_for = waiting_for(operation);

        fail_backup(service, operation, failure);
        return was_waited_for;
    }
    note_read(service, operation, backup);
    call = waiting_for(operation);
    if (call)
        answer(call, backup);
    return call;
}

void service_backup_ended(struct service *service, uint64_t token, const struct failure *failure) {
    struct operation *operation = find(service, token);

    if (operation)
        fail_backup(service, operation, failure);
}

static int validate_backup(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__BackupRequest *backup = request->backup;

    if (backup->token == 0 && (backup->sequence != 0 || backup->end))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A backup must start with chunk 0. Later requests need "
                           "the token from the first reply.");
    return 0;
}

const struct request_handler backup_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_BACKUP,
        .needs = NEEDS_INSPECTOR,
        .validate = validate_backup,
        .own_operation = true,
        .execute = execute_backup,
    },
    {0},
};
