/*
 * import: writes the keys of an export (input/export.h) or a backup (src/backup_source) in
 * transactions of many puts. Keys with a lease, such as those of locks, are skipped: the lease ends
 * with its owner, and without it they would never expire.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup_source/backup_source.h"
#include "base/limits.h"
#include "client/commands/import_report.h"
#include "client/commands/writes.h"
#include "client/input/export.h"

/* A batch is sent when its keys and values reach this size, or at the limit on operations. */
enum { BATCH_BYTES = 1024 * 1024 };

struct batch {
    Raftkv__V1__PutRequest puts[OPERATIONS_OF_TRANSACTION_MAX];
    size_t count, bytes;
    size_t items; /* input items that it covers, including skipped ones */
};

struct import {
    struct invocation *invocation;
    struct writes writes;
    struct source source;
    uint64_t size;     /* of the file; 0: not known */
    uint64_t total;    /* keys that the check found */
    bool is_typed;     /* the input is a terminal */
    bool only_checks;  /* nothing is written yet */
    uint64_t skip;     /* keys to leave out, from the beginning */
    uint64_t written;  /* keys, including skipped ones */
    uint64_t leased;   /* keys that were left out because they have a lease */
    uint64_t revision; /* of the last transaction */
    int status;        /* the exit status of a failed request, already reported */
    struct batch batch;
};

static void show_progress(const struct import *import) {
    if (import->only_checks)
        progress_count("checking the input", import->source.offset, import->size, "bytes");
    else if (!import->is_typed)
        progress_count("importing", import->written - import->skip, import->total, "keys");
}

/* ---- batches ---- */

static void put_deinit(Raftkv__V1__PutRequest *put) {
    free(put->key.data);
    free(put->value.data);
}

static void batch_clear(struct batch *batch) {
    for (size_t i = 0; i < batch->count; i++)
        put_deinit(&batch->puts[i]);
    batch->count = batch->bytes = batch->items = 0;
}

