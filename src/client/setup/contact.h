/*
 * contact: asks one particular member, from the machine of a node. It needs neither a leader nor a
 * user's certificate. Functions return as direct_call() does.
 */
#pragma once

#include "client/setup/new_node.h"

struct contact {
    char name[MEMBER_NAME_MAX + 1]; /* empty: any node */
    char address[ADDRESS_MAX + 1];  /* of its client port */
    bool is_voter;
    bool is_running; /* the last call has reached a server, even if TLS has failed */
    bool hangs;      /* the last call has timed out after its connection was accepted */
    /* The first call with TLS sets it. Later ones send nothing to the holder of another key. */
    struct certificate_text key_id;
};

struct contacts {
    struct contact list[MEMBERS_MAX + 1]; /* a restarted node may not be in its configuration */
    size_t count;
};

/* The node of this machine. */
struct contact contact_of_node(const struct new_node *node);
/* Adds a member, unless the list is full or the name or address invalid. Returns whether it did. */
bool contacts_add(struct contacts *contacts, const char *name, const char *address, bool is_voter);

/* It signs itself a certificate with this machine's CA, or else with `spare`, which may be NULL.
 * Without either, it uses the node's certificate, or the user's. */
int contact_call(const struct new_node *node, const struct authority *spare,
                 struct contact *contact, Request *request, Response **ret,
                 struct failure *failure);
/* Returns NULL, and sets the task's failure, if there is no answer. */
Response *contact_status(const struct new_node *node, struct contact *contact, bool cluster);
