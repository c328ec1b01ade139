#include "damage.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "advice.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/memory.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "store/log/log_internal.h"
#include "store/log/log_synced.h"

enum harm { HARM_FLIP, HARM_ZEROS, HARM_NOISE, HARM_TRUNCATE, HARM_REMOVE, HARM_COUNT };

/* Positions near the end of a log file, as byte offsets. Only intact records count. */
struct tail {
    /* Start of the first record that log/synced does not cover; SIZE_MAX: none. */
    size_t unrecorded;
    size_t last_flush;
    size_t end; /* end of the last record; 0: the file has no records */
};

struct choice {
    const char *directory;
    char *path;
    unsigned seen;
};

static int consider(void *data, const char *name) {
    struct choice *choice = data;

    if (strcmp(name, "ballast") != 0 && strcmp(name, "lock") != 0 &&
        chance_one_in(++choice->seen)) {
        free(choice->path);
        choice->path = xasprintf("%s/%s", choice->directory, name);
    }
    return 0;
}

static struct tail find_tail(const char *directory, uint32_t file, const struct buffer *content) {
    struct tail tail = {.unrecorded = SIZE_MAX};
    const uint8_t *hit = content->data, *end = hit + content->size;
    uint64_t durable = UINT64_MAX;
    struct log_floor floor;

    if (log_floor_read(directory, &floor) < 0 ||
        log_synced_raise_floor(directory, &floor, NULL) < 0)
        floor.sequence = UINT64_MAX;
    for (; (hit = memmem(hit, (size_t)(end - hit), record_magic, sizeof record_magic)); hit++) {
        uint32_t offset = (uint32_t)(hit - content->data) - LIBRARY_RECORD_HEADER_SIZE;
        struct record found;

        if (record_parse(hit, (size_t)(end - hit), (struct position){file, offset}, &found) < 0)
            continue;
        if (found.sequence > floor.sequence)
            tail.unrecorded = MIN(tail.unrecorded, offset);
        if (found.durable != durable)
            tail.last_flush = offset;
        durable = found.durable;
        tail.end = (size_t)(found.content - content->data) + found.content_size;
    }
    return tail;
}

/* Corrupts data[from] to data[to - 1], and returns the offset of the first byte that changed. That
 * is after `from` if zeros were written over zeros. */
static size_t spoil(uint8_t *data, enum harm harm, size_t from, size_t to) {
    while (harm == HARM_ZEROS && from < to && data[from] == 0)
        from++;
    for (size_t i = from; i < to; i++)
        data[i] = harm == HARM_ZEROS ? 0 : data[i] ^ (uint8_t)chance_between(1, 255);
    return from;
}

static void write_back(const char *path, const uint8_t *data, size_t from, size_t to) {
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

    record("%s is overwritten from %zu to %zu", path, from, to);
    check(store_write_at(fd, data + from, to - from, (off_t)from) == 0);
    store_sync(fd);
}

/* Syncs log/synced, so that a later power failure cannot make the damage look like a torn write. */
static void persist_end(const char *directory) {
    _cleanup_free_ char *path = xasprintf("%s/" LOG_SYNCED_NAME, directory);
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd >= 0)
        store_sync(fd);
}

static void overwrite(const char *directory, const char *path, enum harm harm) {
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL;
    struct tail tail = {0};
    size_t from, to;

    check(file_load(path, 0, UINT32_MAX, &content) == 0);
    if (strstr(path, "/log/log."))
        tail = find_tail(directory, (uint32_t)strtoul(strrchr(path, '.') + 1, NULL, 10), &content);
    if (tail.end > 0 && !chance_one_in(3))
        from = tail.end - chance_latency(1, tail.end);
    else
        from = chance_one_in(2) ? chance_below(content.size) : chance_latency(1, content.size) - 1;
    to = from + (harm == HARM_FLIP ? 1 : chance_latency(1, content.size - from));
    from = spoil(content.data, harm, from, to);
    if (from < tail.end && to > tail.last_flush) {
        if (from >= tail.unrecorded)
            return;
        persist_end(directory);
    }
    write_back(path, content.data, from, to);
}

static void damage_file(const char *directory, const char *path, uint64_t size) {
    enum harm harm = size == 0 ? HARM_REMOVE : chance_below(HARM_COUNT);

    if (harm == HARM_REMOVE) {
        record("%s is removed", path);
        check(unlink(path) == 0);
    } else if (harm == HARM_TRUNCATE) {
        _cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

        record("%s is truncated", path);
        check(ftruncate(fd, (off_t)chance_below(size)) == 0);
        store_sync(fd);
    } else {
        overwrite(directory, path, harm);
    }
}

