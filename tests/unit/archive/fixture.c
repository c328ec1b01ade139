#include "fixture.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/without_const.h"
#include "tests/support/directories.h"

static void warn(void *data, const char *sentence) {
    struct fixture *f = data;

    buffer_append(&f->warnings, sentence, strlen(sentence));
    buffer_append(&f->warnings, "\n", 1);
}

int fixture_setup(void **state) {
    struct fixture *f = xcalloc(1, sizeof *f);

    setenv("TZ", "UTC", 1);
    tzset();
    f->directory = make_directory_in_memory();
    f->context = (struct backup_context){.temporary = f->directory, .warn = warn, .data = f};
    f->timeline = TIMELINE - 1;
    start_timeline(f, CLUSTER, AT(1, 0));
    *state = f;
    return archive_open(&f->archive, f->directory, NULL);
}

int fixture_teardown(void **state) {
    struct fixture *f = *state;

    archive_writer_free(f->writer);
    archive_deinit(&f->archive);
    buffer_deinit(&f->warnings);
    remove_directory(f->directory);
    free(f);
    return 0;
}

void start_timeline(struct fixture *f, uint64_t cluster_id, struct archive_position after) {
    archive_writer_free(f->writer);
    f->cluster_id = cluster_id;
    f->writer = archive_writer_new(&f->archive, cluster_id, ++f->timeline, after);
}

void begin_base(struct fixture *f, struct archive_position position) {
    const struct archive_file file = {.kind = ARCHIVE_BASE,
                                      .cluster_id = f->cluster_id,
                                      .timeline = f->timeline,
                                      .after = position};
    const struct backup_header header = {
        .cluster_id = f->cluster_id,
        .snapshot = {.index = position.revision, .term = 1, .protocol = PROTOCOL_V5}};

    f->base = openat(f->archive.fd, archive_name_of(&file).text, O_WRONLY | O_CREAT, 0600);
    assert_true(f->base >= 0);
    f->builder = backup_builder_new(f->base, &header, &f->context);
}

void end_base(struct fixture *f) {
    struct backup_totals totals;

    assert_int_equal(backup_builder_finish(f->builder, &totals, NULL), 0);
    backup_builder_free(f->builder);
    close(f->base);
}

void write_base(struct fixture *f, struct archive_position position) {
    _cleanup_free_ char *value = xasprintf("%" PRIu64, position.revision);
    const struct snapshot_record record = {
        .key = (const uint8_t *)"k",
        .key_size = 1,
        .record = {1, position.revision, 1, 0, (const uint8_t *)value, strlen(value)}};

    begin_base(f, position);
    assert_int_equal(backup_builder_add_key(f->builder, &record, NULL), 0);
    end_base(f);
}

Raftkv__V1__Change change_of(Raftkv__V1__ChangeKind kind, struct archive_position position,
                             struct bytes key, struct bytes value) {
    Raftkv__V1__Change change = RAFTKV__V1__CHANGE__INIT;

    change.kind = kind;
    change.revision = position.revision;
    change.time = position.time;
    change.key = (ProtobufCBinaryData){key.size, without_const(key.data)};
    *(kind == KIND(DELETE_RANGE) ? &change.range_end : &change.value) =
        (ProtobufCBinaryData){value.size, without_const(value.data)};
    change.create_revision = change.version = kind == KIND(PUT);
    return change;
}

void add(struct fixture *f, Raftkv__V1__Change change) {
    assert_int_equal(archive_writer_add(f->writer, &change, &f->failure), 0);
}

void commit(struct fixture *f, struct archive_position through) {
    assert_int_equal(archive_writer_commit(f->writer, through, &f->failure), 0);
}

void write_files(struct fixture *f, uint64_t first, uint64_t last) {
    for (uint64_t revision = first; revision <= last; revision++) {
        _cleanup_free_ char *value = xasprintf("%" PRIu64, revision);

        add(f, change_of(KIND(PUT), AT(revision, revision), TEXT("k"), TEXT(value)));
        commit(f, AT(revision, revision + 1));
    }
}

size_t count_files(struct fixture *f) {
    assert_int_equal(archive_list(&f->archive, NULL), 0);
    return f->archive.count;
}

struct archive_file find_file(struct fixture *f, enum archive_kind kind, uint64_t revision) {
    for (size_t i = 0, count = count_files(f); i < count; i++)
        if (f->archive.files[i].kind == kind && f->archive.files[i].through.revision == revision)
            return f->archive.files[i];
    fail_msg("no such file ends at revision %" PRIu64, revision);
    abort();
}

void flip_byte(struct fixture *f, struct archive_file file, uint64_t offset) {
    _cleanup_close_ int fd = openat(f->archive.fd, archive_name_of(&file).text, O_RDWR);
    uint8_t byte = 0;

    assert_int_equal(pread(fd, &byte, 1, (off_t)offset), 1);
    byte ^= 0x10;
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
}

bool has_warned(struct fixture *f, const char *text) {
    return f->warnings.size > 0 && memmem(f->warnings.data, f->warnings.size, text, strlen(text));
}
