/* backup and check: a backup file is made of what a node sends, or read to its end. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "backup/backup_source.h"
#include "backup/format/backup.h"
#include "base/address.h"
#include "base/allocator.h"
#include "cluster/alarm.h"
#include "base/memory.h"
#include "proto/health.h"
#include "raftkvctl/backup/backup.h"
#include "raftkvctl/backup/backup_rotation.h"
#include "raftkvctl/backup/backup_target.h"
#include "raftkvctl/process/command.h"
#include "raftkvctl/process/shared_output.h"

typedef Raftkv__V1__BackupRequest BackupRequest;
typedef Raftkv__V1__BackupResponse BackupResponse;

/* ---- catching up ---- */

enum { POLL_MS = 50 };

/* Unlike a get, a list reports the revision even if it finds no key. Nodes of every version answer
 * it over TCP and D-Bus. */
static int read_revision(struct transport *transport, bool stale, uint64_t *ret,
                         struct failure *failure) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int r;

    list.prefix = bytes_field_of("\xff"); /* any prefix will do; this one rarely has keys */
    list.limit = 1;
    list.keys_only = true;
    list.stale = stale;
    r = transport_call_checked(transport, REQUEST_OF(LIST, list, &list), &response, failure);
    if (r == 0)
        *ret = response->list->revision;
    return r;
}

/*
 * Returns when the node has applied the revision, or after the timeout. The transport can switch to
 * another node at any time, so the caller must check the revision of what it reads next.
 */
static void catch_up_wait(struct transport *transport, uint32_t timeout_ms, uint64_t revision) {
    const struct timespec pause = {.tv_nsec = POLL_MS * 1000000L};
    uint64_t deadline = transport_now() + timeout_ms;

    transport_set_deadline(transport, deadline);
    while (transport_left(deadline) > 0) {
        struct failure failure = {0};
        uint64_t applied = 0;
        int r = read_revision(transport, true, &applied, &failure);

        /* A node is unavailable for stale reads while it replays its log. */
        if (r == 0 ? applied >= revision : r != ERROR_UNAVAILABLE)
            return;
        nanosleep(&pause, NULL);
    }
}

/* ---- backup ---- */

struct transfer {
    struct invocation *invocation;
    uint64_t token, sequence;
    uint64_t confirmed; /* revision that the backup must include; 0: --stale */
    struct target target;
    struct backup_rotation *rotation; /* NULL without --keep */
    char **command;            /* takes the saved backup elsewhere; may be NULL */
    bool command_has_written;  /* to standard output */
    bool replaces_others;      /* so it must be verified */
    struct backup_header header;
    struct backup_writer writer;
    struct buffer buffer;
    uint64_t size;   /* written */
    uint64_t room;   /* for the file, if it shares the node's file system; 0: it does not */
    bool unanswered; /* the last request got no response */
};

static int say_bad_answer(struct transfer *transfer, const struct failure *failure) {
    return fail_local(transfer->invocation, "The node sent an invalid backup: %s",
                      failure->message);
}

static int say_local(struct invocation *invocation, const char *path, int error) {
    return fail_local(invocation, "%s: %s", path, target_strerror(error));
}

static char *advise_stale(const struct transfer *transfer) {
    const struct invocation *invocation = transfer->invocation;

    if (transfer->rotation || invocation->arguments->command->run != run_backup)
        return NULL; /* --stale is not allowed */
    if (invocation->route->login.user)
        return xstrdup(
            "raftkvctl: A login needs a leader. Use an administrator's certificate instead, or "
            "run this as root on the node's machine with --bus=system --node=NAME. Add --stale to "
            "save what the node has.\n");
    if (invocation->arguments->stale)
        return NULL;
    return xstrdup("raftkvctl: hint: To save what the node has, which may lack acknowledged "
                   "writes, add --stale and name a new file.\n");
}

/* A refusal of read_revision() names keys that the user has not asked for. So this asks for the
 * backup itself, and takes that refusal if there is one. */
static void explain_refusal(struct transfer *transfer, struct failure *failure) {
    BackupRequest body = RAFTKV__V1__BACKUP_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure own = {0};
    int r = transport_call_checked(transfer->invocation->transport,
                                   REQUEST_OF(BACKUP, backup, &body), &response, &own);

    if (r == ERROR_PERMISSION_DENIED)
        *failure = own;
    else if (r == 0)
        transfer->token = response->backup->token; /* for let_go() */
}

