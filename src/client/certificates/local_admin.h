/*
 * local_admin: a certificate for root on a node from init or join. Root has none there, because
 * most commands can use D-Bus, but it has the CA's key. The commands that need TCP sign a
 * certificate for the user admin with it. Its key never leaves the memory of the process.
 */
#pragma once

#include "client/core/options.h"

struct local_admin {
    bool is_open;
    int fd; /* a file in memory, with the certificate and its key */
    uint64_t next_at;
};

/*
 * Gives the client such a certificate if it needs one and the CA can sign. Call it before the first
 * request and then regularly, so that the certificate follows the clock and a new CA.
 */
void local_admin_update(struct local_admin *admin, const struct arguments *arguments,
                        struct raftkv_client *client);
