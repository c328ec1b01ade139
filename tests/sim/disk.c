#include "disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "world.h"

enum {
    DESCRIPTOR_FIRST = 1 << 20,
    DESCRIPTORS_MAX = 4096,
    PATH_MAX_HERE = 256,
    BLOCK_SIZE = 4096,
};

/*
 * A file's content as its process sees it, and of what is not durable what was there before: a sync
 * forgets that, a crash brings some of it back.
 */
struct inode {
    uint64_t number;
    bool directory;
    unsigned references; /* entries, descriptors and journal */
    uint8_t *data;       /* of `filled` bytes; behind them are zeros */
    size_t size, filled, capacity;
    size_t durable_size;
    uint8_t **before; /* by sector: its durable content, NULL where that is what it has */
    size_t before_capacity;
    size_t dirty_first, dirty_end; /* sectors; empty: first >= end */
    size_t in_memory; /* bytes from the beginning that need no disk to be read, until a crash */
    /* Bytes whose write has failed, and what the medium has there. No later write reaches them. */
    size_t stuck_from, stuck_end;
    uint8_t *stuck;
};

struct entry {
    uint32_t hash; /* of the path */
    char path[PATH_MAX_HERE];
    struct inode *inode;
};

struct names {
    struct entry *entries;
    size_t count, capacity;
};

/* A change of directories. Changes become durable in their order. */
struct change {
    enum { CHANGE_LINK, CHANGE_UNLINK, CHANGE_RENAME } kind;
    char path[PATH_MAX_HERE];
    char from[PATH_MAX_HERE]; /* RENAME */
    struct inode *inode;
};

struct disk {
    unsigned number;
    struct names names;   /* as the process sees them */
    struct names durable; /* without the changes in the journal */
    struct change *journal;
    size_t journal_count, journal_capacity;
    uint64_t next_number;
    bool crashed;
    bool lost_power; /* in that crash; otherwise only the process has ended */
    struct names survivors; /* of a crash */
    uint64_t crash_after;
    struct disk_faults faults;
    struct disk_figures figures;
    uint64_t changed_at;          /* when a name was last created or removed */
    uint64_t rotten, rotten_byte; /* the number of an inode, and an offset */
};

struct descriptor {
    struct disk *disk; /* NULL: free */
    struct inode *inode;
    off_t position;
    bool direct;
    char path[PATH_MAX_HERE];
};

static struct disk *disks[DISKS_MAX];
static struct descriptor descriptors[DESCRIPTORS_MAX];

/* ---- inodes ---- */

static struct inode *inode_new(struct disk *disk, bool directory) {
    struct inode *inode = xcalloc(1, sizeof *inode);

    inode->number = ++disk->next_number;
    inode->directory = directory;
    inode->references = 1;
    return inode;
}

static struct inode *inode_ref(struct inode *inode) {
    inode->references++;
    return inode;
}

static void forget_before(struct inode *inode, size_t sector) {
    free(TAKE(inode->before[sector]));
}

static void clear_dirty(struct inode *inode) {
    for (size_t i = inode->dirty_first; i < inode->dirty_end; i++)
        forget_before(inode, i);
    inode->dirty_first = inode->dirty_end = 0;
}

static void inode_unref(struct inode *inode) {
    if (--inode->references > 0)
        return;
    clear_dirty(inode);
    free(inode->data);
    free(inode->before);
    free(inode->stuck);
    free(inode);
}

/* Makes room for the first `wanted` bytes; new ones are zeros. */
static void fill(struct inode *inode, size_t wanted) {
    size_t capacity = inode->capacity ? inode->capacity : 4096;

    if (wanted <= inode->filled)
        return;
    while (capacity < wanted)
        capacity *= 2;
    if (capacity > inode->capacity)
        inode->data = xrealloc(inode->data, capacity);
    memset(inode->data + inode->filled, 0, wanted - inode->filled);
    inode->capacity = capacity;
    inode->filled = wanted;
}

/* Zeros from `size` to `end`, where it has bytes. */
static void clear(struct inode *inode, size_t size, size_t end) {
    if (end > inode->filled)
        end = inode->filled;
    if (size < end)
        memset(inode->data + size, 0, end - size);
}