static void damage_last_log_file(const struct machine *machine) {
    _cleanup_free_ char *directory = xasprintf("%s/log", machine->directory), *path = NULL;
    uint32_t first, last;
    struct stat status;

    log_files_span(directory, &first, &last);
    path = log_file_path(directory, last);
    if (stat(path, &status) == 0 && status.st_size > 0)
        overwrite(directory, path, chance_between(HARM_FLIP, HARM_NOISE));
}

static void damage_below(const char *directory) {
    struct choice choice = {.directory = directory};
    struct stat status;

    if (store_each_entry(directory, consider, &choice) == 0 && choice.path &&
        stat(choice.path, &status) == 0) {
        if (S_ISDIR(status.st_mode))
            damage_below(choice.path);
        else
            damage_file(directory, choice.path, (uint64_t)status.st_size);
        check(store_sync_directory(directory) == 0);
    }
    free(choice.path);
}

static void prepare(struct machine *machine, bool crashes) {
    machine_crash_at_write(machine, 0);
    if (crashes && machine->node) {
        if (chance_one_in(2))
            disk_kill(machine->disk);
        machine_crash(machine, "its disk fails");
    }
    advice_excuse(EXCUSE_DAMAGE);
    machine->damaged = machine->disk_trouble = true;
}

static void remove_part(const struct machine *machine, const char *name, bool leaves_directory) {
    _cleanup_free_ char *path = xasprintf("%s/%s", machine->directory, name);

    record("%s is %s", path, leaves_directory ? "emptied" : "removed");
    check(store_remove_tree(path) == 0);
    if (leaves_directory && !store_is_missing(machine->directory, "identity"))
        check(mkdir(path, 0700) == 0);
    (void)store_sync_directory(machine->directory); /* fails if the disk was wiped */
}

void damage_remove(struct machine *machine, const char *name) {
    prepare(machine, true);
    remove_part(machine, name, false);
}

void damage_log_end(struct machine *machine) {
    _cleanup_free_ char *directory = xasprintf("%s/log", machine->directory), *path = NULL;
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL;
    enum harm harm = chance_between(HARM_FLIP, HARM_NOISE);
    struct log_floor floor;
    struct tail tail;
    size_t from, to;

    prepare(machine, false);
    check(log_floor_read(directory, &floor) == 0);
    path = log_file_path(directory, floor.file);
    check(file_load(path, 0, UINT32_MAX, &content) == 0);
    tail = find_tail(directory, floor.file, &content);
    from = chance_one_in(4) ? 0 : tail.last_flush;
    from = chance_between(from, tail.end - RECORD_HEADER_SIZE);
    to = harm == HARM_FLIP ? from + 1 : tail.end;
    write_back(path, content.data, spoil(content.data, harm, from, to), to);
}

void damage_anything(struct machine *machine) {
    static const char *const parts[] = {"", "/log", "/state", "/state"};
    uint64_t kind = chance_below(10);

    prepare(machine, kind < 3 || chance_one_in(2));
    if (kind == 0) {
        record("the disk of %s is wiped", machine->name);
        machine_wipe(machine);
    } else if (kind == 1) {
        remove_part(machine, "log", true);
        remove_part(machine, "state", true);
    } else if (kind == 2) {
        remove_part(machine, chance_one_in(2) ? "log" : "state", chance_one_in(2));
    } else if (kind < 5) {
        damage_last_log_file(machine);
    }
    for (uint64_t count = kind < 5 ? 0 : chance_latency(1, 6); count > 0; count--) {
        _cleanup_free_ char *directory =
            xasprintf("%s%s", machine->directory, parts[chance_below(4)]);

        damage_below(directory);
    }
}

void damage_state(struct machine *machine) {
    _cleanup_free_ char *directory = xasprintf("%s/state", machine->directory);
    bool removes = chance_one_in(4);

    prepare(machine, removes || chance_one_in(2));
    if (removes)
        remove_part(machine, "state", chance_one_in(2));
    for (uint64_t count = removes ? 0 : chance_latency(1, 6); count > 0; count--)
        damage_below(directory);
}

struct search {
    const char *directory, *text;
    bool *found;
};

static int spoil_text(void *data, const char *name) {
    const struct search *search = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", search->directory, name);
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL;
    struct stat status;
    const uint8_t *hit;

    check(stat(path, &status) == 0);
    if (S_ISDIR(status.st_mode))
        return store_each_entry(path, spoil_text,
                                &(struct search){path, search->text, search->found});
    check(file_load(path, 0, UINT32_MAX, &content) == 0);
    while (content.size > 0 &&
           (hit = memmem(content.data, content.size, search->text, strlen(search->text)))) {
        size_t at = (size_t)(hit - content.data);

        write_back(path, content.data, spoil(content.data, HARM_FLIP, at, at + 1), at + 1);
        *search->found = true;
    }
    return 0;
}

bool damage_text(struct machine *machine, const char *name, const char *text) {
    bool found = false;

    prepare(machine, false);
    check(spoil_text(&(struct search){machine->directory, text, &found}, name) == 0);
    return found;
}
