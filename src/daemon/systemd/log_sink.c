#include "daemon/systemd/log_sink.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/journal.h"
#include "base/list.h"
#include "daemon/systemd/journal_socket.h"

enum { LINE_SIZE = 2304, ENTRY_SIZE = 36 * 1024 };
enum {
    BURST_MESSAGES = 64, /* that the thread writes while it holds the mutex */
    PAUSE_MAX_MS = 64,
    EXIT_WAIT_MS = 2000,
};

enum delivery { DELIVERED, NO_ROOM, FAILED };

struct queued {
    struct list link;
    size_t size;
    char text[];
};

struct queue {
    struct list messages;
    size_t bytes, bytes_max;
};

/* Guards the variables below. The lanes' threads log too, and another thread empties the queues. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static unsigned long dropped; /* messages, since the last that was taken */
static const char *node_name; /* NULL: not known yet */
static const char *journal_path;
static int journal_descriptor = -1;
static struct queue own_queue = {.bytes_max = (size_t)256 * 1024};
static struct queue write_queue = {.bytes_max = (size_t)4 * 1024 * 1024};
static bool has_queues, has_thread;

/* See systemd.exec(5), $JOURNAL_STREAM. */
static bool stderr_is_journal(void) {
    const char *stream = getenv("JOURNAL_STREAM");
    uintmax_t device, inode;
    struct stat status;

    return stream && sscanf(stream, "%ju:%ju", &device, &inode) == 2 && fstat(2, &status) == 0 &&
           status.st_dev == device && status.st_ino == inode;
}

/* ---- formatting, into ENTRY_SIZE bytes; the functions return the size ---- */

static size_t format_entry(char *ret, int priority, const char *message, const char *const *fields,
                           size_t count) {
    size_t size = (size_t)snprintf(
        ret, ENTRY_SIZE, "MESSAGE=%s\nPRIORITY=%d\nSYSLOG_IDENTIFIER=raftkvd\n", message, priority);

    if (node_name)
        size += (size_t)snprintf(ret + size, ENTRY_SIZE - size, "RAFTKV_NODE=%.100s\n", node_name);
    for (size_t i = 0; i < count && size + strlen(fields[i]) + 1 < ENTRY_SIZE; i++)
        size += (size_t)snprintf(ret + size, ENTRY_SIZE - size, "%s\n", fields[i]);
    return size;
}

static size_t format_line(char *ret, int priority, const char *message) {
    static const char *const words[] = {"emergency", "alert",  "critical", "error",
                                        "warning",   "notice", "info",     "debug"};
    char date[32];
    struct timespec now;
    struct tm local;

    clock_gettime(CLOCK_REALTIME, &now);
    localtime_r(&now.tv_sec, &local);
    strftime(date, sizeof date, "%Y-%m-%d %H:%M:%S", &local);
    return (size_t)snprintf(ret, LINE_SIZE, "%s.%03ld %s: %s\n", date, now.tv_nsec / 1000000,
                            words[priority & 7], message);
}

static size_t format(char *ret, int priority, const char *message, const char *const *fields,
                     size_t count) {
    return journal_path ? format_entry(ret, priority, message, fields, count)
                        : format_line(ret, priority, message);
}

/* ---- writing ---- */

/* A journald that was restarted has a new socket. */
static enum delivery send_to_journal(const char *text, size_t size) {
    if (journal_descriptor >= 0 && journal_socket_send(journal_descriptor, text, size))
        return DELIVERED;
    if (journal_descriptor >= 0 && errno == EAGAIN)
        return NO_ROOM;
    if (journal_descriptor >= 0)
        close(journal_descriptor);
    journal_descriptor = journal_socket_open(journal_path);
    if (journal_descriptor < 0)
        return FAILED;
    if (journal_socket_send(journal_descriptor, text, size))
        return DELIVERED;
    return errno == EAGAIN ? NO_ROOM : FAILED;
}

/* One line, written at once, and only when nobody has to be waited for: a pipe or a terminal may be
 * full. What poll() calls writable takes PIPE_BUF bytes, which are more than a line has. */
static enum delivery write_line(const char *text, size_t size) {
    struct pollfd writable = {.fd = STDERR_FILENO, .events = POLLOUT};

    if (poll(&writable, 1, 0) != 1)
        return NO_ROOM;
    if (writable.revents & POLLOUT && write(STDERR_FILENO, text, size) == (ssize_t)size)
        return DELIVERED;
    return FAILED;
}

static enum delivery deliver(const char *text, size_t size) {
    enum delivery (*write_one)(const char *, size_t) = journal_path ? send_to_journal : write_line;
    static char report[ENTRY_SIZE];
    enum delivery result;
    char lost[128];

