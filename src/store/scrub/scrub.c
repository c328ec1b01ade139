#include "store/scrub/scrub.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/journal.h"
#include "base/starts_with.h"
#include "store/fs/files.h"
#include "store/fs/guard.h"
#include "store/fs/sync.h"
#include "store/scrub/scrub_record.h"

#define SUSPECT_NAME "scrub.suspect"

enum {
    READ_COST_MIN = 16, /* a read costs at least 1/16 of the budget, to account for the seek */
    UNSAVED_BUDGETS_MAX = 64,
};

struct scrub {
    const struct directory *directory;
    struct inventory inventory;
    uint64_t stamp; /* the inventory's stamp at the last check */
    struct scrub_record record;
    bool unsaved;
    uint64_t last[ITEM_KINDS]; /* for each kind, the number of the last item of this pass */

    char retried[ITEM_NAME_SIZE]; /* the finding that is being read again */
    struct item_check retried_check;

    uint64_t bytes, saved_bytes, passes, looks;
};

/* ---- findings ---- */

static char *describe(const char *name, int error) {
    if (error == -ENOENT || error == -ENOTDIR)
        return xasprintf("%s is missing", name);
    if (error == -EBADMSG)
        return xasprintf("%s is damaged", name);
    return xasprintf("%s cannot be read (%s)", name, strerror(-error));
}

static bool has_suffix(const char *name, const char *suffix) {
    return strcmp(strrchr(name, '.') ?: "", suffix) == 0;
}

static const char *advice_for(const char *name) {
    if (has_suffix(name, ".history"))
        return "No current key is affected. Run raftkvctl compact with the current revision, or "
               "wait until this history expires. Check the disk.";
    return "If other voters have the data, replace this member unless it repairs itself. If it is "
           "the only voter, take a backup before you stop it: it may not start again. If the "
           "backup fails, stop it and run `" SALVAGE_COMMAND "`.";
}

static void log_finding(const struct scrub *scrub, const struct finding *finding) {
    _cleanup_free_ char *path = xasprintf("%s/%s", scrub->directory->path, finding->name);
    _cleanup_free_ char *description = describe(path, finding->error);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_FILE_DAMAGED);

    journal_field(&event, "RAFTKV_PATH=%s", path);
    journal_field(&event, "RAFTKV_ALARM=file-damaged");
    journal_with(LOG_ERR, event.fields, "%s. %s", description, advice_for(finding->name));
}

static struct finding *note(struct scrub *scrub, const char *name, int error) {
    struct finding *finding = scrub_record_find(&scrub->record, name);

    if (!finding)
        finding = scrub_record_add(&scrub->record, name);
    finding->doubtful = finding->retries = finding->is_invalid = false;
    if (finding->error != error) {
        finding->error = error;
        scrub->unsaved = true;
        log_finding(scrub, finding);
    }
    return finding;
}

static void forget(struct scrub *scrub, struct finding *finding) {
    scrub_record_remove(&scrub->record, finding);
    scrub->unsaved = true;
}

static void reload(struct scrub *scrub) {
    inventory_load(&scrub->inventory);
    for (size_t i = scrub->record.finding_count; scrub->inventory.complete && i-- > 0;)
        if (!inventory_find(&scrub->inventory, scrub->record.findings[i].name))
            forget(scrub, &scrub->record.findings[i]);
}

static void note_suspect(struct scrub *scrub, enum item_kind kind, uint64_t number, int error) {
    const struct item *item = inventory_seek(&scrub->inventory, kind, number);

    if (!item || item->kind != kind || item->number != number ||
        scrub_record_find(&scrub->record, item->name))
        return;
    error = inventory_check_presence(&scrub->inventory, item) ?: error;
    note(scrub, item->name, error)->is_invalid = kind == ITEM_SORTED && error == -EBADMSG;
}

/* ---- files that have gone ---- */

/* Collects the names of the files that fail inventory_check_presence(). */
static void find_absent(struct scrub *scrub, struct buffer *names) {
    for (size_t i = 0; i < scrub->inventory.count; i++) {
        const struct item *item = &scrub->inventory.items[i];
        struct finding *finding = scrub_record_find(&scrub->record, item->name);

        if (inventory_check_presence(&scrub->inventory, item) < 0)
            buffer_append(names, item->name, sizeof item->name);
        else if (finding && (finding->absent || item->kind == ITEM_METADATA))
            finding->doubtful = true;
    }
}

/* Checks that all files are present. The node removes a file only after it has stopped listing the
 * file. So a file counts as missing only if a new inventory still lists it. */
static void look(struct scrub *scrub) {
    _cleanup_(buffer_deinit) struct buffer names = BUFFER_NULL;
    uint64_t stamp = inventory_stamp(&scrub->inventory);

    /* Check here too, because an idle node opens no file and so never calls the guard. */
    guard_check();
    if (stamp != 0 && stamp == scrub->stamp)
        return;
    scrub->stamp = stamp;
    scrub->looks++;
    if (scrub->record.finding_count > 0)
        scrub->unsaved |= store_is_missing(scrub->directory->path, SCRUB_RECORD_NAME);
    reload(scrub);
    find_absent(scrub, &names);
    if (names.size > 0)
        reload(scrub);
    for (size_t at = 0; at < names.size; at += ITEM_NAME_SIZE) {
        const struct item *item = inventory_find(&scrub->inventory, (const char *)names.data + at);
        int r = item ? inventory_check_presence(&scrub->inventory, item) : 0;

        if (!item || store_error_passes(r))
            scrub->stamp = 0;
        else if (r < 0)
            note(scrub, item->name, r)->absent = true;
    }
}

