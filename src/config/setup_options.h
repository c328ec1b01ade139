/* What raftkvctl init, join and certificate need to know of a node's configuration. */
#pragma once

#include <limits.h>
#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"

enum node_port {
    NODE_PORT_CLIENTS,
    NODE_PORT_PEERS,
    NODE_PORT_ETCD,
    NODE_PORT_METRICS,
    NODE_PORT_COUNT
};

struct setup_options {
    char data_directory[PATH_MAX];
    char endpoint[ADDRESS_MAX + 1];       /* at which its own machine reaches the node */
    char peer_address[ADDRESS_MAX + 1];   /* the advertised peer address */
    char client_address[ADDRESS_MAX + 1]; /* the advertised client address */
    char listeners[NODE_PORT_COUNT][LISTEN_ADDRESSES_MAX * (ADDRESS_MAX + 1)];
    uint64_t lifetime_ms;    /* of certificates */
    bool renews_certificate; /* it has SigningDirectory= */
    bool admits_strangers;   /* clients without a certificate may connect */
};

/*
 * Reads the node's file and its drop-ins. Returns 0 or ERROR_INVALID_ARGUMENT. If the file is yet
 * to be written, a drop-in that would override its addresses or certificates, or that starts a
 * cluster in another way, gives ERROR_ALREADY_EXISTS.
 */
int setup_options_load(struct setup_options *ret, const char *name, const char *file, bool is_new,
                       struct failure *failure);

/* Returns 0, or ERROR_INVALID_ARGUMENT unless CertificateLifetimeSec= accepts this value. */
int setup_options_check_lifetime(uint64_t lifetime_ms, struct failure *failure);
