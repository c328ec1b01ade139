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
    char endpoint[ADDRESS_MAX + 1];       /* where clients on the node's machine connect */
    char peer_address[ADDRESS_MAX + 1];   /* the advertised peer address */
    char client_address[ADDRESS_MAX + 1]; /* the advertised client address */
    char listeners[NODE_PORT_COUNT][LISTEN_ADDRESSES_MAX * (ADDRESS_MAX + 1)];
    uint64_t lifetime_ms;    /* the lifetime of certificates */
    bool renews_certificate; /* the node has SigningDirectory= */
    bool admits_strangers;   /* clients without a certificate may connect */
};

/*
 * Reads the node's file and its drop-ins. Returns 0 or ERROR_INVALID_ARGUMENT.
 *
 * Set `is_new` if the file is yet to be written. The function then returns ERROR_ALREADY_EXISTS if
 * a drop-in would override the file's addresses or certificates, or would start a cluster in
 * another way.
 */
[[nodiscard]] int setup_options_load(struct setup_options *ret, const char *name, const char *file,
                                     bool is_new, struct failure *failure);

/* Returns 0 if CertificateLifetimeSec= accepts this value, and otherwise ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int setup_options_check_lifetime(uint64_t lifetime_ms, struct failure *failure);