/* ---- reading ---- */

/* Reads the next part of a file. A failure counts as damage only if it recurs after the inventory
 * has been reloaded. Returns the bytes read, or the negative errno of the failure. After a failure,
 * *check is marked as finished unless the failure may be transient. */
static ssize_t read_part(struct scrub *scrub, const char *name, struct item_check *check,
                         const struct scrub_options *options) {
    const struct item_check start = *check;
    ssize_t n = 0;

    for (int attempt = 0; attempt < 2; attempt++) {
        const struct item *item = inventory_find(&scrub->inventory, name);

        if (!item) {
            check->finished = true;
            return -ESTALE;
        }
        n = inventory_check_content(&scrub->inventory, item, check, options->log_end,
                                    options->budget);
        if (n >= 0) {
            scrub->bytes += (uint64_t)n;
            return n;
        }
        *check = start;
        reload(scrub);
    }
    check->finished = !store_error_passes((int)n);
    if (check->finished && inventory_find(&scrub->inventory, name))
        note(scrub, name, (int)n);
    return n;
}

static const struct finding *first_doubtful(const struct scrub *scrub) {
    for (size_t i = 0; i < scrub->record.finding_count; i++) {
        const struct finding *finding = &scrub->record.findings[i];

        if ((finding->doubtful || finding->retries) &&
            inventory_find(&scrub->inventory, finding->name))
            return finding;
    }
    return NULL;
}

/* A new round of retries starts only when the previous one has ended. Otherwise the last files
 * would never be retried. */
static void begin_retries(struct scrub *scrub) {
    if (first_doubtful(scrub))
        return;
    reload(scrub);
    for (size_t i = 0; i < scrub->record.finding_count; i++)
        scrub->record.findings[i].retries = !scrub->record.findings[i].is_invalid;
}

static ssize_t read_again(struct scrub *scrub, const struct finding *doubtful,
                          const struct scrub_options *options) {
    struct finding *finding;
    ssize_t n;

    if (strcmp(scrub->retried, doubtful->name) != 0 || scrub->retried_check.finished) {
        memcpy(scrub->retried, doubtful->name, sizeof scrub->retried);
        scrub->retried_check = (struct item_check){0};
    }
    n = read_part(scrub, scrub->retried, &scrub->retried_check, options);
    finding = scrub_record_find(&scrub->record, scrub->retried);
    if (finding && scrub->retried_check.finished) {
        finding->absent = false;
        if (n >= 0)
            forget(scrub, finding);
    }
    return n;
}

/* ---- passes ---- */

static void move_to(struct scrub_record *record, enum item_kind kind, uint64_t number) {
    if (record->kind != kind || record->number != number)
        record->check = (struct item_check){0};
    record->kind = kind;
    record->number = number;
}

/* Files may be written faster than they are read, so a pass covers only the files that exist at its
 * start. */
static void limit_pass(struct scrub *scrub) {
    for (size_t i = 0; i < scrub->inventory.count; i++)
        scrub->last[scrub->inventory.items[i].kind] = scrub->inventory.items[i].number;
}

static void begin_pass_if_due(struct scrub *scrub, uint64_t interval) {
    struct scrub_record *record = &scrub->record;

    /* Start a pass only if one is due. If the clock was set back, the difference wraps around, and
     * a pass starts at once. */
    if (interval == 0 || record->kind != ITEM_KINDS ||
        (record->finished_at != 0 && clock_ms(CLOCK_REALTIME) - record->finished_at < interval))
        return;
    reload(scrub);
    limit_pass(scrub);
    move_to(record, ITEM_METADATA, 0);
}

static const struct item *next_item(const struct scrub *scrub) {
    const struct item *item =
        inventory_seek(&scrub->inventory, scrub->record.kind, scrub->record.number);

    while (item && item->number > scrub->last[item->kind])
        item = inventory_seek(&scrub->inventory, item->kind + 1, 0);
    return item;
}

static ssize_t continue_pass(struct scrub *scrub, const struct scrub_options *options) {
    struct scrub_record *record = &scrub->record;
    const struct item *item = next_item(scrub);
    char name[ITEM_NAME_SIZE];
    struct finding *finding;
    ssize_t n;

    if (!item) {
        move_to(record, ITEM_KINDS, 0);
        record->finished_at = clock_ms(CLOCK_REALTIME);
        scrub->passes++;
        scrub->unsaved = true;
        return 0;
    }
    move_to(record, item->kind, item->number);
    memcpy(name, item->name, sizeof name);
    n = read_part(scrub, name, &record->check, options);
    if (!record->check.finished)
        return n;
    move_to(record, record->kind, record->number + 1);
    finding = scrub_record_find(record, name);
    /* If the file has a finding although this pass found no damage, read it again: it may have
     * failed in a part that this pass had already read. */
    if (finding && n >= 0)
        finding->doubtful = true;
    return n;
}

