#include "store/log/log_salvage.h"

#include <fcntl.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/without_const.h"
#include "store/fs/sync.h"
#include "store/log/log_files.h"
#include "store/log/log_internal.h"
#include "store/log/log_synced.h"

enum { SECTOR_SIZE = 4096 };

struct reading {
    uint64_t member_id, after_index, after_term;
    struct log_salvage found;
    size_t capacity;
    uint64_t sequence; /* the sequence number of the last record */
    uint32_t file;     /* the file that has the last record */
    bool has_debris;   /* invalid bytes follow the last record */
    bool has_hole;     /* records were lost since the last entry was kept */
    bool contradicts;  /* the log's entry at after_index has a term other than after_term */
};

static void truncate_entries(struct log_salvage *salvage, size_t count) {
    while (salvage->count > count)
        free(without_const(salvage->entries[--salvage->count].data));
}

/* Whether an entry of this term can follow the entries kept so far. If records were lost in
 * between, that is certain only if the entry has the same term as the last kept entry, and so comes
 * from the same leader. */
static bool follows(const struct reading *reading, uint64_t term) {
    const struct log_salvage *found = &reading->found;

    if (found->count == 0)
        return !reading->contradicts && term >= reading->after_term;
    return !reading->has_hole || term == found->entries[found->count - 1].term;
}

static void take_entry(struct reading *reading, uint64_t index, struct log_entry entry) {
    struct log_salvage *found = &reading->found;

    found->last_index = index;
    truncate_entries(found, index > reading->after_index ? index - reading->after_index - 1 : 0);
    if (index <= reading->after_index)
        reading->contradicts = index == reading->after_index && reading->after_term != 0 &&
                               entry.term != reading->after_term;
    if (index != reading->after_index + found->count + 1 || !follows(reading, entry.term))
        return;
    if (found->count == reading->capacity) {
        reading->capacity = 2 * reading->capacity + 64;
        found->entries = xrealloc(found->entries, reading->capacity * sizeof entry);
    }
    entry.data = xmemdup(entry.data, entry.size);
    found->entries[found->count++] = entry;
    reading->has_hole = false;
}

static void take_record(struct reading *reading, const struct record *record) {
    struct reader reader = {record->content, record->content_size};
    struct restatement restatement;
    struct log_entry entry;
    struct log_mark mark;
    uint64_t index;
    uint32_t count;

    reading->has_hole |= record->sequence != reading->sequence + 1;
    reading->sequence = record->sequence;
    if (record->first && record_read_restatement(&reader, &restatement) == 0)
        reading->found.last_index = restatement.last_index;
    if (record->kind == RECORD_BATCH && record_read_batch(&reader, &index, &count) == 0)
        for (; count > 0 && record_read_entry(&reader, &entry) == 0; count--)
            take_entry(reading, index++, entry);
    if (record->kind == RECORD_RESET && record_read_mark(&reader, &mark) == 0) {
        truncate_entries(&reading->found, 0);
        reading->found.last_index = mark.index;
        reading->contradicts = false;
    }
}

/* Reads a whole file. Unreadable sectors are filled with 0xff, so that they look neither like zeros
 * nor like records. */
static void read_sectors(const char *directory, uint32_t file, struct buffer *ret) {
    _cleanup_free_ char *path = log_file_path(directory, file);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);

    for (off_t at = 0; at < MIN(size, UINT32_MAX); at += SECTOR_SIZE) {
        uint8_t *sector = buffer_reserve(ret, SECTOR_SIZE);

        memset(sector, 0, SECTOR_SIZE);
        if (store_read_at(fd, sector, SECTOR_SIZE, at) < 0)
            memset(sector, 0xff, SECTOR_SIZE);
        ret->size += SECTOR_SIZE;
    }
}

/* A damaged record says nothing about where the next one starts, so every offset is tried. */
static void read_file(struct reading *reading, const char *directory, uint32_t file) {
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    size_t end = FIRST_OFFSET; /* the end of the last record */

    read_sectors(directory, file, &data);
    for (size_t at = end; at < data.size;) {
        const uint8_t *hit = memmem(data.data + at, data.size - at, record_magic, 4);
        struct position position = {.file = file};
        struct record record;

        if (!hit)
            break;
        at = (size_t)(hit - data.data);
        position.offset = (uint32_t)(at - LIBRARY_RECORD_HEADER_SIZE);
        if (record_parse(hit, data.size - at, position, &record) < 0 ||
            record.sequence <= reading->sequence ||
            (reading->member_id != 0 && record.member_id != reading->member_id)) {
            at++;
            continue;
        }
        take_record(reading, &record);
        end = at += RECORD_HEADER_SIZE + record.content_size;
        reading->file = file;
        reading->has_debris = false;
    }
    for (; end < data.size && !reading->has_debris; end++)
        reading->has_debris = data.data[end] != 0;
}

struct log_salvage log_salvage_read(const char *directory, uint64_t member_id, uint64_t after_index,
                                    uint64_t after_term) {
    struct reading reading = {
        .member_id = member_id, .after_index = after_index, .after_term = after_term};
    struct log_floor bounds;
    uint32_t first, last;

    log_files_span(directory, &first, &last);
    for (uint32_t file = first; file != 0 && file <= last; file++)
        read_file(&reading, directory, file);
    reading.found.has_end = log_floor_read(directory, &bounds) == 0 &&
                            log_synced_raise_floor(directory, &bounds, NULL) == 0 &&
                            !reading.has_debris && reading.file >= bounds.file &&
                            reading.sequence >= bounds.sequence;
    return reading.found;
}

void log_salvage_deinit(struct log_salvage *salvage) {
    truncate_entries(salvage, 0);
    free(TAKE(salvage->entries));
}
