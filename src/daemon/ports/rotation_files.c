/*
 * The sandbox of a node's unit keeps the node from writing to /etc. The node therefore passes each
 * rotation request to raftkv-rotate.socket. That socket's service checks the request again, and
 * writes only the files of this node and of the CA. The service gives the Unix user raftkv no power
 * beyond what the CA's key already gives it.
 */
#include "daemon/ports/rotation_files.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "config/parser.h"
#include "tls/rotation/stages.h"

#define SOCKET_PATH "/run/raftkv-rotate.socket"
#define SUCCESS "OK"

enum { TIMEOUT_S = 10 }; /* the watchdog stops a node whose lane is blocked for much longer */

bool rotation_files_are_writable(const char *node) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", node);

    return access(directory, W_OK) == 0 &&
           (access(CONFIG_AUTHORITY_DIRECTORY, W_OK) == 0 || errno == ENOENT);
}

bool rotation_files_are_obsolete(const char *node) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", node);

    return rotation_is_obsolete(directory, CONFIG_AUTHORITY_DIRECTORY);
}

static int install(const char *node, struct bytes packed, struct failure *failure) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", node);

    if (packed.size == 0)
        return rotation_files_are_obsolete(node) ? rotation_delete(directory, failure) : 0;
    return rotation_install(packed, directory, CONFIG_AUTHORITY_DIRECTORY, failure);
}

static int ask_service(const char *node, struct bytes packed, struct buffer *answer) {
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = SOCKET_PATH};
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int r;

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) < 0 ||
        connect(fd, (const struct sockaddr *)&address, sizeof address) < 0)
        return -errno;
    r = fd_write(fd, (struct bytes){(const uint8_t *)node, strlen(node) + 1})
            ?: fd_write(fd, packed);
    if (r < 0)
        return r;
    if (shutdown(fd, SHUT_WR) < 0)
        return -errno;
    r = fd_read(fd, answer, sizeof(struct failure));
    return r == 0 && answer->size == 0 ? -ECONNRESET : r;
}

bool rotation_socket_exists(void) {
    return path_exists(SOCKET_PATH);
}

int rotation_files_change(const char *node, struct bytes packed, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer answer = BUFFER_NULL;
    int r;

    if (rotation_files_are_writable(node))
        return install(node, packed, failure);
    r = ask_service(node, packed, &answer);
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           SOCKET_PATH " does not answer: %s. " RESTART_SOCKET ".", strerror(-r));
    if (bytes_compare(buffer_bytes(&answer), text_bytes(SUCCESS)) == 0)
        return 0;
    return failure_set(failure, ERROR_INTERNAL, "%.*s", (int)answer.size, (char *)answer.data);
}

int rotation_files_serve(int fd) {
    _cleanup_(secret_buffer_deinit) struct buffer request = BUFFER_NULL;
    struct failure failure;
    const char *node;
    size_t start;
    int r = fd_read(fd, &request, MEMBER_NAME_MAX + 1 + ROTATION_SIZE_MAX);

    if (r < 0)
        return r;
    node = (const char *)request.data;
    if (request.size == 0 || !memchr(node, 0, request.size) || !member_name_valid(node))
        return fd_write(fd, text_bytes("The request must start with the name of a node."));
    start = strlen(node) + 1;
    r = install(node, (struct bytes){request.data + start, request.size - start}, &failure);
    return fd_write(fd, text_bytes(r == 0 ? SUCCESS : failure.message));
}