/* Waits until the node has all acknowledged writes. Only a leader can tell which those are. Returns
 * an exit status. */
static int catch_up(struct transfer *transfer) {
    struct transport *transport = transfer->invocation->transport;
    uint32_t timeout_ms = transfer->invocation->arguments->timeout_ms;
    uint64_t deadline = transport_now() + timeout_ms;
    struct failure failure = {0};
    int r;

    progress_phase("waiting for a leader");
    transport_set_deadline(transport, deadline);
    r = read_revision(transport, false, &transfer->confirmed, &failure);
    if (r == ERROR_PERMISSION_DENIED)
        explain_refusal(transfer, &failure);
    /* Over D-Bus the node does not know our deadline, and is still waiting for a leader. */
    if (r == ERROR_TIMEOUT || (r > 0 && transport_left(deadline) == 0))
        r = failure_set(&failure, ERROR_NO_LEADER, "No leader answered within %" PRIu32 " ms.",
                        timeout_ms);
    if (r != 0)
        return fail_call(transfer->invocation, r, NULL, &failure);
    progress_phase("waiting for the node to catch up");
    catch_up_wait(transport, timeout_ms, transfer->confirmed);
    return 0;
}

/*
 * Scheduled backups must not take the space that their node needs for its reserve, its log and its
 * merges. The unit cannot see the data directory, so a file system counts as the node's if both
 * have about the same free space.
 */
static void measure_room(struct transfer *transfer) {
    enum { NODE_NEEDS = 128 << 20, TOLERANCE = 32 << 20 };
    _cleanup_(response_free) Response *response = NULL;
    struct failure ignored = {0}; /* the backup itself reports a node that does not answer */
    const Raftkv__V1__MemberStatus *node;
    uint64_t available, needed, difference;
    struct statvfs disk;

    invocation_restart_timeout(transfer->invocation);
    if (transport_get_status(transfer->invocation->transport, false, &response, &ignored) != 0 ||
        fstatvfs(transfer->target.file.fd, &disk) < 0)
        return;
    node = response->status->self;
    available = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (!node || node->free_bytes == 0)
        return;
    /* The node's figure is a little old, and excludes what it has yet to write. */
    difference = MAX(available, node->free_bytes) - MIN(available, node->free_bytes);
    if (difference > TOLERANCE + available / 64)
        return;
    needed = NODE_NEEDS + node->state_bytes / 2;
    transfer->room = available > needed ? available - needed : 1;
}

static int say_no_room(struct transfer *transfer) {
    return fail_local(transfer->invocation,
                      "%s seems to be on the node's file system, and another backup would take "
                      "space that the node needs. Delete old backups and keep fewer, or use "
                      "another file system. To skip this check, add --force.",
                      transfer->target.path);
}

/* Starts the file. Returns an exit status. */
static int take_header(struct transfer *transfer, const BackupResponse *answer) {
    struct backup_header *header = &transfer->header;
    uint64_t now = (uint64_t)time(NULL);
    struct failure failure;

    transfer->token = answer->token;
    if (backup_header_decode(header, answer->header.data, answer->header.len, &failure) < 0)
        return say_bad_answer(transfer, &failure);
    if (header->snapshot.index < transfer->confirmed)
        return fail_code(transfer->invocation, ERROR_TIMEOUT,
                         "The node did not catch up in time: it is at revision %" PRIu64
                         ", the cluster at %" PRIu64 ". Back up another node, or use --stale.",
                         header->snapshot.index, transfer->confirmed);
    header->taken = now <= BACKUP_TAKEN_MAX ? now : 0;
    header->stale = transfer->confirmed == 0;
    backup_writer_begin(&transfer->writer, header, &transfer->buffer);
    return 0;
}