static void grow_before(struct inode *inode, size_t sectors) {
    size_t capacity = inode->before_capacity ? inode->before_capacity : 8;

    if (sectors <= inode->before_capacity)
        return;
    while (capacity < sectors)
        capacity *= 2;
    inode->before = xrealloc(inode->before, capacity * sizeof *inode->before);
    memset(inode->before + inode->before_capacity, 0,
           (capacity - inode->before_capacity) * sizeof *inode->before);
    inode->before_capacity = capacity;
}

/* To be called before these bytes change. */
static void mark_dirty(struct inode *inode, size_t from, size_t to) {
    size_t first = from / SECTOR_SIZE, end = (to + SECTOR_SIZE - 1) / SECTOR_SIZE;

    if (first >= end)
        return;
    fill(inode, end * SECTOR_SIZE);
    grow_before(inode, end);
    for (size_t i = first; i < end; i++)
        if (!inode->before[i])
            inode->before[i] = xmemdup(inode->data + i * SECTOR_SIZE, SECTOR_SIZE);
    if (inode->dirty_first >= inode->dirty_end) {
        inode->dirty_first = first;
        inode->dirty_end = end;
        return;
    }
    if (first < inode->dirty_first)
        inode->dirty_first = first;
    if (end > inode->dirty_end)
        inode->dirty_end = end;
}

/* How much of a write needs bytes: zeros behind the others are there already. */
static size_t size_to_fill(const struct inode *inode, size_t from, const uint8_t *data,
                           size_t size) {
    size_t there = from < inode->filled ? inode->filled - from : 0;

    if (there >= size || data[there] != 0 ||
        memcmp(data + there, data + there + 1, size - there - 1) != 0)
        return size;
    return there;
}

/* The same for what is going to be written; what stays as it is can't get lost. */
static void mark_changes(struct inode *inode, size_t from, const uint8_t *data, size_t size) {
    size_t end = from + size;

    if (size > 0)
        fill(inode, end);
    for (size_t next; from < end; data += next - from, from = next) {
        next = (from / SECTOR_SIZE + 1) * SECTOR_SIZE;
        if (next > end)
            next = end;
        if (memcmp(inode->data + from, data, next - from) != 0)
            mark_dirty(inode, from, next);
    }
}

static void set_size(struct inode *inode, size_t size) {
    if (size < inode->size) {
        mark_dirty(inode, size, inode->size < inode->filled ? inode->size : inode->filled);
        clear(inode, size, inode->size);
    }
    inode->size = size;
}

static void inode_sync(struct inode *inode) {
    inode->durable_size = inode->size;
    clear_dirty(inode);
}

static bool is_dirty(const struct inode *inode) {
    return inode->size != inode->durable_size || inode->dirty_first < inode->dirty_end;
}

static size_t surviving_size(const struct inode *inode, enum survival survival) {
    if (survival == SURVIVAL_NOTHING)
        return inode->durable_size;
    if (survival != SURVIVAL_TORN || inode->size == inode->durable_size)
        return inode->size;
    if (inode->size < inode->durable_size || chance_one_in(2))
        return chance_one_in(2) ? inode->size : inode->durable_size;
    return chance_between(inode->durable_size / SECTOR_SIZE, inode->size / SECTOR_SIZE) *
           SECTOR_SIZE;
}

static bool sector_survives(size_t number, enum survival survival, uint64_t odds) {
    if (survival == SURVIVAL_TORN)
        return chance_below(100) < odds;
    return survival == SURVIVAL_ALL || (survival == SURVIVAL_HOLE && number > 1);
}

/* Decides what a crash leaves of a file, sector by sector. What its process still does to it is
 * undone together with what is lost. */
static void inode_crash(struct inode *inode, enum survival survival, uint64_t odds) {
    size_t end = (inode->size + SECTOR_SIZE - 1) / SECTOR_SIZE, sectors = 0;

    if (inode->directory)
        return;
    if (is_dirty(inode))
        inode->durable_size = surviving_size(inode, survival);
    for (size_t i = inode->dirty_first; i < inode->dirty_end; i++) {
        if (!inode->before[i])
            continue;
        /* What was cut off is all there when the cut is lost. */
        if (sector_survives(++sectors, survival, odds) && i < end)
            forget_before(inode, i);
    }
}

