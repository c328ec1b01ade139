/*
 * contact: sends a request to one particular member, from the machine of a node. Set-up commands
 * must also work in a broken cluster, so this needs neither a leader nor a user's certificate.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

struct contact {
    char name[MEMBER_NAME_MAX + 1]; /* the expected member; empty: any node is accepted */
    char address[ADDRESS_MAX + 1];  /* the member's client address */
    bool is_voter;
    bool is_running; /* the last call reached a server, even if TLS then failed */
    bool hangs;      /* the last call has timed out after its connection was accepted */
    /* The ID of the key in the member's certificate, recorded at the first TLS connection. Later
     * calls fail if the member presents a different key. */
    struct certificate_text key_id;
};

struct contacts {
    /* The extra entry is for a restarted node, which may be missing from its own list of
     * members. */
    struct contact list[MEMBERS_MAX + 1];
    size_t count;
};

/* Returns the contact for this machine's own node. */
struct contact contact_of_node(const struct new_node *node);
/* Adds a member to the list. Returns false if the list is full, or the name or address is
 * invalid. */
bool contacts_add(struct contacts *contacts, const char *name, const char *address, bool is_voter);

/*
 * Sends the request to the member, and waits for the response. Returns 0, a positive error code or
 * a negative errno.
 *
 * The connection uses a temporary certificate that this machine's CA signs. If that CA is not
 * usable, the CA `spare` signs instead. If `spare` is NULL too, the connection uses the existing
 * certificate of the node or of the user.
 */
[[nodiscard]] int contact_call(const struct new_node *node, const struct authority *spare,
                               struct contact *contact, Request *request, Response **ret,
                               struct failure *failure);
/* Requests the member's status, and with `cluster` also that of the other members. Returns NULL,
 * and sets the task's failure, if there is no answer. */
Response *contact_status(const struct new_node *node, struct contact *contact, bool cluster);