/* Checks what has arrived, and writes it. Returns an exit status. */
static int take(struct transfer *transfer, const BackupResponse *answer) {
    struct failure failure;
    int r, status = transfer->sequence == 0 ? take_header(transfer, answer) : 0;

    if (status != 0)
        return status;
    r = backup_writer_chunk(&transfer->writer, answer->chunk.data, answer->chunk.len,
                            &transfer->buffer, &failure);
    if (r == 0 && answer->last)
        r = backup_writer_end(&transfer->writer, &transfer->buffer, &failure);
    if (r < 0)
        return say_bad_answer(transfer, &failure);
    transfer->size += transfer->buffer.size;
    if (transfer->room > 0 && transfer->size > transfer->room)
        return say_no_room(transfer);
    r = target_write(&transfer->target, &transfer->buffer);
    if (r < 0)
        return say_local(transfer->invocation, transfer->target.path, r);
    progress_show_bytes("being read", transfer->size, transfer->header.snapshot.bytes_estimate);
    return 0;
}

/* --timeout= applies to each response, because a backup may take any time. */
static int receive_all(struct transfer *transfer) {
    for (;; transfer->sequence++) {
        BackupRequest body = RAFTKV__V1__BACKUP_REQUEST__INIT;
        _cleanup_(response_free) Response *response = NULL;
        int status;

        body.token = transfer->token;
        body.sequence = transfer->sequence;
        invocation_restart_timeout(transfer->invocation);
        status =
            invocation_call(transfer->invocation, REQUEST_OF(BACKUP, backup, &body), &response);
        transfer->unanswered = status != 0 && !response;
        if (status == 0)
            status = take(transfer, response->backup);
        if (status != 0 || response->backup->last)
            return status;
    }
}

/* Sends a request whose result does not matter. */
static void notify(const struct transfer *transfer, Request *request) {
    struct failure ignored;

    invocation_restart_timeout(transfer->invocation);
    (void)transport_call_checked(transfer->invocation->transport, request, NULL, &ignored);
}

/* The node need not wait for more. It finds out by itself when this does not reach it, so a failure
 * is nobody's concern. */
static void let_go(struct transfer *transfer) {
    BackupRequest body = RAFTKV__V1__BACKUP_REQUEST__INIT;

    body.token = transfer->token;
    body.end = true;
    if (transfer->token != 0 && !transfer->unanswered)
        notify(transfer, REQUEST_OF(BACKUP, backup, &body));
}

static void show(const struct invocation *invocation, const struct transfer *transfer) {
    const struct backup_summary summary = {
        .header = transfer->header,
        .chunks = transfer->writer.reader.chunks,
        .records = transfer->writer.reader.records,
        .bytes = transfer->writer.reader.bytes,
        .size = transfer->size,
    };
    struct output output = invocation->output;

    if (transfer->target.file.fd == STDOUT_FILENO)
        output.file = stderr;
    else if (transfer->command_has_written)
        output.file = shared_output_for_summary();
    if (output.file)
        output_backup(&output, &summary);
}

/* For the node's metrics. The backup is good even if this fails. */
static void record(const struct transfer *transfer) {
    Raftkv__V1__RecordBackupRequest body = RAFTKV__V1__RECORD_BACKUP_REQUEST__INIT;

    body.taken = transfer->header.taken;
    body.revision = transfer->header.snapshot.index;
    body.size = transfer->size;
    notify(transfer, REQUEST_OF(RECORD_BACKUP, record_backup, &body));
}

/* A node is backed up despite this alarm if no member is known to be right, or if it is older. */
static bool node_data_differs(const struct transfer *transfer) {
    struct transport *transport = transfer->invocation->transport;
    _cleanup_(response_free) Response *response = NULL;
    struct failure ignored = {0};

    invocation_restart_timeout(transfer->invocation);
    return transport_get_status(transport, false, &response, &ignored) == 0 &&
           health_has_alarm(response->status->self, ALARM_DATA_DIFFERS);
}

/* Ends at the last endpoint if the data of all others differs. */
static void skip_differing_nodes(const struct transfer *transfer, const char *endpoints) {
    char address[ADDRESS_MAX + 1];

    address_list_next(&endpoints, address); /* the last one is used in any case */
    while (address_list_next(&endpoints, address) && node_data_differs(transfer))
        transport_tcp_leave(transfer->invocation->transport);
}

static int verify(struct transfer *transfer, struct failure *failure) {
    int r = target_read_back(&transfer->target, NULL, failure);

    if (r == 0 && node_data_differs(transfer))
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "The node has the alarm data-differs, so its backup must not replace "
                           "older ones. Back up another member%s.",
                           transfer->rotation ? ", or omit --keep" : "");
    return r;
}

