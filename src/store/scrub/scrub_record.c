#include "store/scrub/scrub_record.h"

#include <inttypes.h>
#include <stdio.h>

#include "store/fs/sync.h"

enum { STORED_FINDINGS_MAX = 32 }; /* this many findings fit into a small file */

static void read_findings(const char *text, struct scrub_record *record) {
    for (size_t i = 0; i < STORED_FINDINGS_MAX; i++) {
        _cleanup_free_ char *name_key = xasprintf("damaged-%zu", i);
        _cleanup_free_ char *error_key = xasprintf("error-%zu", i);
        char name[ITEM_NAME_SIZE];
        uint64_t error;

        if (store_text_get(text, name_key, name, sizeof name) < 0 ||
            store_text_get_number(text, error_key, &error) < 0)
            return;
        scrub_record_add(record, name)->error = -(int)(error & INT16_MAX);
    }
}

struct scrub_record scrub_record_read(const char *directory) {
    struct scrub_record record = {0};
    _cleanup_free_ char *text = NULL;
    uint64_t kind, log_offset;

    if (store_read_file(directory, SCRUB_RECORD_NAME, &text) < 0 ||
        store_text_get_number(text, "finished", &record.finished_at) < 0 ||
        store_text_get_number(text, "kind", &kind) < 0 || kind > ITEM_KINDS ||
        store_text_get_number(text, "number", &record.number) < 0 ||
        store_text_get_number(text, "offset", &record.check.offset) < 0 ||
        store_text_get_number(text, "log-offset", &log_offset) < 0 ||
        store_text_get_number(text, "log-sequence", &record.check.log.sequence) < 0)
        return (struct scrub_record){.kind = ITEM_KINDS};
    record.kind = (enum item_kind)kind;
    record.check.log.position.offset = (uint32_t)log_offset;
    read_findings(text, &record);
    return record;
}

int scrub_record_write(const char *directory, const struct scrub_record *record) {
    /* If not all findings fit, store the pass as unfinished, so that the next start finds them
     * again. */
    uint64_t finished_at = record->finding_count > STORED_FINDINGS_MAX ? 0 : record->finished_at;
    _cleanup_free_ char *text =
        xasprintf("finished=%" PRIu64 "\nkind=%d\nnumber=%" PRIu64 "\noffset=%" PRIu64
                  "\nlog-offset=%" PRIu32 "\nlog-sequence=%" PRIu64 "\n",
                  finished_at, (int)record->kind, record->number, record->check.offset,
                  record->check.log.position.offset, record->check.log.sequence);

    for (size_t i = 0; i < record->finding_count && i < STORED_FINDINGS_MAX; i++) {
        _cleanup_free_ char *before = text;

        text = xasprintf("%sdamaged-%zu=%s\nerror-%zu=%d\n", before, i, record->findings[i].name, i,
                         -record->findings[i].error);
    }
    return store_replace_file(directory, SCRUB_RECORD_NAME, text);
}

void scrub_record_deinit(struct scrub_record *record) {
    free(TAKE(record->findings));
    record->finding_count = 0;
}

struct finding *scrub_record_find(const struct scrub_record *record, const char *name) {
    for (size_t i = 0; i < record->finding_count; i++)
        if (strcmp(record->findings[i].name, name) == 0)
            return &record->findings[i];
    return NULL;
}

struct finding *scrub_record_add(struct scrub_record *record, const char *name) {
    struct finding *finding;

    record->findings = xrealloc(record->findings, ++record->finding_count * sizeof *finding);
    finding = &record->findings[record->finding_count - 1];
    *finding = (struct finding){0};
    snprintf(finding->name, sizeof finding->name, "%s", name);
    return finding;
}

void scrub_record_remove(struct scrub_record *record, struct finding *finding) {
    size_t following = --record->finding_count - (size_t)(finding - record->findings);

    memmove(finding, finding + 1, following * sizeof *finding);
}
