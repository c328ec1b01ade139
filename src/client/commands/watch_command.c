#include "client/commands/watch_command.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/memory.h"
#include "client/output/text.h"

enum { VARIABLE_MAX = 64 * 1024 }; /* the kernel takes 128 KiB */

/* ---- what it gets ---- */

/* Leaves the variable out for what it can't hold. Returns whether it can. */
static bool set_bytes(const char *name, const ProtobufCBinaryData *bytes) {
    char text[VARIABLE_MAX + 1];

    unsetenv(name);
    if (bytes->len > VARIABLE_MAX || (bytes->len > 0 && memchr(bytes->data, 0, bytes->len)))
        return false;
    snprintf(text, sizeof text, "%.*s", (int)bytes->len,
             bytes->len > 0 ? (const char *)bytes->data : "");
    return setenv(name, text, true) == 0;
}

static void set_number(const char *name, uint64_t number) {
    char text[21];

    snprintf(text, sizeof text, "%" PRIu64, number);
    setenv(name, text, true);
}

static void set_environment(const struct watch_command *command, const Raftkv__V1__Event *event) {
    const Raftkv__V1__KeyValue *item = event->item;
    bool is_put = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT;

    setenv("RAFTKV_EVENT", is_put ? "put" : "delete", true);
    set_number("RAFTKV_REVISION", item->modify_revision);
    unsetenv("RAFTKV_KEY_BASE64");
    if (!set_bytes("RAFTKV_KEY", &item->key)) {
        _cleanup_free_ char *encoded = text_base64(item->key.data, item->key.len);

        setenv("RAFTKV_KEY_BASE64", encoded, true);
    }
    unsetenv("RAFTKV_VALUE");
    unsetenv("RAFTKV_PREVIOUS");
    if (is_put && !command->keys_only)
        set_bytes("RAFTKV_VALUE", &item->value);
    if (event->previous && !event->previous_lost)
        set_bytes("RAFTKV_PREVIOUS", &event->previous->value);
}

/* A file in memory, so that nobody waits for a command that does not read. */
static int make_input(const struct watch_command *command, const Raftkv__V1__Event *event) {
    int fd = memfd_create("event", MFD_CLOEXEC), copy;
    struct output output = command->output;

    if (fd < 0)
        return -errno;
    copy = fcntl(fd, F_DUPFD_CLOEXEC, 3);
    output.file = copy < 0 ? NULL : fdopen(copy, "w");
    if (!output.file) {
        close(fd);
        return -ENOMEM;
    }
    if (output.json)
        output_event(&output, event, command->keys_only, command->previous);
    else if (event->item->value.len > 0)
        fwrite(event->item->value.data, 1, event->item->value.len, output.file);
    fclose(output.file);
    lseek(fd, 0, SEEK_SET);
    return fd;
}

/* ---- running it ---- */

static int start(const struct watch_command *command, int input, pid_t *ret) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    int r;

    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &command->mask);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    r = posix_spawnp(ret, command->words[0], &actions, &attributes, command->words, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return -r;
}

/* A signal from the terminal comes to the command, too; one for this process alone is passed on. */
static void wait_for_end(const struct watch_command *command, pid_t process) {
    struct pollfd entries[] = {{.fd = pidfd_open(process, 0), .events = POLLIN},
                               {.fd = command->signals, .events = POLLIN}};
    sigset_t pending;

    while (entries[0].fd >= 0 && poll(entries, 2, -1) != 0 && !entries[0].revents) {
        if (!entries[1].revents)
            continue;
        sigpending(&pending);
        if (sigismember(&pending, SIGTERM))
            kill(process, SIGTERM);
        entries[1].fd = -1;
    }
    if (entries[0].fd >= 0)
        close(entries[0].fd);
}

int watch_command_run(const struct watch_command *command, const Raftkv__V1__Event *event) {
    uint64_t revision = event->item->modify_revision;
    int input = make_input(command, event), status = 0, r;
    pid_t process;

    if (input < 0)
        return input;
    set_environment(command, event);
    r = start(command, input, &process);
    close(input);
    if (r < 0)
        return r;
    wait_for_end(command, process);
    while (waitpid(process, &status, 0) < 0 && errno == EINTR)
        continue;
    if (WIFSIGNALED(status))
        fprintf(command->errors, "raftkvctl: %s was ended by %s, at revision %" PRIu64 ".\n",
                command->words[0], strsignal(WTERMSIG(status)), revision);
    else if (WEXITSTATUS(status) != 0)
        fprintf(command->errors, "raftkvctl: %s ended with status %d, at revision %" PRIu64 ".\n",
                command->words[0], WEXITSTATUS(status), revision);
    return 0;
}