/* Older backups are removed only once the new one is verified and durable. */
static int rotate(struct transfer *transfer, uint64_t keep) {
    free(transfer->target.final);
    transfer->target.final = backup_rotation_new_path(transfer->rotation, transfer->header.cluster_id);
    return target_finish(&transfer->target) ?: backup_rotation_prune(transfer->rotation, keep);
}

static int restore_signals(const void *data) {
    (void)data;
    signal(SIGXFSZ, SIG_DFL);
    return 0;
}

/* The command reads the finished file, so it never sees a part of a backup, and the node does not
 * wait for it. Returns an exit status. */
static int deliver(struct transfer *transfer) {
    const char *path = transfer->target.final;
    struct job_command command = {
        .words = transfer->command,
        .input = transfer->target.file.fd,
        .shares_output = !shared_output_is_log(false),
        .set_up = restore_signals,
    };
    _cleanup_free_ char *result = NULL;
    struct job_outcome outcome;
    int r;

    if (lseek(command.input, 0, SEEK_SET) < 0)
        return say_local(transfer->invocation, path, -errno);
    progress_end();
    sigprocmask(SIG_BLOCK, NULL, &command.mask);
    r = job_command_run(&command, &outcome);
    transfer->command_has_written = r == 0 && outcome.has_written;
    if (r == 0 && outcome.wait_status == 0)
        return 0;
    result = r < 0 ? xasprintf("could not be started (%s)", strerror(-r))
                   : job_outcome_describe(&outcome);
    return fail_local(transfer->invocation,
                      "%s %s. The backup is in %s, but does not count as the last backup.",
                      command.words[0], result, path);
}

static bool has_arrived(const struct transfer *transfer) {
    return target_is_file(&transfer->target) ||
           target_wait_for_reader(&transfer->target, transfer->invocation->arguments->timeout_ms);
}

/* Returns an exit status. */
static int finish(struct transfer *transfer, uint64_t keep) {
    struct failure failure = {0};
    int status, r = transfer->replaces_others ? verify(transfer, &failure) : 0;

    if (r == 0 && !transfer->rotation)
        r = target_keep_foreign(&transfer->target, transfer->header.cluster_id);
    if (r == 0)
        r = transfer->rotation ? rotate(transfer, keep) : target_finish(&transfer->target);
    if (r < 0)
        return say_local(transfer->invocation, transfer->target.path, r);
    if (r > 0)
        return fail_result(transfer->invocation, r, &failure);
    status = transfer->command ? deliver(transfer) : 0;
    if (status == 0 && !transfer->header.stale && has_arrived(transfer))
        record(transfer);
    return status;
}

/* Returns an exit status. */
static int save(struct transfer *transfer, const char *path) {
    struct invocation *invocation = transfer->invocation;
    const struct arguments *arguments = invocation->arguments;
    int status, r = target_open(&transfer->target, path);

    if (transfer->replaces_others)
        transfer->target.path = arguments->positional[0];
    if (r < 0)
        return say_local(invocation, transfer->target.path, r);
    if (!invocation->route->bus)
        skip_differing_nodes(transfer, invocation->route->endpoints);
    status = arguments->stale ? 0 : catch_up(transfer);
    if (status == 0 && transfer->rotation && !arguments->force)
        measure_room(transfer);
    if (status == 0)
        status = receive_all(transfer);
    if (transfer->confirmed == 0 && (status == error_exit_status(ERROR_NO_LEADER) ||
                                     status == error_exit_status(ERROR_UNAVAILABLE)))
        invocation->failure.advice = advise_stale(transfer);
    let_go(transfer);
    progress_phase("saving the backup");
    return status != 0 ? status : finish(transfer, arguments->keep);
}

static void transfer_deinit(struct transfer *transfer) {
    target_close(&transfer->target);
    backup_header_deinit(&transfer->header);
    backup_writer_deinit(&transfer->writer);
    buffer_deinit(&transfer->buffer);
}