static bool is_equal(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b) {
    return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

/* A transaction cannot write a key twice, but concatenated lists may repeat one. */
static bool batch_can_take(const struct batch *batch, const Raftkv__V1__PutRequest *put) {
    if (batch->count == OPERATIONS_OF_TRANSACTION_MAX ||
        batch->bytes + put->key.len + put->value.len > BATCH_BYTES)
        return batch->count == 0;
    for (size_t i = 0; i < batch->count; i++)
        if (is_equal(&batch->puts[i].key, &put->key))
            return false;
    return true;
}

static void batch_add(struct batch *batch, const Raftkv__V1__PutRequest *put) {
    batch->puts[batch->count++] = *put;
    batch->items++;
    batch->bytes += put->key.len + put->value.len;
}

static int batch_send(struct import *import) {
    Raftkv__V1__TransactionOperation operations[OPERATIONS_OF_TRANSACTION_MAX];
    Raftkv__V1__TransactionOperation *list[OPERATIONS_OF_TRANSACTION_MAX];
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    struct batch *batch = &import->batch;
    int status;

    for (size_t i = 0; i < batch->count; i++) {
        raftkv__v1__transaction_operation__init(&operations[i]);
        operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        operations[i].put = &batch->puts[i];
        list[i] = &operations[i];
    }
    transaction.operations = list;
    transaction.n_operations = batch->count;
    request.body_case = RAFTKV__V1__REQUEST__BODY_TRANSACTION;
    request.transaction = &transaction;
    import_report_update(import->written, batch->items);
    status = writes_call(&import->writes, &request, &response);
    if (status == 0)
        import->revision = response->transaction->revision;
    else if (status == EXIT_STATUS_LOCAL ||
             (response && response->error && !response->error->outcome_unknown))
        import_report_update(import->written, 0);
    return status;
}

/* -ECANCELED: the request failed, which has been reported. */
static int batch_write(struct import *import) {
    struct batch *batch = &import->batch;

    import->status = batch->count > 0 ? batch_send(import) : 0;
    if (import->status != 0)
        return -ECANCELED;
    import->written += batch->items;
    import_report_update(import->written, 0);
    batch_clear(batch);
    show_progress(import);
    return 0;
}

/* ---- input ---- */

static int take_item(void *data, struct export_item *item, struct failure *failure) {
    struct import *import = data;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    int r;

    (void)failure;
    if (import->only_checks) {
        import->total++;
        show_progress(import);
        return 0;
    }
    if (item->leased) {
        import->leased++;
        import->batch.items++;
        return 0;
    }
    put.key = item->key;
    put.value = item->value;
    r = batch_can_take(&import->batch, &put) ? 0 : batch_write(import);
    if (r != 0)
        return r;
    batch_add(&import->batch, &put);
    item->key.data = item->value.data = NULL;
    return 0;
}

static int read_export(struct import *import, struct failure *failure) {
    show_progress(import);
    return export_read(&import->source, import->skip, take_item, import, failure);
}

/* Input that can be read twice is validated completely before anything is written. */
static int import_export(struct import *import, off_t start, struct failure *failure) {
    int fd = import->source.fd, r;

    if (import->only_checks) {
        r = read_export(import, failure);
        if (r != 0)
            return r;
        if (lseek(fd, start, SEEK_SET) < 0)
            return -errno;
        import->only_checks = false;
        source_deinit(&import->source);
        source_init(&import->source, fd, NULL); /* the warnings have been printed */
    }
    return read_export(import, failure);
}

static void show_backup_progress(void *data, const char *phase, uint64_t done, uint64_t total) {
    (void)data;
    progress_count(phase, done, total, "bytes");
}

static int take_record(struct import *import, const struct snapshot_record *record,
                       struct failure *failure) {
    const struct state_record *stored = &record->record;
    struct export_item item = {
        .key = {record->key_size, xmemdup(record->key, record->key_size)},
        .value = {stored->value_size, xmemdup(stored->value, stored->value_size)},
        .leased = stored->lease != 0,
    };
    int r = take_item(import, &item, failure);

    free(item.key.data);
    free(item.value.data);
    return r;
}

static int import_keys(struct import *import, struct backup_keys *keys, struct failure *failure) {
    FILE *errors = import->invocation->errors;
    const struct snapshot_record *record;
    uint64_t visible = 0;
    int r;

    import->only_checks = false;
    /* How many keys the tombstones hide is known only at the end. */
    if (keys->tombstones_count == 0 && keys->stored > import->skip)
        import->total = keys->stored - import->skip;
    while ((r = backup_keys_next(keys, &record, failure)) == 0) {
        r = ++visible > import->skip ? take_record(import, record, failure) : 0;
        if (r != 0)
            return r;
    }
    if (r != ERROR_NOT_FOUND)
        return r;
    if (visible == 0 && keys->context->prefix.size > 0)
        report_warning(errors, "The backup has no keys with this prefix.");
    else if (visible < import->skip)
        report_warning(errors, "--skip exceeds the number of keys in the input.");
    return 0;
}

static int import_backup(struct import *import, const char *prefix, struct failure *failure) {
    const struct backup_source_options options = {
        .context.prefix = {(const uint8_t *)prefix, strlen(prefix)},
        .context.keys_only = true,
        .context.warn = report_warning,
        .context.progress = show_backup_progress,
        .context.data = import->invocation->errors,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    int r = backup_source_open_fd(&source, import->source.fd, buffer_bytes(&import->source.buffer),
                                  &options, failure);

    if (r == 0)
        r = backup_keys_verify(&source.keys, failure);
    return r != 0 ? r : import_keys(import, &source.keys, failure);
}

static int report(struct import *import, const char *path, int r, const struct failure *failure) {
    FILE *errors = import->invocation->errors;
    int status = import->status;

    if (status == 0 && r > 0)
        status = report_failure(errors, failure);
    else if (status == 0) {
        fprintf(errors, "raftkvctl: %s: %s\n", path,
                failure->code ? failure->message : strerror(-r));
        status = EXIT_STATUS_LOCAL;
    }
    fputs(import_report_text(), errors);
    return status;
}

static int import_from(struct import *import, const char *path, int fd) {
    const char *prefix = import->invocation->arguments->prefix;
    off_t start = lseek(fd, 0, SEEK_CUR);
    struct failure failure = {0};
    struct stat found;
    int r;

    if (fstat(fd, &found) == 0 && S_ISREG(found.st_mode)) {
        import->only_checks = true;
        import->size = (uint64_t)found.st_size;
    }
    source_init(&import->source, fd, import->invocation->errors);
    show_progress(import);
    if (source_peek(&import->source) >= 0 &&
        backup_source_matches(buffer_bytes(&import->source.buffer)))
        r = import_backup(import, prefix ?: "", &failure);
    else if (import->source.error)
        r = -import->source.error;
    else if (prefix)
        r = failure_set(&failure, ERROR_INVALID_ARGUMENT,
                        "--prefix requires a raftkv backup, and the input is not one.");
    else
        r = import_export(import, start, &failure);
    if (r == 0)
        r = batch_write(import);
    source_deinit(&import->source);
    if (r != 0)
        return report(import, path, r, &failure);
    output_import(&import->invocation->output, import->written - import->skip - import->leased,
                  import->leased, import->revision);
    return 0;
}

int run_import(struct invocation *invocation, const struct arguments *arguments) {
    const char *path = arguments->positional[0];
    bool is_standard = strcmp(path, "-") == 0;
    int fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC), status;
    struct import *import;

    if (fd < 0) {
        fprintf(invocation->errors, "raftkvctl: %s: %s\n", path, strerror(errno));
        return EXIT_STATUS_LOCAL;
    }
    import = xcalloc(1, sizeof *import);
    import->invocation = invocation;
    import->is_typed = isatty(fd) == 1;
    /* A repeated batch writes the same values, which is harmless. */
    import->writes = (struct writes){.invocation = invocation, .repeatable = true};
    import->skip = import->written = arguments->skip;
    import_report_update(import->written, 0);
    import_report_on_signals();
    status = import_from(import, is_standard ? "standard input" : path, fd);
    writes_end(&import->writes);
    batch_clear(&import->batch);
    free(import);
    if (!is_standard)
        close(fd);
    return status;
}
