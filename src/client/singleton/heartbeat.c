#include "client/singleton/heartbeat.h"

#include <stdarg.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/cleanup.h"
#include "library/internal.h"

enum { INTERVAL_MS = 250 };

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

static bool send_message(const char *path, const char *message) {
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    return fd >= 0 && sendto(fd, message, strlen(message), MSG_NOSIGNAL,
                             (struct sockaddr *)&address, sizeof address) >= 0;
}

void heartbeat_send(struct heartbeat *heartbeat, bool is_ending) {
    const char *path = getenv("NOTIFY_SOCKET");
    _cleanup_free_ char *message = NULL;
    bool becomes_ready = heartbeat->is_ready && !heartbeat->reported_ready;

    if (!path || loop_now() < heartbeat->next_at)
        return;
    heartbeat->next_at = loop_now() + INTERVAL_MS;
    message =
        xasprintf("WATCHDOG=1\nSTATUS=%s%s%s", heartbeat->status, becomes_ready ? "\nREADY=1" : "",
                  is_ending ? "\nEXTEND_TIMEOUT_USEC=30000000" : "");
    if (send_message(path, message))
        heartbeat->reported_ready = heartbeat->is_ready;
}
