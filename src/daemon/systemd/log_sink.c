#include "daemon/systemd/log_sink.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/journal.h"
#include "daemon/systemd/journal_socket.h"

enum { LINE_SIZE = 2304 };

/* The lanes' threads may speak too. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static unsigned long dropped; /* messages, since the last that was taken */
static const char *node_name; /* NULL: not known yet */
static const char *journal_path;
static int journal_descriptor = -1;

/* See systemd.exec(5), $JOURNAL_STREAM. */
static bool stderr_is_journal(void) {
    const char *stream = getenv("JOURNAL_STREAM");
    uintmax_t device, inode;
    struct stat status;

    return stream && sscanf(stream, "%ju:%ju", &device, &inode) == 2 && fstat(2, &status) == 0 &&
           status.st_dev == device && status.st_ino == inode;
}

/* A journald that was restarted has a new socket. */
static bool send_to_journal(const char *const *fields, size_t count) {
    if (journal_descriptor >= 0 && journal_socket_send(journal_descriptor, fields, count))
        return true;
    if (journal_descriptor >= 0 && errno == EAGAIN)
        return false;
    if (journal_descriptor >= 0)
        close(journal_descriptor);
    journal_descriptor = journal_socket_open(journal_path);
    return journal_descriptor >= 0 && journal_socket_send(journal_descriptor, fields, count);
}

static bool write_journal(int priority, const char *message, const char *const *fields,
                          size_t count) {
    const char *all[JOURNAL_SOCKET_FIELDS_MAX];
    char text[LINE_SIZE], level[16], node[128];
    size_t n = 0;

    snprintf(text, sizeof text, "MESSAGE=%s", message);
    snprintf(level, sizeof level, "PRIORITY=%d", priority);
    all[n++] = text;
    all[n++] = level;
    all[n++] = "SYSLOG_IDENTIFIER=raftkvd";
    if (node_name) {
        snprintf(node, sizeof node, "RAFTKV_NODE=%s", node_name);
        all[n++] = node;
    }
    for (size_t i = 0; i < count && n < JOURNAL_SOCKET_FIELDS_MAX; i++)
        all[n++] = fields[i];
    return send_to_journal(all, n);
}

/* One line, written at once, and only when nobody has to be waited for: a pipe or a terminal may be
 * full. What poll() calls writable takes PIPE_BUF bytes, which are more than a line has. */
static bool write_line(int priority, const char *message, const char *const *fields, size_t count) {
    static const char *const words[] = {"emergency", "alert",  "critical", "error",
                                        "warning",   "notice", "info",     "debug"};
    struct pollfd writable = {.fd = STDERR_FILENO, .events = POLLOUT};
    char date[32], line[LINE_SIZE];
    struct timespec now;
    struct tm local;
    int length;

    (void)fields;
    (void)count;
    clock_gettime(CLOCK_REALTIME, &now);
    localtime_r(&now.tv_sec, &local);
    strftime(date, sizeof date, "%Y-%m-%d %H:%M:%S", &local);
    length = snprintf(line, sizeof line, "%s.%03ld %s: %s\n", date, now.tv_nsec / 1000000,
                      words[priority & 7], message);
    return poll(&writable, 1, 0) == 1 && writable.revents & POLLOUT &&
           write(STDERR_FILENO, line, (size_t)length) == length;
}

static void sink(void *data, int priority, const char *message, const char *const *fields,
                 size_t count) {
    bool (*write_one)(int, const char *, const char *const *, size_t) =
        journal_path ? write_journal : write_line;
    char lost[128];

    (void)data;
    pthread_mutex_lock(&mutex);
    if (dropped > 0) {
        snprintf(lost, sizeof lost, "%lu messages were dropped because the log was not being read.",
                 dropped);
        if (write_one(LOG_WARNING, lost, NULL, 0))
            dropped = 0;
    }
    if (dropped > 0 || !write_one(priority, message, fields, count))
        dropped++;
    pthread_mutex_unlock(&mutex);
}

void log_sink_install(const char *node) {
    log_sink_install_at(node, stderr_is_journal() ? "/run/systemd/journal/socket" : NULL);
}

void log_sink_install_at(const char *node, const char *journal) {
    node_name = node;
    journal_path = journal;
    journal_set_sink(sink, NULL, journal ? "journal" : "console");
}