/* As ext4 does: the blocks of a failed sync stay readable from the page cache and later syncs
 * succeed, but the medium keeps its old content. */
static void inode_fail_sync(struct inode *inode) {
    if (inode->stuck || inode->dirty_first >= inode->dirty_end)
        return;
    inode->stuck_from = inode->dirty_first * SECTOR_SIZE;
    inode->stuck_end = roundup(inode->dirty_end * SECTOR_SIZE, BLOCK_SIZE);
    fill(inode, inode->stuck_end);
    inode->stuck = xmemdup(inode->data + inode->stuck_from, inode->stuck_end - inode->stuck_from);
    for (size_t i = inode->dirty_first; i < inode->dirty_end; i++)
        if (inode->before[i])
            memcpy(inode->stuck + (i - inode->dirty_first) * SECTOR_SIZE, inode->before[i],
                   SECTOR_SIZE);
}

/* The file gives up its blocks from `offset` on. New ones can be written. */
static void release_stuck(const struct disk *disk, struct inode *inode, size_t offset) {
    if (disk->crashed)
        return;
    inode->stuck_end = MIN(inode->stuck_end, offset);
    if (inode->stuck_end <= inode->stuck_from)
        free(TAKE(inode->stuck));
}

/* Nobody uses it any more: brings back what was durable. */
static void inode_restart(struct inode *inode, bool lost_power) {
    inode->in_memory = 0;
    for (size_t i = inode->dirty_first; i < inode->dirty_end; i++)
        if (inode->before[i])
            memcpy(inode->data + i * SECTOR_SIZE, inode->before[i], SECTOR_SIZE);
    clear_dirty(inode);
    if (lost_power && inode->stuck) {
        memcpy(inode->data + inode->stuck_from, inode->stuck, inode->stuck_end - inode->stuck_from);
        free(TAKE(inode->stuck));
    }
    clear(inode, inode->durable_size, inode->size);
    inode->size = inode->durable_size;
}

/* ---- names ---- */

static struct entry *find(const struct names *names, const char *path) {
    uint32_t hash = crc32c(0, path, strlen(path));

    for (size_t i = 0; i < names->count; i++)
        if (names->entries[i].hash == hash && strcmp(names->entries[i].path, path) == 0)
            return &names->entries[i];
    return NULL;
}

/* Takes a reference over. */
static void link_name(struct names *names, const char *path, struct inode *inode) {
    struct entry *entry = find(names, path);

    if (entry) {
        inode_unref(entry->inode);
        entry->inode = inode;
        return;
    }
    if (names->count == names->capacity) {
        names->capacity = names->capacity ? names->capacity * 2 : 16;
        names->entries = xrealloc(names->entries, names->capacity * sizeof *names->entries);
    }
    entry = &names->entries[names->count++];
    entry->hash = crc32c(0, path, strlen(path));
    strcpy(entry->path, path);
    entry->inode = inode;
}

static void unlink_name(struct names *names, const char *path) {
    struct entry *entry = find(names, path);

    if (!entry)
        return;
    inode_unref(entry->inode);
    *entry = names->entries[--names->count];
}

static void clear_names(struct names *names) {
    while (names->count > 0)
        inode_unref(names->entries[--names->count].inode);
}

static void rename_children(struct names *names, const struct change *change) {
    const size_t length = strlen(change->from);

    for (struct entry *entry = names->entries; entry < names->entries + names->count; entry++) {
        _cleanup_free_ char *path = NULL;

        if (strncmp(entry->path, change->from, length) != 0 || entry->path[length] != '/')
            continue;
        path = xasprintf("%s%s", change->path, entry->path + length);
        check(strlen(path) < sizeof entry->path);
        strcpy(entry->path, path);
        entry->hash = crc32c(0, path, strlen(path));
    }
}

