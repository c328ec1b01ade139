/* etcd_rules: the TLS credentials of a node with EtcdRules=yes. */
#pragma once

#include "config/options.h"
#include "tls/credentials.h"

enum tls_side {
    SIDE_PEERS,
    SIDE_OUTGOING, /* only with OutgoingCertificate= */
    SIDE_CLIENTS,
    SIDES
};

/* *ret is NULL if the side has no certificate. For `previous`, see
 * tls_credentials_load_with_policy(). Returns 0, or ERROR_INVALID_ARGUMENT with a failure. */
int etcd_rules_load(const struct options *options, enum tls_side side,
                    const struct tls_credentials *previous, struct tls_credentials **ret,
                    struct failure *failure);
/* A number that changes with the side's certificate, key and CRL files. On any thread. */
uint32_t etcd_rules_stamp(const struct options *options, enum tls_side side);
