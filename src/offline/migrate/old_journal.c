/*
 * The journal has two files, which were used in turn. Each was sealed and synced before its pages
 * were written in place, and marked as done afterwards. So only the one with the later seal
 * matters, and only if it is complete and not marked. Numbers are little-endian; checksums are
 * CRC-32C.
 */
#include "offline/migrate/old_journal.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "offline/migrate/overlay.h"
#include "store/fs/sync.h"

enum {
    SEAL_MAGIC = 0x53504b52,
    MARK_MAGIC = 0x4d504b52,
    MARK_AT = 4096,
    LIST_AT = 8192,
    PAGES_AT = 57344,
    SLOTS_MAX = 4096,
};

struct seal {
    uint32_t magic, format;
    uint64_t epoch;
    uint32_t slots, list_checksum, checksum;
} __attribute__((packed));

struct mark {
    uint32_t magic, format;
    uint64_t epoch;
    uint32_t checksum;
} __attribute__((packed));

struct slot {
    uint32_t tree, page, checksum; /* tree OLD_TREES: unused */
};

struct half {
    int descriptor;
    struct seal seal;
    /* The epochs in the seal and in the mark; 0 if that record is missing or torn. */
    uint64_t sealed, marked;
};

static void close_half(struct half *half) {
    close_descriptor(&half->descriptor);
}

static int open_half(struct half *half, const char *directory, int number) {
    _cleanup_free_ char *path = xasprintf("%s/pages-%d", directory, number);
    struct seal *seal = &half->seal;
    struct mark mark = {0};
    ssize_t n;

    half->descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (half->descriptor < 0)
        return errno == ENOENT ? 0 : -errno;
    n = store_read_at(half->descriptor, seal, sizeof *seal, 0);
    if (n >= 0)
        n = store_read_at(half->descriptor, &mark, sizeof mark, MARK_AT);
    if (n < 0)
        return (int)n;
    if (le32toh(seal->magic) == SEAL_MAGIC && le32toh(seal->slots) <= SLOTS_MAX &&
        le32toh(seal->checksum) == crc32c(0, seal, offsetof(struct seal, checksum)))
        half->sealed = le64toh(seal->epoch);
    if (le32toh(mark.magic) == MARK_MAGIC &&
        le32toh(mark.checksum) == crc32c(0, &mark, offsetof(struct mark, checksum)))
        half->marked = le64toh(mark.epoch);
    return 0;
}

/* Returns -EBADMSG if the data is incomplete, or its checksum is wrong. */
static int read_checked(const struct half *half, void *data, size_t size, off_t offset,
                        uint32_t checksum) {
    ssize_t n = store_read_at(half->descriptor, data, size, offset);

    if (n < 0)
        return (int)n;
    return (size_t)n == size && crc32c(0, data, size) == le32toh(checksum) ? 0 : -EBADMSG;
}

static int read_pages(const struct half *half, bool replay) {
    _cleanup_free_ struct slot *slots = xcalloc(SLOTS_MAX, sizeof *slots);
    uint32_t count = le32toh(half->seal.slots);
    int r = read_checked(half, slots, count * sizeof *slots, LIST_AT, half->seal.list_checksum);

    for (uint32_t i = 0; r == 0 && i < count; i++) {
        uint32_t tree = le32toh(slots[i].tree);
        uint8_t page[OLD_PAGE_SIZE];

        if (tree >= OLD_TREES)
            continue;
        r = read_checked(half, page, sizeof page, PAGES_AT + (off_t)i * OLD_PAGE_SIZE,
                         slots[i].checksum);
        if (r == 0 && replay)
            r = overlay_write_page(tree, le32toh(slots[i].page), page);
    }
    return r;
}

int old_journal_replay(const char *directory) {
    _cleanup_(close_half) struct half first = {.descriptor = -1}, second = {.descriptor = -1};
    const struct half *last;
    int r = open_half(&first, directory, 1);

    if (r == 0)
        r = open_half(&second, directory, 2);
    if (r < 0)
        return r;
    last = first.sealed > second.sealed ? &first : &second;
    if (last->sealed <= first.marked || last->sealed <= second.marked)
        return 0;
    r = read_pages(last, false);
    if (r < 0)
        return r == -EBADMSG ? 0 : r;
    return read_pages(last, true);
}