static void apply(struct names *names, const struct change *change) {
    if (change->kind == CHANGE_RENAME && change->inode->directory)
        rename_children(names, change);
    if (change->kind == CHANGE_UNLINK || change->kind == CHANGE_RENAME)
        unlink_name(names, change->kind == CHANGE_RENAME ? change->from : change->path);
    if (change->kind != CHANGE_UNLINK)
        link_name(names, change->path, inode_ref(change->inode));
}

static void note(struct disk *disk, int kind, const char *path, const char *from,
                 struct inode *inode) {
    struct change *change;

    if (disk->journal_count == disk->journal_capacity) {
        disk->journal_capacity = disk->journal_capacity ? disk->journal_capacity * 2 : 16;
        disk->journal = xrealloc(disk->journal, disk->journal_capacity * sizeof *disk->journal);
    }
    change = &disk->journal[disk->journal_count++];
    *change = (struct change){.inode = inode_ref(inode)};
    change->kind = kind;
    disk->changed_at = world_now();
    strcpy(change->path, path);
    strcpy(change->from, from ? from : "");
    apply(&disk->names, change);
}

static void settle_journal(struct disk *disk, size_t count) {
    for (size_t i = 0; i < count; i++) {
        apply(&disk->durable, &disk->journal[i]);
        inode_unref(disk->journal[i].inode);
    }
    disk->journal_count -= count;
    if (disk->journal_count > 0)
        memmove(disk->journal, disk->journal + count, disk->journal_count * sizeof *disk->journal);
}

static bool in_directory(const char *path, const char *directory) {
    size_t size = strlen(directory);

    while (size > 0 && directory[size - 1] == '/')
        size--;
    return strncmp(path, directory, size) == 0 && path[size] == '/' &&
           !strchr(path + size + 1, '/');
}

/* A sync of a file makes its own name durable, one of a directory the names in it, and either what
 * was changed before. */
static void sync_names(struct disk *disk, const char *path, const struct inode *inode) {
    size_t count = 0;

    for (size_t i = 0; i < disk->journal_count; i++)
        if (disk->journal[i].inode == inode ||
            (inode->directory && (in_directory(disk->journal[i].path, path) ||
                                  in_directory(disk->journal[i].from, path))))
            count = i + 1;
    settle_journal(disk, count);
}

/* ---- disks and crashes ---- */

static void mount_root(struct disk *disk) {
    char path[PATH_MAX_HERE];

    snprintf(path, sizeof path, DISK_PREFIX "%u", disk->number);
    link_name(&disk->names, path, inode_new(disk, true));
    link_name(&disk->durable, path, inode_ref(disk->names.entries[0].inode));
}

struct disk *disk_new(unsigned number) {
    struct disk *disk = xcalloc(1, sizeof *disk);

    check(number < DISKS_MAX && !disks[number]);
    disk->number = number;
    disks[number] = disk;
    mount_root(disk);
    return disk;
}

struct disk *disk_free(struct disk *disk) {
    if (!disk)
        return NULL;
    settle_journal(disk, disk->journal_count);
    clear_names(&disk->names);
    clear_names(&disk->durable);
    clear_names(&disk->survivors);
    free(disk->names.entries);
    free(disk->durable.entries);
    free(disk->survivors.entries);
    free(disk->journal);
    disks[disk->number] = NULL;
    free(disk);
    return NULL;
}

static void crash(struct disk *disk, enum survival survival) {
    static const uint64_t all_odds[] = {10, 50, 90};
    uint64_t odds = all_odds[chance_below(3)];
    size_t changes = disk->journal_count;

    if (disk->crashed)
        return;
    if (survival == SURVIVAL_NOTHING)
        changes = 0;
    else if (survival == SURVIVAL_TORN)
        changes = chance_between(0, disk->journal_count);
    settle_journal(disk, changes);
    for (size_t i = 0; i < disk->durable.count; i++) {
        const struct entry *entry = &disk->durable.entries[i];

        inode_crash(entry->inode, survival, odds);
        link_name(&disk->survivors, entry->path, inode_ref(entry->inode));
    }
    disk->crashed = true;
}

