/* local_cluster: the cluster of this machine's node, for signing and revoking certificates. */
#pragma once

#include "raftkvctl/transport/route.h"
#include "raftkvctl/transport/transport.h"
#include "tls/certificates/certificates.h"

/* A connection to the local node's cluster. It must not be moved in memory once it is open. */
struct local_cluster {
    bool exists;                 /* this machine has a node that uses the CA */
    struct transport *transport; /* NULL: the cluster cannot be used, as `failure` says */
    Response *access, *invitations;
    Response *status; /* of all members; NULL until local_cluster_read_status() */
    struct failure failure;
    struct route route;
};

/* Finds the node on this machine that uses the CA in the directory `authority`, and connects to its
 * cluster: over D-Bus, or else over TCP to any member. If `authority` is the default directory and
 * the CA's key is missing, any node that "raftkvctl init" or "raftkvctl join" has set up matches.
 * On failure, cluster->transport is NULL. */
void local_cluster_open(struct local_cluster *cluster, const char *authority);
/* Like local_cluster_open(), but also accepts a CA that no node can read, such as one that replaces
 * the cluster's by hand. A local node with automatic renewal must trust that CA. */
void local_cluster_open_to_sign(struct local_cluster *cluster, const char *authority);
void local_cluster_close(struct local_cluster *cluster);

enum holder_state {
    HOLDER_UNCHECKED, /* the name could not be looked up, because no node has answered */
    HOLDER_UNKNOWN,
    HOLDER_KNOWN, /* the cluster has a user, member, invitation or revocation of this name */
};

struct holder_record {
    enum holder_state state;
    /* The time at which an invitation for this name was last used to get a certificate, or 0. */
    int64_t last_issued;
    int64_t revoked_until; /* as in User */
};

struct holder_record local_cluster_look_up(struct local_cluster *cluster,
                                           const struct subject *holder);

/* Sends an UpdateCertificates request to the cluster, and then refreshes cluster->access. An error
 * is described in cluster->failure. */
[[nodiscard]] int local_cluster_update(struct local_cluster *cluster,
                                       Raftkv__V1__UpdateCertificatesRequest *body);
/* These two also describe an error in cluster->failure. */
[[nodiscard]] int local_cluster_end_invitations(struct local_cluster *cluster,
                                                const struct subject *holder);
[[nodiscard]] int local_cluster_read_status(struct local_cluster *cluster);
