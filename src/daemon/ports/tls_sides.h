/* tls_sides: finds the TLS files and the TLS policy for each side of a node in its configuration. A
 * side is a group of connections that use the same certificate. */
#pragma once

#include "config/options.h"
#include "tls/credentials.h"

enum tls_side {
    SIDE_NODE,     /* for peers and, under raftkv's rules, for clients */
    SIDE_OUTGOING, /* for the node's outgoing links, only with OutgoingCertificate= */
    SIDE_ETCD,     /* for the etcd port and, with EtcdRules=yes, for all clients */
    SIDES
};

/*
 * Loads the TLS files of one side. Files that the options do not name are taken from
 * $CREDENTIALS_DIRECTORY, or else from the directory NAME next to the configuration `file`. With
 * EtcdRules=yes there is no such search, and `previous` is used as in struct tls_files.
 *
 * *ret is NULL if the side has no certificate. Returns 0, or ERROR_INVALID_ARGUMENT with a failure.
 */
[[nodiscard]] int tls_side_load(const struct options *options, const char *file, enum tls_side side,
                                const struct tls_credentials *previous,
                                struct tls_credentials **ret, struct failure *failure);
/* Returns a number that changes whenever the files that tls_side_load() would read change. With
 * EtcdRules=yes, the CA files are left out (refresh.h). Like tls_side_load(), it may run on any
 * thread. */
uint32_t tls_side_stamp(const struct options *options, const char *file, enum tls_side side);
/* Whether the files that may hold CRLs are too large to be loaded on the event loop. */
bool tls_sides_have_long_crls(const struct options *options, const char *file);