void disk_crash(struct disk *disk) {
    disk->lost_power |= !disk->crashed;
    crash(disk, disk->faults.tears ? chance_between(SURVIVAL_TORN, SURVIVAL_HOLE)
                                   : chance_below(SURVIVAL_COUNT));
}

void disk_kill(struct disk *disk) {
    crash(disk, SURVIVAL_ALL);
}

bool disk_crashed(const struct disk *disk) {
    return disk->crashed;
}

void disk_crash_after(struct disk *disk, uint64_t operations) {
    disk->crash_after = operations;
}

static void adopt(struct disk *disk, struct names *names) {
    settle_journal(disk, disk->journal_count);
    clear_names(&disk->names);
    clear_names(&disk->durable);
    for (size_t i = 0; i < names->count; i++) {
        link_name(&disk->names, names->entries[i].path, inode_ref(names->entries[i].inode));
        link_name(&disk->durable, names->entries[i].path, inode_ref(names->entries[i].inode));
    }
}

static void check_unused(const struct disk *disk) {
    for (size_t i = 0; i < DESCRIPTORS_MAX; i++)
        must(descriptors[i].disk != disk, "the closed node has %s open", descriptors[i].path);
}

void disk_restart(struct disk *disk) {
    check_unused(disk);
    if (disk->crashed) {
        adopt(disk, &disk->survivors);
        for (size_t i = 0; i < disk->names.count; i++)
            inode_restart(disk->names.entries[i].inode, disk->lost_power);
    }
    clear_names(&disk->survivors);
    disk->crashed = disk->lost_power = false;
    disk->crash_after = 0;
    disk->faults.write_fails = disk->faults.sync_fails = 0;
    disk->faults.sync_failed = disk->faults.tears = false;
}

void disk_wipe(struct disk *disk) {
    struct names nothing = {0};

    check_unused(disk);
    adopt(disk, &nothing);
    mount_root(disk);
}

void disk_copy(struct disk *disk, const struct disk *other) {
    size_t prefix = (size_t)snprintf(NULL, 0, DISK_PREFIX "%u", other->number);
    struct names names = {0};

    check_unused(disk);
    for (size_t i = 0; i < other->names.count; i++) {
        const struct entry *entry = &other->names.entries[i];
        struct inode *inode = inode_new(disk, entry->inode->directory);
        char path[PATH_MAX_HERE];

        inode->size = inode->durable_size = entry->inode->size;
        if (entry->inode->filled > 0)
            inode->data = xmemdup(entry->inode->data, entry->inode->filled);
        inode->filled = inode->capacity = entry->inode->filled;
        snprintf(path, sizeof path, DISK_PREFIX "%u%s", disk->number, entry->path + prefix);
        link_name(&names, path, inode);
    }
    adopt(disk, &names);
    clear_names(&names);
    free(names.entries);
}

struct disk_faults *disk_faults(struct disk *disk) {
    return &disk->faults;
}

void disk_rot(struct disk *disk, const char *path, size_t offset) {
    const struct entry *entry = path ? find(&disk->names, path) : NULL;

    disk->rotten = entry ? entry->inode->number : 0;
    disk->rotten_byte = offset;
}

const struct disk_figures *disk_figures(const struct disk *disk) {
    return &disk->figures;
}

void disk_describe(struct disk *disk) {
    for (size_t i = 0; i < disk->names.count; i++)
        remark("%s: %zu bytes", disk->names.entries[i].path, disk->names.entries[i].inode->size);
}

/* Each change and each sync is a place to crash at. */
static void count_operation(struct disk *disk) {
    if (disk->crash_after > 0 && --disk->crash_after == 0)
        disk_crash(disk);
}

/* Whether it has no room for so much more. */
static bool is_full(struct disk *disk, const char *path, size_t bytes) {
    struct disk_faults *faults = &disk->faults;

    if (!(faults->log_full && strstr(path, "/log/")) &&
        !(faults->state_full && strstr(path, "/state/")))
        return false;
    if (faults->room < bytes)
        return true;
    faults->room -= bytes;
    return false;
}

/* ---- calls ---- */

