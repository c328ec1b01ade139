/*
 * The files that users give to raftkvctl, and the settings that a cluster gives to a new node. A
 * refusal has a reason, and what is accepted keeps to the limits.
 *
 * Input: 1 byte (enum client_input), the content.
 */
#include <fcntl.h>
#include <syslog.h>

#include "base/cleanup.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "config/client_options.h"
#include "config/options.h"
#include "config/shared_options.h"
#include "messages.h"
#include "raftkvctl/input/export.h"
#include "raftkvctl/input/password.h"
#include "raftkvctl/input/transaction_input.h"
#include "seeds.h"

static void check_result(int r, const struct failure *failure) {
    fuzz_trace("%d %s", r, failure->message);
    check(r == 0 || (r == (int)failure->code && failure->message[0]));
}

static void take_transaction(const char *path) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_(source_deinit) struct source source = {0};
    Raftkv__V1__TransactionRequest *transaction = NULL;
    struct failure failure = {0};

    source_init(&source, fd, NULL);
    check_result(transaction_read(&source, &transaction, &failure), &failure);
    if (!transaction)
        return;
    check(source_peek(&source) == SOURCE_END);
    fuzz_check_message(&transaction->base);
    raftkv__v1__transaction_request__free_unpacked(transaction, NULL);
}

static int count_item(void *data, const struct export_item *item, struct failure *failure) {
    (void)failure;
    check(item->key.len > 0 && item->key.len <= KEY_SIZE_MAX && item->value.len <= VALUE_SIZE_MAX);
    ++*(uint64_t *)data;
    return 0;
}

/* Counts the items of an export after the first `skip`. Returns 0 if the export is refused. */
static uint64_t count_items(const char *path, uint64_t skip) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_(source_deinit) struct source source = {0};
    struct failure failure = {0};
    uint64_t count = 0;
    int r;

    source_init(&source, fd, NULL);
    r = export_read(&source, skip, count_item, &count, &failure);
    check_result(r, &failure);
    return r == 0 ? count : 0;
}

/* An import that is resumed gets exactly the remaining items. */
static void take_export(const char *path) {
    uint64_t count = count_items(path, 0);

    check(count == 0 || count_items(path, 1) == count - 1);
}

/* If a password file is accepted for setting a password, a login reads the same password from
 * it. */
static void take_password(const char *path) {
    struct failure failure = {0};
    char *set = password_read_new(path, "user", "--password-file", &failure);
    char *given = password_read_again(path);

    check(set || failure.message[0]);
    check(!set || (strlen(set) <= PASSWORD_MAX && given && strcmp(utf8_skip_bom(given), set) == 0));
    password_free(set);
    password_free(given);
}

static void count_error(void *data, int priority, const char *file, unsigned line,
                        const char *message) {
    (void)line;
    check(file && message[0]);
    *(size_t *)data += priority == LOG_ERR;
}

static void take_configuration(const char *path) {
    _cleanup_(client_options_deinit) struct client_options options = {0};
    size_t errors = 0;
    int r = client_options_load(&options, (char *[]){NULL}, path, count_error, &errors);

    check(r == (errors > 0 ? ERROR_INVALID_ARGUMENT : 0));
}

/* The node must be able to start with the lines that it inherits. */
static void take_shared_settings(const char *directory, const char *path, struct input input) {
    _cleanup_(inherited_options_deinit) struct inherited_options inherited = {0};
    _cleanup_free_ char *settings = take_text(&input, input.size);
    struct options options;

    fuzz_write_file(directory, "input", "", 0);
    shared_options_inherit("node", path, &(struct inheritance){.settings = settings}, &inherited);
    if (!inherited.lines)
        return;
    fuzz_trace("%s", inherited.lines);
    fuzz_write_file(directory, "input", inherited.lines, strlen(inherited.lines));
    check(options_load(&options, "node", path, config_ignore_report, NULL) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static void (*const takers[CLIENT_INPUTS])(const char *path) = {
        [INPUT_TRANSACTION] = take_transaction,
        [INPUT_EXPORT] = take_export,
        [INPUT_PASSWORD] = take_password,
        [INPUT_CONFIGURATION] = take_configuration,
    };
    struct input input = {data, size};
    enum client_input kind = take_byte(&input) % CLIENT_INPUTS;
    const char *directory = fuzz_directory();
    _cleanup_free_ char *path = xasprintf("%s/input", directory);

    if (kind == INPUT_SHARED_SETTINGS) {
        take_shared_settings(directory, path, input);
        return 0;
    }
    fuzz_write_file(directory, "input", input.data, input.size);
    takers[kind](path);
    return 0;
}
