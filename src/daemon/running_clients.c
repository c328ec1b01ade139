#include "daemon/running_clients.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/limits.h"
#include "net/frame.h"
#include "proto/requests.h"
#include "proto/unpack.h"

enum { TIMEOUT_SECONDS = 5, LISTED_MAX = 5000, ANSWER_SIZE_MAX = 8 << 20 };

static bool send_request(int fd) {
    Raftkv__V1__ClientsRequest body = RAFTKV__V1__CLIENTS_REQUEST__INIT;
    Raftkv__V1__Request *request = REQUEST_OF(CLIENTS, clients, &body);
    _cleanup_free_ uint8_t *frame = NULL;
    size_t size;

    request->id = 1;
    body.limit = LISTED_MAX;
    frame = pack(&request->base, FRAME_HEADER_SIZE, &size);
    frame_put_header(FRAME_PLAIN, frame, size);
    size += FRAME_HEADER_SIZE;
    return send(fd, frame, size, MSG_NOSIGNAL) == (ssize_t)size;
}

static Raftkv__V1__Response *receive_response(int fd) {
    _cleanup_free_ uint8_t *data = NULL;
    ProtobufCMessage *response;
    const char *reason;
    uint32_t size;

    if (recv(fd, &size, sizeof size, MSG_WAITALL) != sizeof size || ntohl(size) > ANSWER_SIZE_MAX)
        return NULL;
    size = ntohl(size);
    data = xmalloc(size + 1);
    if (recv(fd, data, size, MSG_WAITALL) != (ssize_t)size ||
        unpack(&raftkv__v1__response__descriptor, data, size, &unpack_peer_limits, &response,
               &reason) < 0)
        return NULL;
    return (Raftkv__V1__Response *)response;
}

/* A connection that the node refuses already, or that has asked for nothing, loses nothing. It must
 * not count, or any account could hold up the node's upgrades. */
static bool is_served_anonymously(const Raftkv__V1__ClientConnection *client) {
    return client->requests > 0 && !client->needs_login && strcmp(client->user, "nobody") == 0;
}

void running_clients_find_anonymous(const struct sockaddr_storage *node, struct buffer *ports) {
    _cleanup_close_ int fd = socket(node->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    Raftkv__V1__Response *response;

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) < 0 ||
        connect(fd, (const struct sockaddr *)node, sizeof *node) < 0 || !send_request(fd))
        return;
    response = receive_response(fd);
    if (!response)
        return;
    for (size_t i = 0; response->body_case == RAFTKV__V1__RESPONSE__BODY_CLIENTS &&
                       i < response->clients->n_clients;
         i++) {
        const Raftkv__V1__ClientConnection *client = response->clients->clients[i];
        char host[ADDRESS_MAX + 1];
        unsigned port;

        if (is_served_anonymously(client) && address_split(client->address, host, &port) == 0)
            buffer_append(ports, &(in_port_t){htons((uint16_t)port)}, sizeof(in_port_t));
    }
    raftkv__v1__response__free_unpacked(response, NULL);
}
