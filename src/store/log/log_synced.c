#include "store/log/log_synced.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

/* The record is stored twice. The disk or the scrub may read the page in the middle of a write, and
 * then gets one torn copy. */
enum { COPIES = 2 };

struct copy {
    uint64_t sequence;
    uint32_t checksum;
    uint32_t committed_checksum; /* releases before 0.6.0 write zeros from here on */
    struct log_position committed;
    uint8_t zeros[224];
};

_Static_assert(COPIES * sizeof(struct copy) == 512, "the file is one sector");

static uint32_t checksum_of(const struct copy *copy) {
    return htole32(crc32c(0, &copy->sequence, sizeof copy->sequence));
}

static uint32_t committed_checksum_of(const struct copy *copy) {
    return htole32(crc32c(0, &copy->committed, sizeof copy->committed));
}

static struct log_position find_committed(const struct copy copies[static COPIES]) {
    for (const struct copy *copy = copies; copy < copies + COPIES; copy++)
        if (copy->committed_checksum == committed_checksum_of(copy))
            return (struct log_position){le64toh(copy->committed.term),
                                         le64toh(copy->committed.index)};
    return (struct log_position){0};
}

static int open_file(const char *directory, int flags) {
    _cleanup_free_ char *path = xasprintf("%s/" LOG_SYNCED_NAME, directory);
    int fd = store_open(path, flags | O_NOFOLLOW, 0600);

    return fd < 0 ? -errno : fd;
}

static void encode(struct log_synced synced, struct copy copies[static COPIES]) {
    copies[0] = (struct copy){
        .sequence = htole64(synced.sequence),
        .committed = {htole64(synced.committed.term), htole64(synced.committed.index)},
    };
    copies[0].checksum = checksum_of(&copies[0]);
    copies[0].committed_checksum = committed_checksum_of(&copies[0]);
    copies[1] = copies[0];
}

int log_synced_write(int fd, struct log_synced synced) {
    struct copy copies[COPIES];

    encode(synced, copies);
    return store_write_at(fd, copies, sizeof copies, 0);
}

int log_synced_replace(const char *directory, struct log_synced synced) {
    struct copy copies[COPIES];
    const struct bytes data = {(const uint8_t *)copies, sizeof copies};

    encode(synced, copies);
    return store_space_error(
        store_replace_data(directory, LOG_SYNCED_NAME, LOG_SYNCED_NAME ".new", data, data.size));
}

int log_synced_open(const char *directory) {
    return open_file(directory, O_WRONLY);
}

int log_synced_read(const char *directory, struct log_synced *ret) {
    _cleanup_close_ int fd = open_file(directory, O_RDONLY);
    struct copy copies[COPIES] = {0};
    ssize_t n = fd < 0 ? fd : store_read_at(fd, copies, sizeof copies, 0);

    if (n < 0)
        return (int)n;
    for (size_t i = 0; i < COPIES; i++)
        if (copies[i].checksum == checksum_of(&copies[i])) {
            *ret = (struct log_synced){le64toh(copies[i].sequence), find_committed(copies)};
            return 0;
        }
    return -EBADMSG;
}

int log_synced_read_committed(const char *directory, uint64_t member_id, struct log_position *ret) {
    struct log_synced synced = {0};
    struct log_floor floor;
    int r = 0;

    if (member_id == 0 || log_floor_read(directory, &floor) < 0 || floor.member_id == member_id)
        r = log_synced_read(directory, &synced);
    *ret = synced.committed;
    return r;
}

int log_synced_raise_floor(const char *directory, struct log_floor *floor,
                           struct log_position *ret_committed) {
    struct log_synced synced = {0};
    int r = floor->has_synced ? log_synced_read(directory, &synced) : 0;

    floor->sequence = MAX(floor->sequence, synced.sequence);
    if (ret_committed)
        *ret_committed = synced.committed;
    return r;
}
