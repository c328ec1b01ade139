/*
 * etcd's database: each failure has a reason, and what is converted is a valid backup. If the file
 * has a storage version or an appendix, its status counts the same keys.
 *
 * Input: the file. It is padded to whole pages, and the checksums of its meta pages are corrected.
 * If it may have an appendix, it gets a SHA-256. An input that starts with 'W' is the log of a
 * restore instead: for each record a type, a size and the data. Type 0 stands for raw bytes.
 */
#include <endian.h>
#include <sys/mman.h>
#include <unistd.h>

#include "../support/etcd_sample.h"
#include "backup/etcd/etcd_snapshot.h"
#include "backup/etcd/schema.h"
#include "backup/etcd/wal.h"
#include "backup/format/backup_keys.h"
#include "base/crc32c.h"
#include "fuzz.h"
#include "proto/bytes.h"

static void check_warning(void *data, const char *sentence) {
    (void)data;
    check(sentence[0] && !strchr(sentence, '\n'));
}

static void check_result(int r, const struct failure *failure) {
    check(r == 0 || (r == (int)failure->code && failure->message[0]));
}

static void convert(const struct etcd_file *file, const struct backup_context *context) {
    struct backup_keys keys = {.fd = memfd_create("backup", MFD_CLOEXEC), .context = context};
    struct etcd_contents contents;
    struct failure failure = {0};
    struct etcd_status status;
    int counted = etcd_file_status(file, context, &status, &failure), r;

    check_result(counted, &failure);
    r = etcd_file_convert(file, keys.fd, context, &contents, &failure);
    check_result(r, &failure);
    if (r == 0) {
        check(backup_keys_verify(&keys, &failure) == 0);
        check(counted != 0 || !(file->version[0] || file->appendix) ||
              status.keys == keys.summary.records);
        check(!contents.auth_enabled || contents.roles > 0);
    }
    backup_keys_deinit(&keys);
    close(keys.fd);
}

static void append_record(struct buffer *log, const Etcd__WalRecord *record) {
    uint8_t encoded[512] = {0};
    const size_t size = etcd__wal_record__pack(record, encoded);

    buffer_append(log, &(uint64_t){htole64(size)}, sizeof(uint64_t));
    buffer_append(log, encoded, size + -size % 8);
}

static void read_log(struct input input) {
    _cleanup_(buffer_deinit) struct buffer log = BUFFER_NULL;
    _cleanup_(etcd_wal_deinit) struct etcd_wal wal = {0};
    Etcd__WalRecord record = ETCD__WAL_RECORD__INIT;
    const char *directory = fuzz_directory();
    int r;

    while (input.size > 0) {
        struct input part;

        record.type = take_byte(&input);
        part = take_part(&input, take_byte(&input));
        record.data = bytes_field(part.data, part.size);
        record.crc = crc32c(record.crc, part.data, part.size);
        if (record.type == 0)
            buffer_append(&log, part.data, part.size);
        else
            append_record(&log, &record);
    }
    fuzz_write_file(directory, ETCD_FIRST_WAL, log.data, log.size);
    r = etcd_wal_read(&wal, directory);
    check(r == ERROR_NOT_FOUND || (r == 0 && wal.own < wal.count && wal.count <= MEMBERS_MAX));
}

static void read_database(const uint8_t *data, size_t size) {
    const struct backup_context context = {.temporary = "/nonexistent", .warn = check_warning};
    _cleanup_(buffer_deinit) struct buffer input = BUFFER_NULL;
    int fd = memfd_create("db", MFD_CLOEXEC), r;
    struct failure failure = {0};
    struct etcd_file file;

    buffer_append(&input, data, size);
    buffer_append(&input, (uint8_t[SAMPLE_PAGE_SIZE]){0}, -size % SAMPLE_PAGE_SIZE);
    etcd_sample_seal(&input);
    check(fd >= 0 && (size == 0 || write(fd, input.data, input.size) == (ssize_t)input.size));
    if (size > 0 && memmem(data, size, BACKUP_MAGIC, BACKUP_MAGIC_SIZE))
        check(etcd_file_append_digest(fd, input.size, &context, &failure) == 0);
    r = etcd_file_open(&file, fd, DIGEST_IF_PRESENT, &context, &failure);
    check_result(r, &failure);
    if (r == 0)
        convert(&file, &context);
    close(fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size > 0 && data[0] == 'W')
        read_log((struct input){data + 1, size - 1});
    else
        read_database(data, size);
    return 0;
}