bool disk_path(const char *path, struct disk **ret_disk) {
    unsigned number;

    if (strncmp(path, DISK_PREFIX, sizeof DISK_PREFIX - 1) != 0)
        return false;
    number = (unsigned)(path[sizeof DISK_PREFIX - 1] - '0');
    check(number < DISKS_MAX && disks[number] && strlen(path) < PATH_MAX_HERE);
    *ret_disk = disks[number];
    return true;
}

bool disk_descriptor(int descriptor) {
    return descriptor >= DESCRIPTOR_FIRST;
}

static uint64_t descriptor_calls;

uint64_t disk_descriptor_calls(void) {
    return descriptor_calls;
}

static struct descriptor *get(int descriptor) {
    size_t i = (size_t)(descriptor - DESCRIPTOR_FIRST);

    descriptor_calls++;
    check(i < DESCRIPTORS_MAX && descriptors[i].disk);
    return &descriptors[i];
}

static int make_descriptor(struct disk *disk, const char *path, struct inode *inode, int flags) {
    for (size_t i = 0; i < DESCRIPTORS_MAX; i++) {
        if (descriptors[i].disk)
            continue;
        descriptors[i] = (struct descriptor){.disk = disk, .inode = inode_ref(inode)};
        descriptors[i].direct = flags & O_DIRECT;
        strcpy(descriptors[i].path, path);
        return DESCRIPTOR_FIRST + (int)i;
    }
    return -EMFILE;
}

static int create(struct disk *disk, const char *path, bool directory) {
    struct inode *inode;

    if (is_full(disk, path, SECTOR_SIZE))
        return -ENOSPC;
    count_operation(disk);
    inode = inode_new(disk, directory);
    note(disk, CHANGE_LINK, path, NULL, inode);
    inode_unref(inode);
    return 0;
}

/* "a/b/.." is "a". */
static void normalise(const char *path, char *ret) {
    size_t size;

    strcpy(ret, path);
    size = strlen(ret);
    if (size < 3 || strcmp(ret + size - 3, "/..") != 0)
        return;
    ret[size - 3] = '\0';
    *strrchr(ret, '/') = '\0';
}

int disk_open(struct disk *disk, const char *any_path, int flags) {
    char path[PATH_MAX_HERE];
    struct entry *entry;
    int r;

    normalise(any_path, path);
    entry = find(&disk->names, path);

    if (!entry && !(flags & O_CREAT))
        return -ENOENT;
    if (entry && (flags & O_CREAT) && (flags & O_EXCL))
        return -EEXIST;
    if (entry && (flags & O_DIRECTORY) && !entry->inode->directory)
        return -ENOTDIR;
    if (!entry) {
        r = create(disk, path, false);
        if (r < 0)
            return r;
        entry = find(&disk->names, path);
    } else if (flags & O_TRUNC) {
        count_operation(disk);
        set_size(entry->inode, 0);
        release_stuck(disk, entry->inode, 0);
    }
    return make_descriptor(disk, path, entry->inode, flags);
}

int disk_close(int descriptor) {
    struct descriptor *d = get(descriptor);

    inode_unref(d->inode);
    *d = (struct descriptor){0};
    return 0;
}

static bool read_fails(struct disk *disk) {
    struct disk_faults *faults = &disk->faults;

    if (disk->crashed || faults->read_fails == 0 || --faults->read_fails > 0)
        return false;
    disk->figures.failures++;
    return faults->read_failed = true;
}

/* A new file can be used: what was written is cached, and what was only allocated needs no disk. */
static bool meets_outage(const struct descriptor *d, size_t end) {
    const struct inode *inode = d->inode;
    bool needs_disk = d->direct || (end > inode->in_memory && inode->filled > inode->in_memory);

    if (d->disk->crashed || !d->disk->faults.unreadable || !needs_disk)
        return false;
    d->disk->figures.failures++;
    return d->disk->faults.read_failed = true;
}

