/* Reads and writes the files `repair` and `repair.wanted`. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/released_phrases.h"
#include "base/store_text.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "store/repair/repair.h"

/* Both files have the keys `final` and `time`, but their meaning differs between the files. */
static bool parse(const char *text, struct repair_request *request, bool *flag, uint64_t *time) {
    uint64_t damage, count, final, empty;

    if (store_text_get_number(text, "damage", &damage) < 0 || damage > DAMAGE_MEMBER ||
        store_text_get_number(text, "cluster", &request->cluster_id) < 0 ||
        store_text_get_number(text, "member", &request->member_id) < 0 ||
        store_text_get_number(text, "count", &count) < 0 ||
        store_text_get_number(text, "final", &final) < 0 ||
        store_text_get_number(text, "time", time) < 0 ||
        store_text_get(text, "cause", request->cause, sizeof request->cause) < 0)
        return false;
    if (store_text_get_number(text, "empty", &empty) < 0) /* written before release 0.7.0 */
        empty = strcmp(request->cause, CAUSE_EMPTY_DIRECTORY) == 0;
    request->is_empty = empty != 0;
    request->damage = (enum damage)damage;
    request->count = (uint32_t)count;
    *flag = final != 0;
    return true;
}

static char *format(const struct repair_request *request, bool flag, uint64_t time) {
    check(request->damage != DAMAGE_NONE);
    return xasprintf("damage=%d\ncluster=%" PRIu64 "\nmember=%" PRIu64 "\ncount=%" PRIu32
                     "\nfinal=%d\ntime=%" PRIu64 "\ncause=%s\nempty=%d\n",
                     (int)request->damage, request->cluster_id, request->member_id, request->count,
                     flag, time, request->cause, request->is_empty);
}

/* Release 0.4.0 neither writes nor reads these keys. */
static bool has_flag(const char *text, const char *key) {
    uint64_t value;

    return store_text_get_number(text, key, &value) == 0 && value != 0;
}

struct wanted_repair wanted_repair_read(const char *directory) {
    _cleanup_free_ char *text = NULL;
    struct wanted_repair wanted = {0};

    if (store_read_file(directory, REPAIR_WANTED_FILE, &text) < 0 ||
        !parse(text, &wanted.request, &wanted.unusable, &wanted.granted_at))
        return (struct wanted_repair){0};
    wanted.has_failed = has_flag(text, "failed");
    wanted.log_only = has_flag(text, "log-only");
    (void)store_text_get_number(text, "diverged", &wanted.diverged_at);
    return wanted;
}

int wanted_repair_write(const char *directory, const struct wanted_repair *wanted) {
    _cleanup_free_ char *common = format(&wanted->request, wanted->unusable, wanted->granted_at);
    _cleanup_free_ char *text =
        xasprintf("%sfailed=%d\nlog-only=%d\ndiverged=%" PRIu64 "\n", common, wanted->has_failed,
                  wanted->log_only, wanted->diverged_at);

    return store_replace_file(directory, REPAIR_WANTED_FILE, text);
}

int wanted_repair_remove(const char *directory) {
    if (store_is_missing(directory, REPAIR_WANTED_FILE))
        return 0;
    return store_remove_file(directory, REPAIR_WANTED_FILE) ?: store_sync_directory(directory);
}

struct last_repair last_repair_read(const char *directory) {
    _cleanup_free_ char *text = NULL;
    struct last_repair last = {0};

    if (store_read_file(directory, REPAIR_LAST_FILE, &text) < 0 ||
        !parse(text, &last.request, &last.finished, &last.time))
        return (struct last_repair){0};
    return last;
}

int last_repair_write(const char *directory, const struct last_repair *last) {
    _cleanup_free_ char *text = format(&last->request, last->finished, last->time);

    return store_replace_file(directory, REPAIR_LAST_FILE, text);
}
