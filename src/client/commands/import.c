/*
 * import: writes what list --output=json has printed, in transactions of many puts. Keys that have
 * a lease are left out: the lease ends with its owner, and without it they would stay for good,
 * such as those of locks.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "client/input/json_read.h"
#include "client/commands/writes.h"

/* A batch is sent when it has so many bytes of keys and values, or as many puts as a transaction
 * may. */
enum { BATCH_BYTES = 1024 * 1024 };

struct batch {
    Raftkv__V1__PutRequest puts[OPERATIONS_OF_TRANSACTION_MAX];
    size_t count, bytes;
    size_t items; /* of the list that it stands for, with those that are left out */
};

struct import {
    struct session *session;
    struct writes writes;
    struct source source;
    uint64_t size;     /* of the file; 0: not known */
    bool only_checks;  /* nothing is written yet */
    uint64_t skip;     /* keys to leave out, from the beginning */
    uint64_t read;     /* keys */
    uint64_t written;  /* keys, those that were left out included */
    uint64_t leased;   /* keys that were left out because they have a lease */
    uint64_t revision; /* of the last transaction */
    int status;        /* not 0: a request has failed, which is reported */
    struct batch batch;
};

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

/* A transaction writes no key twice; lists that follow one another may have the same. */
static bool batch_has_room(const struct batch *batch, const Raftkv__V1__PutRequest *put) {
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
    status = writes_call(&import->writes, &request, &response);
    if (status == 0)
        import->revision = response->transaction->revision;
    return status;
}

static int batch_write(struct import *import) {
    struct batch *batch = &import->batch;
    int status = batch->count > 0 ? batch_send(import) : 0;

    if (status != 0)
        return status;
    import->written += batch->items;
    batch_clear(batch);
    if (import->size > 0)
        progress_line_show_bytes(&import->session->progress, "being written", import->source.offset,
                                 import->size);
    return 0;
}

/* ---- items ---- */

static int take_bytes(struct place place, const char *name, struct json_object *value,
                      size_t size_max, ProtobufCBinaryData *bytes, struct failure *failure) {
    if (bytes->data)
        return fail_at(failure, place, "%s stands there twice.", name);
    bytes->data = json_bytes(name, value, &bytes->len);
    if (!bytes->data)
        return fail_at(failure, place, "%s is no string%s.", name,
                       name[json_name_length(name)] ? " of base64" : " without \\u0000");
    if (bytes->len > size_max)
        return fail_at(failure, place, "%s has %zu bytes; it has at most %zu.", name, bytes->len,
                       size_max);
    return 0;
}

static int take_lease(struct place place, struct json_object *value, uint64_t *ret,
                      struct failure *failure) {
    if (!json_object_is_type(value, json_type_int) || json_object_get_int64(value) < 1)
        return fail_at(failure, place, "lease is no whole number from 1.");
    *ret = json_object_get_uint64(value);
    return 0;
}

/* What it has taken is in `put` even when it fails. */
static int take_put(struct place place, struct json_object *item, Raftkv__V1__PutRequest *put,
                    struct failure *failure) {
    int r = 0;

    if (!json_object_is_type(item, json_type_object))
        return fail_at(failure, place, "An item is an object with key and value.");
    json_object_object_foreach(item, name, value) {
        size_t length = json_name_length(name);

        if (length == 3 && strncmp(name, "key", 3) == 0)
            r = take_bytes(place, name, value, KEY_SIZE_MAX, &put->key, failure);
        else if (length == 5 && strncmp(name, "value", 5) == 0)
            r = take_bytes(place, name, value, VALUE_SIZE_MAX, &put->value, failure);
        else if (strcmp(name, "lease") == 0)
            r = take_lease(place, value, &put->lease, failure);
        if (r != 0)
            return r;
    }
    if (put->key.len == 0)
        return fail_at(failure, place, "This item has no key.");
    if (!put->value.data)
        return fail_at(failure, place,
                       "This item has no value; list prints it without --keys-only.");
    return 0;
}

