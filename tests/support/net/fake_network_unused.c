/* The functions that the links call, but that have nothing to do on the fake network: those for
 * TLS, flow control and measurements. */
#include <stdio.h>

#include "base/connector.h"
#include "net/connection.h"
#include "net/listen.h"
#include "net/origin.h"
#include "net/recheck.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

void secure_network_init(struct network *network, size_t handshakes_max) {
}

enum socket_owner secure_find_owner(const struct connection *connection) {
    return SOCKET_OWNER_TRUSTED;
}

void recheck_all(struct network *network) {
}

struct origin_check *origin_check_start(const struct connection *connection,
                                        void (*done)(void *data, bool passed), void *data) {
    return NULL;
}

struct origin_check *origin_check_cancel(struct origin_check *origin) {
    return NULL;
}

void connector_repeat(struct connector *connector, uint64_t now) {
}

bool connection_wants_tls(const struct connection *connection) {
    return false;
}

bool connection_is_secure(const struct connection *connection) {
    return false;
}

const char *connection_peer_name(const struct connection *connection) {
    return NULL;
}

void connection_describe(const struct connection *connection, char *text, size_t size) {
    snprintf(text, size, "a fake address");
}

uint64_t connection_round_trip(const struct connection *c, uint64_t age_ms) {
    return 0;
}

size_t connection_room(const struct connection *c, unsigned ms) {
    return SIZE_MAX;
}

size_t connection_pending(const struct connection *connection) {
    return 0;
}

void connection_reserve(struct connection *connection, size_t size) {
}

void connection_end_turns(struct connection *connection) {
}

void connection_pause(struct connection *connection) {
}

void connection_resume(struct connection *connection) {
}
