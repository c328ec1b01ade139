/*
 * api/native: the client port, which carries protobuf requests over TCP. It decodes requests,
 * passes them to the service and limits what clients can consume; it never executes or authorizes
 * a request. It may use base, proto, net, tls, service and libuv.
 *
 * client_door: the listener for clients. Every connection is a pipeline of Request frames; answers
 * go back as they come.
 */
#pragma once

#include <uv.h>

#include "base/error.h"
#include "net/port.h"
#include "service/service.h"

struct client_door;

struct client_door_options {
    uv_loop_t *loop;
    struct service *service;
    const char *listen; /* HOST:PORT, of which the host may be a name, IPv4, IPv6 or a wildcard;
                           port 0: any free one. NULL: only client_door_adopt() brings connections */
    unsigned max_connections; /* further ones are told Busy and closed */
    struct port_budget *budget; /* may be NULL */
    unsigned max_in_flight; /* requests under way on one connection; above it the connection is not
                               read */
    struct secure_rules rules; /* the credentials stay the caller's */
    bool plain_passwords;      /* also from other machines, though they can be read on their way */
    enum status_rule status_rule;
};

/* Listens. ERROR_UNAVAILABLE with a failure that names the address and the reason (in use, no such
 * host ...). */
int client_door_open(struct client_door **ret, const struct client_door_options *options,
                     struct failure *failure);
/* Serves a connection of a port with the same TLS rules; see connection_take_over(). */
void client_door_adopt(struct client_door *door, struct connection *from, struct bytes input);
/* Takes over the two limits of the options. Connections that are open stay. */
void client_door_set_limits(struct client_door *door, unsigned max_connections,
                            unsigned max_in_flight);

/* Must take over the connection and its slot; see connection_take_over() and port_move_slot(). */
typedef void (*client_http_successor)(void *data, struct connection *connection,
                                      struct port_slot *slot, struct bytes input);
/* Passes the connections that speak HTTP to `successor`, if caller_is_known(). */
void client_door_pass_http(struct client_door *door, client_http_successor successor, void *data);
/* The port whose rules and limits those connections keep. */
struct port *client_door_tcp(struct client_door *door);

/* Also applies to open connections. Before old credentials are freed. */
void client_door_set_rules(struct client_door *door, const struct secure_rules *rules);
/* Whether it listens on loopback only, where no other machine reaches it. */
bool client_door_only_local(const struct client_door *door);
/* The port that it listens on. */
unsigned client_door_port(const struct client_door *door);
/* Open connections now. */
size_t client_door_connections(const struct client_door *door);
/* Adds what it has counted. */
void client_door_add_statistics(const struct client_door *door, struct statistics *statistics);
/* The node stops: a client without requests under way is told so and disconnected, the others when
 * they have all of their answers, or with client_door_close(). So is a client that connects from
 * now on. */
void client_door_drain(struct client_door *door);
/* Drains, and closes everything; requests under way are cancelled. `closed` is called from the loop
 * when the memory is gone. */
void client_door_close(struct client_door *door, void (*closed)(void *data), void *data);