/* For json_read(). -ECANCELED: a request has failed. */
static int take_member(void *data, struct place place, const char *member, bool is_element,
                       struct json_object *value, struct failure *failure) {
    struct import *import = data;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    int r;

    if (strcmp(member, "items") != 0)
        return 0;
    if (!is_element)
        return fail_at(failure, place, "items is no array.");
    if (++import->read <= import->skip)
        return 0;
    r = take_put(place, value, &put, failure);
    if (r == 0 && put.lease > 0) {
        import->leased += !import->only_checks;
        import->batch.items += !import->only_checks;
        put_deinit(&put);
        return 0;
    }
    if (r == 0 && !import->only_checks && !batch_has_room(&import->batch, &put)) {
        import->status = batch_write(import);
        r = import->status != 0 ? -ECANCELED : 0;
    }
    if (r == 0 && !import->only_checks)
        batch_add(&import->batch, &put);
    else
        put_deinit(&put);
    return r;
}

/* ---- files ---- */

/* One list after the other. */
static int read_all(struct import *import, int fd, struct failure *failure) {
    int r;

    source_init(&import->source, fd);
    import->read = 0;
    r = source_begin(&import->source, failure);
    if (r == 0)
        do
            r = json_read(&import->source, "items", take_member, import, failure);
        while (r == 0 && source_skip_blanks(&import->source, true) >= 0);
    if (r == 0 && !import->only_checks)
        import->status = batch_write(import);
    source_deinit(&import->source);
    return r;
}

static int report(struct import *import, const char *path, int r, const struct failure *failure) {
    FILE *errors = import->session->errors;
    int status = import->status;

    progress_line_clear(&import->session->progress);
    if (status == 0 && r > 0)
        status = report_failure(errors, failure);
    else if (status == 0) {
        fprintf(errors, "raftkvctl: %s: %s\n", path, strerror(-r));
        status = EXIT_STATUS_LOCAL;
    }
    if (import->written > import->skip)
        fprintf(errors,
                "raftkvctl: The first %" PRIu64 " keys are written; --skip=%" PRIu64
                " goes on behind them.\n",
                import->written, import->written);
    else
        fputs("raftkvctl: No key was written before.\n", errors);
    return status;
}

static int import_from(struct import *import, const char *path, int fd) {
    struct failure failure = {0};
    struct stat found;
    int r = 0;

    /* What can be read twice is checked to its end before anything is written. */
    if (fstat(fd, &found) == 0 && S_ISREG(found.st_mode)) {
        off_t start = lseek(fd, 0, SEEK_CUR);

        import->only_checks = true;
        import->size = (uint64_t)found.st_size;
        r = read_all(import, fd, &failure);
        import->only_checks = false;
        if (r == 0 && lseek(fd, start, SEEK_SET) < 0)
            r = -errno;
    }
    if (r == 0)
        r = read_all(import, fd, &failure);
    if (r != 0 || import->status != 0)
        return report(import, path, r, &failure);
    progress_line_clear(&import->session->progress);
    output_import(&import->session->output, import->written - import->skip - import->leased,
                  import->leased, import->revision);
    return 0;
}

int run_import(struct session *session, const struct arguments *arguments) {
    const char *path = arguments->positional[0];
    bool is_standard = strcmp(path, "-") == 0;
    int fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC), status;
    struct import *import;

    if (fd < 0) {
        fprintf(session->errors, "raftkvctl: %s: %s\n", path, strerror(errno));
        return EXIT_STATUS_LOCAL;
    }
    import = xcalloc(1, sizeof *import);
    import->session = session;
    /* The same values again. */
    import->writes = (struct writes){.session = session, .repeatable = true};
    import->skip = import->written = arguments->skip;
    status = import_from(import, is_standard ? "standard input" : path, fd);
    writes_end(&import->writes);
    batch_clear(&import->batch);
    free(import);
    if (!is_standard)
        close(fd);
    return status;
}
