#include "daemon/temporary.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/memory.h"
#include "daemon/cleaner.h"
#include "net/listen.h"

/* Returns a free port, or a negative errno. The socket stays bound, so that the kernel gives the
 * port to nobody else. It never listens, so the node can bind the same port with SO_REUSEADDR. */
static int reserve_port(int *ret_socket) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_storage storage = {0};
    int r;

    memcpy(&storage, &address, sizeof address);
    *ret_socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    r = *ret_socket < 0 ? -errno : listen_bind_socket(*ret_socket, &storage);
    if (r < 0)
        return r;
    if (getsockname(*ret_socket, (struct sockaddr *)&address, &(socklen_t){sizeof address}) < 0)
        return -errno;
    return ntohs(address.sin_port);
}

int temporary_create(struct temporary *temporary, struct failure *failure) {
    const char *variable = getenv("TMPDIR"), *parent = variable && *variable ? variable : "/tmp";
    _cleanup_free_ char *pattern = xasprintf("%s/raftkv-XXXXXX", parent), *text = NULL;
    const int clients = reserve_port(&temporary->clients), peers = reserve_port(&temporary->peers);
    const int etcd = reserve_port(&temporary->etcd);
    int r = MIN(MIN(clients, peers), etcd);

    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot find a free port on 127.0.0.1: %s.",
                           strerror(-r));
    r = cleaner_create_directory(pattern);
    if (r < 0 || !(temporary->directory = realpath(pattern, NULL)))
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "Cannot create a directory in %.200s: %s. Set $TMPDIR to another place.",
                           parent, strerror(r < 0 ? -r : errno));
    temporary->file = xasprintf("%s/node.conf", temporary->directory);
    temporary->data = xasprintf("%s/data", temporary->directory);
    text = xasprintf("[Node]\nDataDirectory=\"%s\"\nListenClients=127.0.0.1:%d\n"
                     "ListenPeers=127.0.0.1:%d\nListenEtcd=127.0.0.1:%d\n"
                     "Bootstrap=yes\nBootstrapWaitSec=0\n",
                     temporary->data, clients, peers, etcd);
    r = file_save(temporary->file, text_bytes(text), &(struct file_options){.mode = 0600});
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot write %.200s: %s.", temporary->file,
                           strerror(-r));
    return 0;
}

void temporary_remove(struct temporary *temporary) {
    cleaner_finish();
    if (temporary->clients >= 0)
        close(temporary->clients);
    if (temporary->peers >= 0)
        close(temporary->peers);
    if (temporary->etcd >= 0)
        close(temporary->etcd);
    free(temporary->directory);
    free(temporary->file);
    free(temporary->data);
}
