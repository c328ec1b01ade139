/*
 * Fuzzes archives, and checks three things. A file name that parses is canonical. A point can be
 * restored if and only if `check` lists it, and the result is a valid backup. A file that changed
 * after it was written is detected.
 *
 * Input: 1 byte with the point to restore. It is a time if bit 7 is set, and otherwise a revision;
 * 0 means the end of the archive. Then steps, each a byte of enum archive_step and its arguments.
 * Records get correct checksums, so that their content reaches the decoder.
 */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "backup/archive/file.h"
#include "backup/archive/read.h"
#include "backup/archive/replay.h"
#include "backup/format/backup_builder.h"
#include "base/cleanup.h"
#include "fuzz.h"
#include "seeds.h"

enum { FILES_MAX = 12 };

struct run {
    struct archive archive;
    struct backup_context context;
    struct archive_file next; /* its `through` is where the last file ended */
    struct buffer records;    /* of the next file, each after its size */
    struct input input;
    size_t files;
};

static void write_base(struct run *run) {
    struct archive_file file = run->next;
    const struct backup_header header = {.cluster_id = file.cluster_id,
                                         .snapshot = {.index = file.through.revision, .term = 1}};
    const struct snapshot_record record = {
        .key = (const uint8_t *)"k", .key_size = 1, .record = {1, 1, 1, 0, NULL, 0}};
    _cleanup_(backup_builder_freep) struct backup_builder *builder = NULL;
    _cleanup_close_ int fd = -1;
    struct backup_totals totals;

    file.kind = ARCHIVE_BASE;
    file.after = file.through;
    fd = openat(run->archive.fd, archive_name_of(&file).text, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    builder = backup_builder_new(fd, &header, &run->context);
    check(backup_builder_add_key(builder, &record, NULL) == 0);
    check(backup_builder_finish(builder, &totals, NULL) == 0);
}

/* Writes the next file. It may overlap the previous file, or leave a hole after it. */
static void write_file(struct run *run, enum archive_kind kind) {
    _cleanup_(file_output_discard) struct file_output output = {0};
    struct input records = {run->records.data, run->records.size};
    struct archive_file *file = &run->next;

    file->kind = kind;
    file->after = file->through;
    if (kind == ARCHIVE_CHANGES) {
        file->after.revision = take_byte(&run->input) ?: file->through.revision;
        file->through.revision =
            MAX(file->after.revision, file->through.revision) + take_byte(&run->input) % 16;
        file->through.time += take_byte(&run->input) % 16;
    }
    check(file_output_begin(&output, &run->archive, file, NULL) == 0);
    while (records.size > 0) {
        struct input record = take_part(&records, take_byte(&records));

        check(file_output_add(&output, (struct bytes){record.data, record.size}, NULL) == 0);
    }
    check(file_output_finish(&output, file->through, NULL) == 0);
    run->records.size = 0;
}

static void add_record(struct run *run) {
    const struct input record = take_part(&run->input, take_byte(&run->input));

    if (record.size == 0)
        return;
    buffer_append(&run->records, &(uint8_t){(uint8_t)record.size}, 1);
    buffer_append(&run->records, record.data, record.size);
}

static void damage_file(struct run *run) {
    const uint8_t which = take_byte(&run->input), mask = take_byte(&run->input);
    const size_t offset = take_byte(&run->input);
    _cleanup_free_ uint8_t *data = NULL;
    struct archive_file *file;
    size_t size;

    check(archive_list(&run->archive, NULL) == 0);
    if (run->archive.count == 0)
        return;
    file = &run->archive.files[which % run->archive.count];
    if (archive_verify_file(&run->archive, file, NULL) != 0)
        return;
    data = fuzz_read_file(run->archive.path, archive_name_of(file).text, &size);
    data[offset % size] ^= mask;
    fuzz_write_file(run->archive.path, archive_name_of(file).text, data,
                    mask ? size : offset % size);
    check(archive_verify_file(&run->archive, file, NULL) == ERROR_INVALID_ARGUMENT);
}

static void parse_name(struct run *run) {
    _cleanup_free_ char *name = take_text(&run->input, take_byte(&run->input));
    struct archive_file file;

    if (archive_name_parse(name, &file))
        check(strcmp(archive_name_of(&file).text, name) == 0 &&
              archive_position_compare(file.after, file.through) <= 0);
}

static void take_step(struct run *run) {
    const enum archive_step step = take_byte(&run->input) % STEP_COUNT;

    run->files += step == STEP_BASE || step == STEP_CHANGES || step == STEP_GAP;
    if (step == STEP_BASE)
        write_base(run);
    else if (step == STEP_RECORD)
        add_record(run);
    else if (step == STEP_CHANGES)
        write_file(run, ARCHIVE_CHANGES);
    else if (step == STEP_DAMAGE)
        damage_file(run);
    else if (step == STEP_NAME)
        parse_name(run);
    if (step != STEP_GAP)
        return;
    write_file(run, ARCHIVE_GAP);
    run->next.timeline++;
    run->next.through.revision = take_byte(&run->input) + 1u;
}

/* How many of the spans that `check` finds hold the point. */
static size_t count_spans(struct run *run, struct point point) {
    _cleanup_(archive_deinit) struct archive archive = ARCHIVE_NULL;
    _cleanup_free_ struct archive_span *spans = NULL;
    struct archive_totals totals;
    struct failure failure;
    size_t count, found = 0;

    check(archive_open(&archive, run->archive.path, NULL) == 0);
    check((archive_check(&archive, &run->context, &totals, &failure) == 0) == (archive.count > 0));
    spans = archive_spans(&archive, &count);
    for (size_t i = 0; i < count; i++) {
        const struct archive_position first = archive_span_start(&spans[i]), last = spans[i].last;

        found += point.revision
                     ? first.revision <= point.revision && point.revision <= last.revision
                     : (int64_t)first.time <= point.time && point.time <= (int64_t)last.time;
    }
    return found;
}

static void replay(struct run *run, struct point point) {
    _cleanup_close_ int fd = memfd_create("backup", MFD_CLOEXEC);
    _cleanup_(backup_keys_deinit) struct backup_keys keys = {.fd = fd, .context = &run->context};
    const size_t spans = count_spans(run, point);
    struct failure failure = {0};
    struct archive_point found;
    int r = archive_replay(run->archive.path, point, fd, &run->context, &found, &failure);

    fuzz_trace("%zu spans, result %d: %s\n", spans, r, failure.message);
    if (r != 0) {
        check(r == (int)failure.code && failure.message[0]);
        check(r == ERROR_NOT_FOUND ? spans == 0 : strstr(failure.message, "ambiguous") != NULL);
        return;
    }
    check(spans == 1 || (point.revision == 0 && point.time == 0));
    check(backup_keys_verify(&keys, NULL) == 0);
    check(keys.summary.header.snapshot.index == (point.revision ?: found.position.revision));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *directory = fuzz_directory();
    struct run run = {
        .context.temporary = directory,
        .next = {.cluster_id = 7, .timeline = 1, .through = {1, 1}},
        .input = {data, size},
    };
    const uint8_t point = take_byte(&run.input);

    check(archive_open(&run.archive, directory, NULL) == 0);
    while (run.input.size > 0 && run.files < FILES_MAX)
        take_step(&run);
    replay(&run, point & 0x80 ? (struct point){.time = point & 0x7f} : (struct point){point, 0});
    archive_deinit(&run.archive);
    buffer_deinit(&run.records);
    return 0;
}
