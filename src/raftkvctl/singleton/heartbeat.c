#include "raftkvctl/singleton/heartbeat.h"

#include <errno.h>
#include <stdarg.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <systemd/sd-daemon.h>

#include "base/cleanup.h"
#include "library/internal.h"

enum { INTERVAL_MAX_MS = 5000, RETRY_MS = 50 };

void log_event(int priority, const char *format, ...) {
    char message[2048] = "";
    _cleanup_free_ char *line = NULL;
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    message[strcspn(message, "\n")] = '\0';
    line = xasprintf("<%d>%s\n", priority, message);
    if (send(STDERR_FILENO, line, strlen(line), MSG_DONTWAIT | MSG_NOSIGNAL) < 0 &&
        errno == ENOTSOCK)
        fprintf(stderr, "%s\n", message);
}

void heartbeat_set_status(struct heartbeat *heartbeat, const char *format, ...) {
    char status[sizeof heartbeat->status] = "";
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(status, sizeof status, format, arguments);
    va_end(arguments);
    status[strcspn(status, "\n")] = '\0'; /* a further line would be an instruction to systemd */
    if (strcmp(status, heartbeat->status) != 0)
        heartbeat->next_at = 0;
    memcpy(heartbeat->status, status, sizeof status);
}

void heartbeat_set_warning(struct heartbeat *heartbeat, const char *warning) {
    if (strncmp(warning, heartbeat->warning, sizeof heartbeat->warning - 1) == 0)
        return;
    snprintf(heartbeat->warning, sizeof heartbeat->warning, "%s", warning);
    heartbeat->next_at = 0;
    if (*warning)
        log_event(LOG_WARNING, "%s", warning);
}

/* Returns the interval between notifications. It is as long as the watchdog allows, because systemd
 * handles notifications before it runs its jobs, so frequent notifications would delay the jobs. */
static uint64_t interval_ms(void) {
    uint64_t watchdog_us;

    if (sd_watchdog_enabled(false, &watchdog_us) <= 0)
        return INTERVAL_MAX_MS;
    return MIN(watchdog_us / 1000 / 3, INTERVAL_MAX_MS);
}

static bool send_message(const char *path, const char *message) {
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    return fd >= 0 && sendto(fd, message, strlen(message), MSG_NOSIGNAL,
                             (struct sockaddr *)&address, sizeof address) >= 0;
}

uint64_t heartbeat_send(struct heartbeat *heartbeat, bool is_ending) {
    const char *path = getenv("NOTIFY_SOCKET");
    _cleanup_free_ char *message = NULL;
    bool has_warning = *heartbeat->status && *heartbeat->warning;
    bool becomes_ready = heartbeat->is_ready && !heartbeat->reported_ready;

    if (!path)
        return LOOP_NEVER;
    if (loop_now() < heartbeat->next_at && !becomes_ready)
        return heartbeat->next_at;
    message = xasprintf("WATCHDOG=1\nSTATUS=%s%s%s%s%s", heartbeat->status,
                        has_warning ? "; warning: " : "", has_warning ? heartbeat->warning : "",
                        becomes_ready ? "\nREADY=1" : "",
                        is_ending ? "\nEXTEND_TIMEOUT_USEC=30000000" : "");
    if (!send_message(path, message))
        return loop_now() + RETRY_MS;
    heartbeat->reported_ready = heartbeat->is_ready;
    heartbeat->next_at = loop_now() + interval_ms();
    return heartbeat->next_at;
}