ssize_t disk_pread(int descriptor, void *data, size_t size, off_t offset) {
    const struct descriptor *d = get(descriptor);
    struct inode *inode = d->inode;
    size_t from = (size_t)offset, filled;

    if (offset < 0 || from >= inode->size)
        return 0;
    if (size > inode->size - from)
        size = inode->size - from;
    if (meets_outage(d, from + size) ||
        ((d->direct || from + size > inode->in_memory) && read_fails(d->disk)))
        return -EIO;
    if (from <= inode->in_memory && from + size > inode->in_memory)
        inode->in_memory = from + size;
    filled = from >= inode->filled ? 0 : inode->filled - from;
    if (filled > size)
        filled = size;
    if (filled > 0)
        memcpy(data, inode->data + from, filled);
    memset((uint8_t *)data + filled, 0, size - filled);
    if (d->direct && inode->number == d->disk->rotten && d->disk->rotten_byte - from < size)
        ((uint8_t *)data)[d->disk->rotten_byte - from] ^= 0x10;
    return (ssize_t)size;
}

/* How much of a write is done: all of it, or a part. Its error is that of the whole. */
static size_t part_of_write(const struct descriptor *d, size_t size, bool full, int *ret_error) {
    struct disk_faults *faults = &d->disk->faults;
    size_t part;

    if (d->disk->crashed || size == 0)
        return size;
    if (faults->write_fails > 0 && --faults->write_fails == 0) {
        faults->write_failed = true;
        d->disk->figures.failures++;
        *ret_error = -EIO;
        return chance_below(size);
    }
    if (full ? chance_one_in(2) : faults->short_one_in == 0 || !chance_one_in(faults->short_one_in))
        return full ? 0 : size;
    part = chance_below(size);
    if (part == 0 && !full)
        return size;
    d->disk->figures.short_writes++;
    return part;
}

ssize_t disk_pwrite(int descriptor, const void *data, size_t size, off_t offset) {
    struct descriptor *d = get(descriptor);
    struct inode *inode = d->inode;
    size_t from = (size_t)offset, changing;
    bool full = from + size > inode->size && is_full(d->disk, d->path, from + size - inode->size);
    int error = 0;

    size = part_of_write(d, size, full, &error);
    if (full && size == 0 && !error)
        return -ENOSPC;
    count_operation(d->disk);
    d->disk->figures.writes++;
    d->disk->figures.bytes += size;
    changing = size_to_fill(inode, from, data, size);
    mark_changes(inode, from, data, changing);
    if (from + size > inode->size)
        set_size(inode, from + size);
    if (changing > 0)
        memcpy(inode->data + from, data, changing);
    if (from <= inode->in_memory && from + size > inode->in_memory)
        inode->in_memory = from + size;
    return error ? error : (ssize_t)size;
}

ssize_t disk_read(int descriptor, void *data, size_t size) {
    struct descriptor *d = get(descriptor);
    ssize_t n = disk_pread(descriptor, data, size, d->position);

    if (n > 0)
        d->position += n;
    return n;
}

ssize_t disk_write(int descriptor, const void *data, size_t size) {
    struct descriptor *d = get(descriptor);
    ssize_t n = disk_pwrite(descriptor, data, size, d->position);

    if (n > 0)
        d->position += n;
    return n;
}

off_t disk_seek(int descriptor, off_t offset, int whence) {
    struct descriptor *d = get(descriptor);

    if (whence == SEEK_CUR)
        offset += d->position;
    else if (whence == SEEK_END)
        offset += (off_t)d->inode->size;
    if (offset < 0)
        return -EINVAL;
    return d->position = offset;
}

/* The process ends. A file system that cannot write a directory has to be mounted again, which is
 * like a power failure. After a failure in a file, the page cache stays. */
static void fail_sync(struct disk *disk, struct inode *inode) {
    disk->faults.sync_failed = true;
    disk->figures.failures++;
    if (inode->directory || disk->crashed) {
        disk_crash(disk);
        return;
    }
    inode_fail_sync(inode);
    disk_kill(disk);
}

/* A failed sync ends the real process; here the disk only says so, and nothing was synced. */
int disk_sync(int descriptor) {
    struct descriptor *d = get(descriptor);

    if (d->disk->faults.sync_fails > 0 && --d->disk->faults.sync_fails == 0) {
        fail_sync(d->disk, d->inode);
        return 0;
    }
    count_operation(d->disk);
    d->disk->figures.syncs++;
    if (!d->disk->crashed)
        inode_sync(d->inode);
    sync_names(d->disk, d->path, d->inode);
    return 0;
}

