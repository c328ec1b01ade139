#include "net/caller.h"

#include <netdb.h>
#include <stdio.h>

#include "base/limits.h"
#include "base/socket_address.h"
#include "net/listen.h"
#include "tls/certificates/serial.h"

static bool is_same_machine(const struct sockaddr_storage *a, const struct sockaddr_storage *b) {
    const struct sockaddr_in6 *a6 = (const void *)a, *b6 = (const void *)b;
    const struct sockaddr_in *a4 = (const void *)a, *b4 = (const void *)b;

    if (a->ss_family != b->ss_family)
        return false;
    return a->ss_family == AF_INET6 ? IN6_ARE_ADDR_EQUAL(&a6->sin6_addr, &b6->sin6_addr)
                                    : a4->sin_addr.s_addr == b4->sin_addr.s_addr;
}

static bool is_local(const uv_tcp_t *tcp) {
    struct sockaddr_storage from = {0}, to = {0};
    int from_size = sizeof from, to_size = sizeof to;

    return uv_tcp_getpeername(tcp, (struct sockaddr *)&from, &from_size) == 0 &&
           uv_tcp_getsockname(tcp, (struct sockaddr *)&to, &to_size) == 0 &&
           (socket_address_is_loopback(&from) || is_same_machine(&from, &to));
}

bool caller_is_exposed(const struct connection *connection) {
    return !connection_is_secure(connection) && !is_local(&connection->tcp);
}

bool caller_is_outsider(const struct connection *connection) {
    return !is_local(&connection->tcp) ||
           (connection_is_secure(connection) && !caller_user(connection)[0]);
}

const char *caller_objection(const struct connection *connection) {
    return socket_owner_objection(connection->secure.owner);
}

bool caller_is_known(const struct connection *connection) {
    const struct secure_rules *rules = &connection->network->rules;
    const struct secure *secure = &connection->secure;

    if (secure->tls)
        return !tls_is_guest(secure->tls) && tls_peer_certificate(secure->tls);
    return !rules->credentials && rules->guards_plain && secure->owner == SOCKET_OWNER_TRUSTED;
}

const char *caller_user(const struct connection *connection) {
    const char *name = connection_peer_name(connection);

    return name && strlen(name) <= USER_NAME_MAX ? name : "";
}

static X509 *certificate_of_user(const struct connection *connection) {
    return caller_user(connection)[0] ? tls_peer_certificate(connection->secure.tls) : NULL;
}

struct certificate_id caller_certificate_id(const struct connection *connection) {
    const struct tls *tls = connection->secure.tls;
    const char *name = tls ? tls_peer_name(tls) : NULL;

    if (!name || !name[0] || strlen(name) > USER_NAME_MAX)
        return (struct certificate_id){0};
    return certificate_identify(tls_peer_certificate(tls));
}

struct client_certificate caller_certificate(const struct connection *connection) {
    X509 *shown = certificate_of_user(connection);
    int64_t expires;

    if (!shown)
        return (struct client_certificate){0};
    expires = certificate_seconds(X509_get0_notAfter(shown));
    return (struct client_certificate){
        .issuer = certificate_issuer_id(shown),
        .expires = expires,
        .warn_from = tls_client_rereads(connection->secure.tls)
                         ? 0
                         : certificate_warn_from(expires, expires - certificate_start(shown)),
        .is_local = is_local(&connection->tcp),
    };
}

void caller_address(const struct connection *connection, char *text, size_t size) {
    struct sockaddr_storage address = {0};
    char host[64], port[8];

    if (connection_peer_address(connection, &address) < 0 ||
        getnameinfo((struct sockaddr *)&address, sizeof address, host, sizeof host, port,
                    sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        text[0] = '\0';
    else
        snprintf(text, size, address.ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
}