/* ---- steps ---- */

/* Progress is saved soon after a start, and less often the longer the node runs. */
static void save(struct scrub *scrub, size_t budget) {
    uint64_t unsaved_bytes = scrub->bytes - scrub->saved_bytes;

    if (scrub->record.kind != ITEM_KINDS &&
        unsaved_bytes > MIN(scrub->saved_bytes, UNSAVED_BUDGETS_MAX * budget))
        scrub->unsaved = true;
    if (!scrub->unsaved || scrub_record_write(scrub->directory->path, &scrub->record) < 0)
        return;
    scrub->unsaved = false;
    scrub->saved_bytes = scrub->bytes;
    (void)store_remove_file(scrub->directory->path, SUSPECT_NAME);
}

void scrub_step(struct scrub *scrub, const struct scrub_options *options) {
    if (options->suspect != 0 || options->log_suspect != 0) {
        reload(scrub);
        note_suspect(scrub, ITEM_SORTED, options->suspect, options->suspect_error ?: -EBADMSG);
        note_suspect(scrub, ITEM_LOG, options->log_suspect, -EBADMSG);
    }
    if (options->looks)
        look(scrub);
    if (options->retries)
        begin_retries(scrub);
    if (options->interval == 0)
        move_to(&scrub->record, ITEM_KINDS, 0);
    begin_pass_if_due(scrub, options->interval);
    for (size_t spent = 0; spent < options->budget;) {
        const struct finding *doubtful = first_doubtful(scrub);
        ssize_t n;

        if (!doubtful && scrub->record.kind == ITEM_KINDS)
            break;
        n = doubtful ? read_again(scrub, doubtful, options) : continue_pass(scrub, options);
        spent += n < 0 ? options->budget : MAX((size_t)n, options->budget / READ_COST_MIN + 1);
    }
    save(scrub, options->budget);
}

static bool is_in_state(const struct finding *finding) {
    return starts_with(finding->name, "state/");
}

static enum damage damage_of(const struct finding *finding) {
    if (finding->doubtful || strcmp(finding->name, "lock") == 0)
        return DAMAGE_NONE;
    return store_damage_of(finding->error, is_in_state(finding) ? DAMAGE_STATE : DAMAGE_MEMBER);
}

struct scrub_status scrub_get_status(const struct scrub *scrub) {
    const struct scrub_record *record = &scrub->record;
    struct scrub_status status = {
        .files = scrub->inventory.count,
        .damaged_files = record->finding_count,
        .has_more = record->kind != ITEM_KINDS || first_doubtful(scrub),
        .bytes = scrub->bytes,
        .passes = scrub->passes,
        .looks = scrub->looks,
        .finished_at = record->finished_at / 1000,
    };

    for (size_t i = 0; i < record->finding_count; i++) {
        status.lost = MAX(status.lost, damage_of(&record->findings[i]));
        status.damaged_in_state += is_in_state(&record->findings[i]);
        status.affects_keys |= has_suffix(record->findings[i].name, ".keys") ||
                               has_suffix(record->findings[i].name, ".values");
    }
    if (record->finding_count > 0) {
        _cleanup_free_ char *first = describe(record->findings->name, record->findings->error);

        snprintf(status.damage, sizeof status.damage, "%s", first);
    }
    return status;
}

void scrub_leave_suspect(const struct directory *directory, uint64_t number) {
    _cleanup_free_ char *text = xasprintf("number=%" PRIu64 "\n", number);

    (void)store_replace_file(directory->path, SUSPECT_NAME, text);
}

uint64_t scrub_read_suspect(const struct directory *directory) {
    _cleanup_free_ char *text = NULL;
    uint64_t number = 0;

    if (store_read_file(directory->path, SUSPECT_NAME, &text) == 0)
        (void)store_text_get_number(text, "number", &number);
    return number;
}

struct scrub *scrub_open(const struct directory *directory) {
    struct scrub *scrub = xcalloc(1, sizeof *scrub);
    uint64_t suspect = scrub_read_suspect(directory);

    scrub->directory = scrub->inventory.directory = directory;
    scrub->record = scrub_record_read(directory->path);
    reload(scrub);
    limit_pass(scrub);
    for (size_t i = 0; i < scrub->record.finding_count; i++)
        log_finding(scrub, &scrub->record.findings[i]);
    if (suspect != 0) {
        note_suspect(scrub, ITEM_SORTED, suspect, -EBADMSG);
        scrub->unsaved = true;
    }
    for (size_t i = 0; i < scrub->record.finding_count; i++)
        scrub->record.findings[i].doubtful = true;
    return scrub;
}

struct scrub *scrub_close(struct scrub *scrub) {
    if (!scrub)
        return NULL;
    inventory_deinit(&scrub->inventory);
    scrub_record_deinit(&scrub->record);
    free(scrub);
    return NULL;
}