int disk_truncate(int descriptor, off_t size) {
    struct descriptor *d = get(descriptor);

    size_t before = d->inode->size;

    if ((size_t)size > before && is_full(d->disk, d->path, (size_t)size - before))
        return -ENOSPC;
    count_operation(d->disk);
    set_size(d->inode, (size_t)size);
    release_stuck(d->disk, d->inode, (size_t)size);
    if ((size_t)size < before && (d->disk->faults.log_full || d->disk->faults.state_full))
        d->disk->faults.room += before - (size_t)size;
    return 0;
}

int disk_allocate(int descriptor, off_t size) {
    struct descriptor *d = get(descriptor);

    if (d->disk->faults.log_full || d->disk->faults.state_full)
        return -ENOSPC;
    if ((size_t)size > d->inode->size)
        set_size(d->inode, (size_t)size);
    return 0;
}

int disk_punch(int descriptor, off_t offset, off_t size) {
    struct descriptor *d = get(descriptor);
    struct inode *inode = d->inode;

    check((size_t)(offset + size) >= inode->size);
    count_operation(d->disk);
    mark_dirty(inode, (size_t)offset, MIN(inode->size, inode->filled));
    clear(inode, (size_t)offset, inode->size);
    release_stuck(d->disk, inode, (size_t)offset);
    return 0;
}

int disk_rename(struct disk *disk, const char *from, const char *to) {
    struct entry *entry = find(&disk->names, from);

    if (!entry)
        return -ENOENT;
    count_operation(disk);
    entry = find(&disk->names, from);
    note(disk, CHANGE_RENAME, to, from, entry->inode);
    return 0;
}

int disk_unlink(struct disk *disk, const char *path) {
    struct entry *entry = find(&disk->names, path);

    if (!entry)
        return -ENOENT;
    count_operation(disk);
    note(disk, CHANGE_UNLINK, path, NULL, entry->inode);
    return 0;
}

int disk_mkdir(struct disk *disk, const char *path) {
    return find(&disk->names, path) ? -EEXIST : create(disk, path, true);
}

int disk_rmdir(struct disk *disk, const char *path) {
    struct entry *entry = find(&disk->names, path);
    size_t position = 0;

    if (!entry)
        return -ENOENT;
    if (!entry->inode->directory)
        return -ENOTDIR;
    if (disk_next_name(disk, path, &position))
        return -ENOTEMPTY;
    count_operation(disk);
    note(disk, CHANGE_UNLINK, path, NULL, entry->inode);
    return 0;
}

static void describe(const struct disk *disk, const struct inode *inode, struct stat *ret) {
    *ret = (struct stat){
        .st_ino = inode->number,
        .st_dev = 1 + disk->number,
        .st_mode = inode->directory ? S_IFDIR | 0700 : S_IFREG | 0600,
        .st_nlink = 1,
        .st_mtim = {(time_t)(disk->changed_at / SECOND), (long)(disk->changed_at % SECOND * 1000)},
        .st_size = (off_t)inode->size,
        .st_blksize = 4096,
        .st_blocks = (blkcnt_t)((inode->size + SECTOR_SIZE - 1) / SECTOR_SIZE),
    };
}

int disk_stat(struct disk *disk, const char *path, struct stat *ret) {
    struct entry *entry = find(&disk->names, path);

    if (!entry)
        return -ENOENT;
    describe(disk, entry->inode, ret);
    return 0;
}

int disk_fstat(int descriptor, struct stat *ret) {
    describe(get(descriptor)->disk, get(descriptor)->inode, ret);
    return 0;
}

const char *disk_path_of(int descriptor) {
    return get(descriptor)->path;
}

const char *disk_next_name(struct disk *disk, const char *directory, size_t *position) {
    while (*position < disk->names.count) {
        const char *path = disk->names.entries[(*position)++].path;

        if (in_directory(path, directory))
            return strrchr(path, '/') + 1;
    }
    return NULL;
}
