/*
 * What pull and rollout read: other machines' reports, the names of keys, the unit's settings, and
 * the work directory. A report is safe for a terminal, and no key leads out of the directory.
 *
 * Input: 1 byte (enum pull_input), the content.
 */
#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "fuzz.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/pull/held_version.h"
#include "raftkvctl/pull/key_files.h"
#include "raftkvctl/pull/manifest.h"
#include "raftkvctl/pull/permission_table.h"
#include "raftkvctl/pull/unit_settings.h"
#include "raftkvctl/rollout/record.h"
#include "seeds.h"

static bool is_printable(const char *text) {
    return text_is_printable((const uint8_t *)text, strlen(text), false);
}

static void take_report(struct input input) {
    const struct rollout_version version = {.key_count = 1, .secret = "unknown to the input"};
    struct rollout_report report, again;
    _cleanup_free_ char *text = NULL;

    if (!report_decode((struct raftkv_bytes){input.data, input.size}, &report))
        return;
    check(report.state < MACHINE_STOPPED && is_printable(report.host) &&
          is_printable(report.directory) && is_printable(report.reason) &&
          is_printable(report.held.text));
    check(!version_decrypt(&version, report.output));
    text = report_encode(&report);
    fuzz_trace("%s", text);
    check(report_decode((struct raftkv_bytes){text, strlen(text)}, &again));
    check(report_is_same_machine(&report, &again) && again.state == report.state &&
          again.seen == report.seen && version_equal(again.wanted, report.wanted));
}

static void take_push_record(struct input input) {
    struct push_record record;

    if (push_record_decode((struct raftkv_bytes){input.data, input.size}, &record))
        check(record.revision > 0 && is_printable(record.user) && is_printable(record.host));
}

/* The linker replaces a mirror's functions with these wrappers, which imitate a mirror with one
 * key. */
static struct raftkv_item only_item = {.value = {"v", 1}};
typeof(raftkv_mirror_get) __wrap_raftkv_mirror_get, __wrap_raftkv_mirror_next;

const struct raftkv_item *__wrap_raftkv_mirror_get(const struct raftkv_mirror *mirror,
                                                   struct raftkv_bytes key) {
    (void)mirror, (void)key;
    return NULL;
}

const struct raftkv_item *__wrap_raftkv_mirror_next(const struct raftkv_mirror *mirror,
                                                    struct raftkv_bytes key) {
    (void)mirror;
    return key.data ? NULL : &only_item;
}

static void take_key(struct input input) {
    const struct key_files keys = {.prefix = "p/", .work_path = fuzz_directory()};
    _cleanup_free_ char *key = take_text(&(struct input){input.data, input.size}, input.size),
                        *path = xasprintf("%s/", key);
    struct failure failure = {0};

    only_item.key = (struct raftkv_bytes){input.data, input.size};
    if (key_files_check(keys, &failure) != 0)
        check(failure.message[0] && is_printable(failure.message));
    else
        check(strlen(path) == input.size + 1 && strncmp(path, "p/", 2) == 0 &&
              !strstr(path, "/../") && !strstr(path, "/./") && !strstr(path, "//"));
}

/* Applies the input as the unit's settings. A refusal must name a line of the file. */
static void take_unit_settings(struct input input) {
    const char *directory = fuzz_directory();
    _cleanup_free_ char *path = xasprintf("%s/settings", directory), *messages = NULL;
    struct arguments arguments = {.settings = path};
    struct invocation invocation = {.arguments = &arguments};
    int status;

    setenv("PREFIX", "p/", true);
    setenv("DIRECTORY", directory, true);
    unsetenv("JOURNAL_STREAM");
    fuzz_write_file(directory, "settings", input.data, input.size);
    fuzz_capture_stderr();
    status = pull_settings_apply(&invocation, &arguments);
    messages = fuzz_restore_stderr();
    check(status == 0 || strstr(messages, "/settings:"));
    free(invocation.failure.message);
}

static void take_permissions(struct input input) {
    _cleanup_(permission_table_deinit) struct permission_table table = {0}, again = {0};
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;

    if (permission_table_decode(&table, (struct bytes){input.data, input.size}) < 0)
        return;
    fuzz_trace("permissions of %zu paths", table.count);
    permission_table_encode(&table, &encoded);
    check(permission_table_decode(&again, buffer_bytes(&encoded)) == 0);
    for (size_t i = 0; i < table.count; i++)
        check(permission_table_find(&again, table.rows[i].path)->permissions.mode ==
              table.rows[i].permissions.mode);
}

/* Reads the input both as a pull's manifest and as its record of the held version. */
static void take_work_file(struct input input) {
    _cleanup_(pull_manifest_deinit) struct pull_manifest manifest = {0};
    const char *directory = fuzz_directory();
    _cleanup_close_ int work = open(directory, O_RDONLY | O_CLOEXEC);
    struct version_id id;
    int r;

    fuzz_write_file(directory, "version", input.data, input.size);
    r = pull_manifest_load(&manifest, work, "version");
    fuzz_trace("a manifest: %d", r);
    check(r == 0 || r == -EBADMSG);
    check(manifest.paths.size == 0 || manifest.paths.data[manifest.paths.size - 1] == '\0');
    id = held_version_load(&(struct pull_target){.work = work, .revision = 1});
    check(memchr(id.text, '\0', sizeof id.text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static void (*const takers[PULL_INPUTS])(struct input input) = {
        [INPUT_REPORT] = take_report,
        [INPUT_PUSH_RECORD] = take_push_record,
        [INPUT_KEY] = take_key,
        [INPUT_UNIT_SETTINGS] = take_unit_settings,
        [INPUT_PERMISSIONS] = take_permissions,
        [INPUT_WORK_FILE] = take_work_file,
    };
    struct input input = {data, size};
    enum pull_input kind = take_byte(&input) % PULL_INPUTS;

    takers[kind](input);
    return 0;
}
