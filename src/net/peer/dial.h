/*
 * dial: one attempt to link to another node: its name is looked up, its addresses are connected to,
 * one is told hello and heard. What follows the welcome is the caller's.
 */
#pragma once

#include "base/error.h"
#include "cluster/host.h"
#include "proto/unpack.h"
#include "net/connection.h"
#include "net/peer/resume.h"

struct dial;

#define DIAL_NO_TIMEOUT (UINT64_MAX / 2) /* can be added to the time without overflow */

struct dial_options {
    struct network *network;
    const char *address; /* copied */
    const struct identity *self;
    Raftkv__V1__LinkPurpose purpose;
    uint64_t expected; /* member id, for purpose MEMBER */
    /* Its name and address in the configuration, or NULL. They must outlive the dial. */
    const char *expected_name, *expected_address;
    uint64_t timeout_ms; /* for each of its name, the connection, TLS and the welcome */
    uint64_t first;      /* the place of the address to begin with, modulo their number */
    /* Is used if the name does not resolve within HELLO_TIMEOUT_MS. May be NULL. It must outlive
     * the dial. */
    const struct sockaddr_storage *fallback;

    /* Whether this welcome ends the dial; otherwise the other addresses have their turn. May be
     * NULL. */
    bool (*accepts)(void *data, const struct identity *identity,
                    const struct announce_reply *announced);
    /* The welcome came; with the answer, for purpose ANNOUNCE, and otherwise NULL. Until the dial
     * is closed, the connection may be used to send. */
    void (*up)(void *data, const struct identity *identity, const struct announce_reply *announced);
    /* As events->turn() of a connection, once it is up. May be NULL. */
    void (*turn)(void *data, struct connection *connection);
    /*
     * It could not be reached, refused (with the refusal's own code), or the link broke: the
     * failure names the address and the reason. The dial is gone. Never called within dial_start().
     */
    void (*failed)(void *data, const struct failure *failure);
    /* Precedes failed() if the node has refused with its identity. It must not close the dial. May
     * be NULL. */
    void (*refused)(void *data, const struct identity *by);
    /* Precedes failed() if a connection or hello was refused or closed, and no hello was left
     * waiting, as a paused node would leave it. It must not close the dial. May be NULL. */
    void (*rejected)(void *data);
    /* Precedes failed() if no machine has reacted at any address. That of a paused node reacts
     * until its listen backlog is full. It must not close the dial. May be NULL. */
    void (*not_reached)(void *data);
    /* Bytes have reached the node. Needed for purpose MEMBER. */
    void (*receipt)(void *data);
    /* As events->distrusted() of a connection. Needed if the dial stays open after up(). */
    void (*distrusted)(void *data);
    void *data;
};

struct dial *dial_start(const struct dial_options *options);
/* No callback follows. Takes NULL; returns NULL. */
struct dial *dial_close(struct dial *dial);
/* Of a dial that is up. */
struct connection *dial_connection(struct dial *dial);
/* What the node has offered in its welcome. */
struct resume_offer *dial_offer(struct dial *dial);
/* The address from which the welcome came, without its port. */
const struct sockaddr_storage *dial_reached_address(const struct dial *dial);
/* Whether it has a connection, and waits for the answer to its hello. Takes NULL. */
bool dial_awaits_welcome(const struct dial *dial);
/* Whether the name is resolved, but no address has accepted the connection yet. */
bool dial_is_connecting(const struct dial *dial);
/* Closes a dial that is up, as connection_finish() does. When finished() is called, the dial is
 * gone, and a receiver that is alive has read everything. */
void dial_finish(struct dial *dial, void (*finished)(void *data));
