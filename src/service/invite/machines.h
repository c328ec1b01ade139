/*
 * machines: the certificates with which clients have connected to this node, so that a rotation of
 * the CA can wait for each machine of a user. They are kept only in memory.
 */
#pragma once

#include "cluster/certificate_id.h"
#include "service/core/clients.h"

enum { CLIENT_MACHINES_MAX = 10000 };

struct client_machine {
    /* `user`, `id` and `address` identify the machine. Within `id`, only the field `invitation`
     * counts: a renewed certificate keeps its invitation, and each key has a different
     * invitation. */
    char user[USER_NAME_MAX + 1];
    struct certificate_id id;
    char address[sizeof((struct asker *)NULL)->address];

    struct client_certificate certificate; /* of its latest connection */
    struct {
        uint64_t issuer; /* the CA, as in client_certificate.issuer */
        uint64_t at;     /* host time at which a certificate of the CA was last seen */
    } presented[2];      /* its last two CAs, the latest first */
    size_t connections;
    uint64_t left_at; /* host time at which its last connection ended */
    struct list link;
};

struct client_machines {
    void *tree;            /* for tsearch() */
    struct list connected; /* machines with a connection */
    struct list idle;      /* machines without one, the longest idle first */
    size_t count;
};

void machines_init(struct client_machines *machines);
void machines_deinit(struct client_machines *machines);
/* Marks the client's machine as idle if this was its last connection. */
void machines_client_closed(struct service *service, struct service_client *client);

/* Notes that the machine has a certificate of this CA now. */
void machine_note_issuer(struct client_machine *machine, uint64_t issuer, uint64_t now);
/* Returns the milliseconds since the machine last had a certificate of this CA, or UINT64_MAX if
 * none is recorded. */
uint64_t machine_issuer_age(const struct client_machine *machine, uint64_t issuer, uint64_t now);
