#include <sys/mman.h>
#include <unistd.h>

#include "../support/etcd_sample.h"
#include "backup/format/backup_builder.h"
#include "base/check.h"
#include "base/file.h"
#include "seeds.h"

/* The appendix is a backup without keys. */
static void write_with_appendix(void) {
    const struct backup_context context = {.temporary = "/nonexistent"};
    const struct backup_header header = {
        .snapshot = {.index = SAMPLE_REVISION, .term = 4, .protocol = PROTOCOL_V6}};
    _cleanup_(buffer_deinit) struct buffer file = etcd_sample_write(&(struct etcd_sample){0});
    const int fd = memfd_create("appendix", MFD_CLOEXEC);
    struct backup_builder *builder = backup_builder_new(fd, &header, &context);
    struct backup_totals totals;
    struct failure failure;

    check(backup_builder_add_etcd_lease(builder, SAMPLE_LEASE, 60, &failure) == 0);
    check(backup_builder_finish(builder, &totals, &failure) == 0);
    check(lseek(fd, 0, SEEK_SET) == 0 && fd_read(fd, &file, file.size + totals.size) >= 0);
    write_seed("etcd_snapshot", file.data, file.size);
    backup_builder_free(builder);
    close(fd);
}

void seeds_of_etcd_snapshots(void) {
    /* The checksum, the metadata, an empty snapshot, one member, the state, and a snapshot. */
    static const char log[] = "W\4\0"
                              "\1\4\x08\1\x10\2"
                              "\5\0"
                              "\2\x08\x22\6\x18\1\x22\2{}"
                              "\3\0"
                              "\5\2\x08\1";
    static const struct etcd_sample samples[] = {
        {.corrupt = true},
        {.storage_version = "3.6.0", .app_permissions = 64, .bumped = true},
    };

    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        _cleanup_(buffer_deinit) struct buffer file = etcd_sample_write(&samples[i]);

        write_seed("etcd_snapshot", file.data, file.size);
    }
    write_with_appendix();
    write_seed("etcd_snapshot", log, sizeof log - 1);
}