int backup_save_verified(struct invocation *invocation, const char *path, uint64_t *ret_cluster_id,
                         uint64_t *ret_revision) {
    _cleanup_(transfer_deinit) struct transfer transfer = {.invocation = invocation,
                                                           .replaces_others = true};
    int status = save(&transfer, path);

    if (status != 0)
        return status;
    *ret_cluster_id = transfer.header.cluster_id;
    *ret_revision = transfer.header.snapshot.index;
    return 0;
}

static int back_up(struct invocation *invocation, const struct arguments *arguments,
                   struct backup_rotation *rotation) {
    char **command = arguments->positional[1] ? arguments->positional + 1 : NULL;
    _cleanup_(transfer_deinit) struct transfer transfer = {
        .invocation = invocation,
        .rotation = rotation,
        .command = command,
        .replaces_others = rotation || command,
    };
    int status = save(&transfer, rotation ? rotation->incomplete : arguments->positional[0]);

    if (status == 0)
        show(invocation, &transfer);
    /* Scripts read the summary from standard error. */
    if (status == 0 && !target_is_file(&transfer.target) && isatty(STDERR_FILENO))
        warning("a backup in a pipe counts once the next command has read it, even if it is lost "
                "later. To be sure, use \"raftkvctl backup FILE -- COMMAND\".");
    return status;
}

int run_backup(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(backup_rotation_close) struct backup_rotation rotation = BACKUP_ROTATION_NULL;
    const char *path = arguments->positional[0];
    int r;

    if (arguments->positional_count > 1 && arguments->command_at != 1)
        return fail_usage(invocation,
                          "backup takes one FILE. Put \"--\" between it and a command.");
    if (arguments->positional_count > 1 && strcmp(path, "-") == 0)
        return fail_usage(invocation, "A command needs a FILE to read, not standard output.");
    allocator_keep_freed();
    if (arguments->keep == 0)
        return back_up(invocation, arguments, NULL);
    if (strcmp(path, "-") == 0)
        return fail_usage(invocation, "--keep needs a directory, not standard output.");
    r = backup_rotation_open(&rotation, path);
    if (r == -EWOULDBLOCK)
        return fail_local(invocation, "%s: Another backup is being written there.", path);
    return r < 0 ? say_local(invocation, path, r) : back_up(invocation, arguments, &rotation);
}

bool backup_receives_messages(const struct arguments *arguments) {
    return arguments->command && arguments->command->run == run_backup &&
           arguments->positional_count == 1 && strcmp(arguments->positional[0], "-") == 0 &&
           !isatty(STDOUT_FILENO) && shared_output_includes_errors();
}

/* ---- check ---- */

static void show_read(void *data, const char *phase, uint64_t done, uint64_t total) {
    (void)data;
    (void)phase;
    progress_show_bytes("being checked", done, total);
}

static int check_archive(struct invocation *invocation, const char *path,
                         const struct backup_context *context) {
    _cleanup_(archive_deinit) struct archive archive = ARCHIVE_NULL;
    struct archive_totals totals = {0};
    struct failure failure = {0};

    if (archive_open(&archive, path, &failure) != 0 ||
        archive_check(&archive, context, &totals, &failure) != 0)
        return fail_with(invocation, &failure);
    output_archive(&invocation->output, &archive, &totals);
    if (totals.faults == 0)
        return 0;
    fflush(invocation->output.file);
    return fail_code(
        invocation, ERROR_INVALID_ARGUMENT,
        "Files of the archive are missing or damaged. The listed spans can be restored.");
}

int run_check(struct invocation *invocation, const struct arguments *arguments) {
    const char *path = arguments->positional[0];
    const struct backup_source_options options = {
        .context = {.warn = report_warning, .progress = show_read},
        .only_verify = true,
        .only_reads = true,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    struct failure failure = {0};
    int r = backup_source_open(&source, path, &options, &failure);

    if (r == 0 && source.kind == BACKUP_SOURCE_ARCHIVE)
        return check_archive(invocation, path, &source.context);
    if (r == 0 && !source.is_verified)
        r = backup_keys_verify(&source.keys, &failure);
    if (r != 0)
        return fail_file(invocation, strcmp(path, "-") == 0 ? "standard input" : path, r, &failure);
    if (source.kind == BACKUP_SOURCE_ETCD)
        output_etcd_file(&invocation->output, &source);
    else
        output_backup(&invocation->output, &source.keys.summary);
    return 0;
}
