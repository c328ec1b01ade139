#include "raftkvctl/singleton/run_files.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

#define KEY_VARIABLE "RAFTKV_LOCK_KEY='"

enum { LOCK_TRIES = 20, LOCK_PAUSE_US = 100000 };

#define DROP_IN_DIRECTORY "/run/systemd/system/%s.d"
#define GENERATED_DROP_IN "/run/systemd/generator/%s.d/zz-raftkv-singleton-enabled.conf"
#define GENERATED_ASSERTION "AssertPathExists=" RUN_DIRECTORY "/"

static char *path_of(const char *unit, const char *suffix) {
    return xasprintf(RUN_DIRECTORY "/%s.%s", unit, suffix);
}

static int save(const char *path, const char *text) {
    return file_save(path, text_bytes(text), &(struct file_options){.mode = 0644});
}

int run_file_write(const char *unit, const char *suffix, const char *text) {
    _cleanup_free_ char *path = path_of(unit, suffix);

    return save(path, text);
}

void run_file_remove(const char *unit, const char *suffix) {
    _cleanup_free_ char *path = path_of(unit, suffix);

    unlink(path);
}

bool run_file_exists(const char *unit, const char *suffix) {
    _cleanup_free_ char *path = path_of(unit, suffix);

    return path_exists(path);
}

int run_file_lock(const char *unit, const char *suffix) {
    _cleanup_free_ char *path = path_of(unit, suffix);
    int fd;

    if (mkdir(RUN_DIRECTORY, 0755) < 0 && errno != EEXIST)
        return -errno;
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    /* Try several times, because the generator takes this lock briefly. */
    for (int tries = 1; flock(fd, LOCK_EX | LOCK_NB) < 0; tries++) {
        if (tries == LOCK_TRIES)
            return -errno;
        usleep(LOCK_PAUSE_US);
    }
    return 0;
}

int variables_publish(const char *unit, uint64_t token, const char *key) {
    _cleanup_free_ char *text =
        xasprintf("RAFTKV_LOCK_TOKEN=%" PRIu64 "\nRAFTKV_LOCK_NAME='%s'\n" KEY_VARIABLE "%s'\n",
                  token, unit, key);

    return run_file_write(unit, "env", text);
}

char *variables_load_key(const char *unit) {
    _cleanup_free_ char *path = path_of(unit, "env");
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    const char *key =
        file_load(path, 0, 4096, &text) < 0 ? NULL : strstr((char *)text.data, KEY_VARIABLE);

    if (!key)
        return NULL;
    key += strlen(KEY_VARIABLE);
    return xasprintf("%.*s", (int)strcspn(key, "'"), key);
}

int deadlines_publish(const char *unit, struct deadlines deadlines) {
    _cleanup_free_ char *text =
        xasprintf("%" PRIu64 " %" PRIu64 "\n", deadlines.stop_at, deadlines.kill_at);

    return run_file_write(unit, "lease", text);
}

bool deadlines_load(const char *unit, struct deadlines *ret) {
    _cleanup_free_ char *path = path_of(unit, "lease");
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    char *rest;
    int r = file_load(path, 0, 4096, &text);

    if (r == -ENOENT)
        return false;
    ret->stop_at = strtoull(r < 0 ? "" : (const char *)text.data, &rest, 10);
    ret->kill_at = strtoull(rest, NULL, 10);
    if (ret->kill_at < ret->stop_at)
        ret->stop_at = ret->kill_at;
    return true;
}

bool drop_in_exists(const char *target) {
    _cleanup_free_ char *path = xasprintf(DROP_IN_DIRECTORY "/" DROP_IN_NAME, target);

    return path_exists(path);
}

int drop_in_write(const char *unit, const char *target) {
    _cleanup_free_ char *directory = xasprintf(DROP_IN_DIRECTORY, target);
    _cleanup_free_ char *path = xasprintf("%s/" DROP_IN_NAME, directory);
    _cleanup_free_ char *service =
        xasprintf("\n[Service]\nEnvironmentFile=-" RUN_DIRECTORY "/%s.env\n", unit);
    _cleanup_free_ char *text =
        xasprintf("# Written by raftkv-singleton@.service; see raftkvctl(1).\n"
                  "[Unit]\nAssertPathExists=!" RUN_DIRECTORY "/%s.standby\n%s",
                  unit, strcmp(strrchr(target, '.'), ".service") == 0 ? service : "");
    _cleanup_(buffer_deinit) struct buffer old = BUFFER_NULL;

    /* Leave an identical file alone. Rewriting it would make systemctl ask for a reload. */
    if (file_load(path, 0, 4096, &old) >= 0 && strcmp((const char *)old.data, text) == 0)
        return 0;
    if (mkdir(directory, 0755) < 0 && errno != EEXIST)
        return -errno;
    return save(path, text);
}

char *generator_find_owner(const char *target) {
    _cleanup_free_ char *path = xasprintf(GENERATED_DROP_IN, target);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    const char *start, *end;

    if (file_load(path, 0, 4096, &text) < 0)
        return NULL;
    start = strstr((const char *)text.data, GENERATED_ASSERTION);
    if (!start)
        return NULL;
    start += strlen(GENERATED_ASSERTION);
    end = strstr(start, ".lease\n");
    return end ? xasprintf("%.*s", (int)(end - start), start) : NULL;
}
