/*
 * replaced: keeps a client away from clusters that a recovery or a restore has replaced.
 *
 * 1. A node of the new cluster names the old ones in its first response on a connection. The client
 *    saves them before the program sees that response.
 * 2. A client that knows of a replaced cluster asks each node for its cluster ID before it sends a
 *    call. The nodes of the old cluster know nothing of their replacement, and may run any release.
 *
 * A cluster can replace only clusters with the same CA, because a cluster with another CA may be a
 * staging copy. Clusters are distinguished by their IDs and not by their revisions, because
 * --continue-revisions repeats revisions.
 */
#include <inttypes.h>

#include "cluster/saved_endpoints.h"
#include "library/nodes/nodes.h"
#include "tls/user.h"

/* Whether the directory of the TLS files is raftkv's own, so that records may be written there. A
 * CA file that the program has named may be in a directory of the system or of another program. */
static bool is_directory_of_raftkv(const struct secure_files *files, const char *directory) {
    _cleanup_free_ char *chosen = files->given ? NULL : tls_directory_of_user(files->choice);
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_ENDPOINTS_FILE, directory);
    _cleanup_free_ char *endpoints = saved_endpoints_read(path);

    return chosen || endpoints;
}

static uint64_t authority_of(const struct connection *connection) {
    return replaced_authority_of(connection->tls ? tls_peer_certificate(connection->tls) : NULL);
}

/* Combines the IDs of the cluster and of the connection's CA into one number, under which a
 * replaced cluster is remembered in memory. An XOR is enough, because both IDs are random. */
static uint64_t memory_key(const struct connection *connection, uint64_t cluster_id) {
    return cluster_id ^ authority_of(connection);
}

static bool is_remembered(const struct connection *connection) {
    return connection->cluster_id != 0 &&
           cluster_ids_have(&connection->client->replaced->known,
                            memory_key(connection, connection->cluster_id));
}

static struct replaced_places places_of(const struct raftkv_client *client, const char *tls,
                                        uint64_t authority) {
    return (struct replaced_places){
        .tls = tls, .fallback = client->replaced->fallback, .authority = authority};
}

static void save(const struct connection *connection) {
    const struct raftkv_client *client = connection->client;
    _cleanup_free_ char *tls = secure_files_directory(&client->files);
    struct replaced_places places = places_of(client, tls, authority_of(connection));

    places.only_reads_tls = tls && !is_directory_of_raftkv(&client->files, tls);
    /* Ignore errors. Without a writable directory, the replaced clusters are remembered only in
     * memory. */
    (void)replaced_files_save(&places, &connection->replaces);
}

struct cluster_ids response_replaced_clusters(const Raftkv__V1__Response *response) {
    struct cluster_ids clusters = {0};

    cluster_ids_add_all(&clusters, response->replaced_clusters, response->n_replaced_clusters);
    return clusters;
}

void replaced_learn(struct connection *connection, const Raftkv__V1__Response *response) {
    struct raftkv_client *client = connection->client;

    if (!client->replaced || connection->replaces.count > 0)
        return;
    connection->replaces = response_replaced_clusters(response);
    for (size_t i = 0; i < connection->replaces.count; i++)
        cluster_ids_add(&client->replaced->known,
                        memory_key(connection, connection->replaces.ids[i]));
    save(connection);
}

bool replaced_are_known(struct raftkv_client *client) {
    _cleanup_free_ char *tls = secure_files_directory(&client->files);
    const struct cluster_ids inherited = inherited_replaced_read();
    struct replaced_places places;

    if (!client->replaced)
        return false;
    cluster_ids_add_all(&client->replaced->known, inherited.ids, inherited.count);
    places = places_of(client, tls, 0);
    return client->replaced->known.count > 0 || replaced_files_exist(&places);
}

static int check_cluster(const struct connection *connection, struct failure *failure) {
    const struct raftkv_client *client = connection->client;
    _cleanup_free_ char *tls = secure_files_directory(&client->files);
    const struct replaced_places places = places_of(client, tls, authority_of(connection));
    _cleanup_free_ char *paths = replaced_files_find(&places, connection->cluster_id);
    bool is_in_memory = is_remembered(connection);

    if (!paths && !is_in_memory)
        return 0;
    return failure_set(
        failure, ERROR_UNAVAILABLE,
        "%s is in cluster %016" PRIx64
        ", which a recovery or a restore has replaced, according to the new cluster. "
        "If that was intended, use its members as endpoints. "
        "If it is only a copy or a mistake, stop using it%s%s%s.",
        connection->address, connection->cluster_id, paths ? " and delete " : "", paths ?: "",
        is_in_memory ? ", then restart this program" : "");
}

bool replaced_refuse(struct connection *connection, uint64_t cluster_id) {
    struct failure failure = {0};

    connection->cluster_id = cluster_id;
    connection->needs_cluster_id = false;
    if (!connection->client->replaced || check_cluster(connection, &failure) == 0)
        return false;
    connection->stage = STAGE_REPLACED;
    connection->has_answered = false; /* so that the node's address counts as failed */
    client_lost(connection, &failure, false);
    return true;
}

void replaced_turn(struct raftkv_client *client) {
    if (!client->replaced || client->replaced->known.count == 0)
        return;
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        if (is_remembered(connection))
            replaced_refuse(connection, connection->cluster_id);
    }
}