    if (dropped > 0) {
        snprintf(lost, sizeof lost, "%lu messages were dropped because the log was not being read.",
                 dropped);
        result = write_one(report, format(report, LOG_WARNING, lost, NULL, 0));
        if (result != DELIVERED)
            return result;
        dropped = 0;
    }
    return write_one(text, size);
}

/* The process ends right after a critical message, and must not wait: a failed disk may be the
 * reason. If the journal's socket is full, standard error is a second way to the journal. */
static enum delivery deliver_critical(const char *text, size_t size, const char *message) {
    char line[LINE_SIZE];

    if (deliver(text, size) == DELIVERED)
        return DELIVERED;
    if (!journal_path)
        return FAILED;
    return write_line(line, (size_t)snprintf(line, sizeof line, "<%d>%s\n", LOG_CRIT, message));
}

/* ---- the queues ---- */

/* Returns false if no message waits, or if there is no room for it. */
static bool deliver_next(void) {
    struct queue *queue = own_queue.bytes > 0 ? &own_queue : &write_queue;
    struct queued *first = list_item_after(&queue->messages, &queue->messages, 0);
    enum delivery result = first ? deliver(first->text, first->size) : NO_ROOM;

    if (result == NO_ROOM)
        return false;
    dropped += result == FAILED;
    queue->bytes -= first->size;
    free(list_pop(&queue->messages));
    return true;
}

/* Returns when the queues are empty, or at this monotonic time. The caller holds the mutex. It
 * sleeps instead of polling the socket, which another thread may replace meanwhile. */
static void empty_queues(uint64_t until) {
    unsigned pause_ms = 1;

    while (own_queue.bytes + write_queue.bytes > 0 && clock_ms(CLOCK_MONOTONIC) < until) {
        pthread_mutex_unlock(&mutex);
        usleep(pause_ms * 1000);
        pthread_mutex_lock(&mutex);
        pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS);
        for (unsigned i = 0; i < BURST_MESSAGES && deliver_next(); i++)
            pause_ms = 1;
    }
}

static void *run_thread(void *data) {
    pthread_mutex_lock(&mutex);
    empty_queues(UINT64_MAX);
    has_thread = false;
    pthread_mutex_unlock(&mutex);
    return data;
}

static void empty_queues_at_exit(void) {
    pthread_mutex_lock(&mutex);
    empty_queues(clock_ms(CLOCK_MONOTONIC) + EXIT_WAIT_MS);
    pthread_mutex_unlock(&mutex);
}

static void open_queues(void) {
    list_init(&own_queue.messages);
    list_init(&write_queue.messages);
    atexit(empty_queues_at_exit);
    has_queues = true;
}

/* Returns false if the message cannot wait. */
static bool enqueue(struct queue *queue, const char *text, size_t size) {
    struct queued *queued;
    pthread_t thread;

    if (!has_queues || queue->bytes + size > queue->bytes_max)
        return false;
    if (!has_thread) {
        if (pthread_create(&thread, NULL, run_thread, NULL) != 0)
            return false;
        pthread_detach(thread);
        has_thread = true;
    }
    queued = malloc(sizeof *queued + size);
    if (!queued)
        return false;
    queued->size = size;
    memcpy(queued->text, text, size);
    list_append(&queue->messages, &queued->link);
    queue->bytes += size;
    return true;
}

static bool is_about_writes(const char *id) {
    return strcmp(id, MESSAGE_KEY_WRITTEN) == 0 || strcmp(id, MESSAGE_KEY_WRITES_OMITTED) == 0 ||
           strcmp(id, MESSAGE_WRITES_OMITTED) == 0;
}

static void sink(void *data, int priority, const char *message, const char *const *fields,
                 size_t count) {
    struct queue *queue = count > 0 && is_about_writes(fields[0]) ? &write_queue : &own_queue;
    static char text[ENTRY_SIZE];
    enum delivery result;
    size_t size;

    (void)data;
    pthread_mutex_lock(&mutex);
    if (queue == &write_queue && !has_queues)
        open_queues();
    size = format(text, priority, message, fields, count);
    if (priority == LOG_CRIT)
        result = deliver_critical(text, size, message);
    else
        result = own_queue.bytes + queue->bytes > 0 ? NO_ROOM : deliver(text, size);
    if (result == FAILED || (result == NO_ROOM && !enqueue(queue, text, size)))
        dropped++;
    pthread_mutex_unlock(&mutex);
}

void log_sink_install(const char *node) {
    log_sink_install_at(node, stderr_is_journal() ? "/run/systemd/journal/socket" : NULL);
}

void log_sink_install_at(const char *node, const char *journal) {
    pthread_mutex_lock(&mutex);
    node_name = node;
    journal_path = journal;
    pthread_mutex_unlock(&mutex);
    journal_set_sink(sink, NULL, journal ? "journal" : "console");
}
