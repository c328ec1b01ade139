#include "daemon/systemd/journal_socket.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"

int journal_socket_open(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    check(strlen(path) < sizeof address.sun_path);
    strcpy(address.sun_path, path);
    if (descriptor < 0)
        return -errno;
    if (connect(descriptor, (struct sockaddr *)&address, sizeof address) < 0) {
        int error = errno;

        close(descriptor);
        return -error;
    }
    return descriptor;
}

bool journal_socket_send(int descriptor, const void *fields, size_t size) {
    return send(descriptor, fields, size, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0;
}
