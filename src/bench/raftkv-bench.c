/* Measures a raftkv cluster. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/environment.h"
#include "bench/options.h"
#include "bench/raftkv_protocol.h"
#include "bench/report.h"
#include "cluster/saved_endpoints.h"
#include "config/named_clusters.h"
#include "library/raftkv.h"
#include "raftkvctl/transport/transport.h"

#define DEFAULT_ENDPOINT "127.0.0.1:4711"

/* NULL: it can't be made, which is reported. */
static struct raftkv_client *open_client(const struct bench_options *options) {
    _cleanup_free_ char *endpoints =
        endpoints_join(options->endpoints, options->endpoints_count, 0);
    struct raftkv_client *client;

    if (raftkv_client_new(&client, endpoints) == 0)
        return client;
    fprintf(stderr, "%s: too many open files\n", options->program);
    return NULL;
}

/* Replaces the endpoints by the leader's. False: there is none, or it gives no address. */
static bool take_leader(struct bench_options *options, const struct raftkv_answer *status) {
    const struct raftkv_member *member;

    for (size_t i = 0; (member = raftkv_answer_member(status, i)); i++) {
        if (!member->answers || !member->is_leader || !address_valid(member->client_address))
            continue;
        free(options->endpoints_text);
        options->endpoints[0] = options->endpoints_text = xstrdup(member->client_address);
        options->endpoints_count = 1;
        return true;
    }
    return false;
}

static int find_leader(struct bench_options *options) {
    struct raftkv_client *client = open_client(options);
    struct raftkv_request *request;
    struct raftkv_answer *status;
    bool found = false;

    if (!client)
        return -1;
    request = raftkv_status();
    raftkv_request_set_flags(request, RAFTKV_CLUSTER);
    if (raftkv_call(client, request, &status) == 0) {
        found = take_leader(options, status);
        if (!found)
            fprintf(stderr, "%s: the cluster has no leader\n", options->program);
        raftkv_answer_free(status);
    } else {
        fprintf(stderr, "%s: %s\n", options->program, raftkv_client_failure(client)->message);
    }
    raftkv_client_free(client);
    return found ? 0 : -1;
}

/* From the first to the last at once, also what others have put between them. */
static int remove_keys(const struct bench_options *options) {
    struct workload first = {0}, last = {0};
    struct operation from = workload_get(&first, 0, false);
    struct operation to = workload_get(&last, options->keys - 1, false);
    struct raftkv_client *client = open_client(options);
    struct raftkv_range range = {0};
    int r;

    if (!client)
        return -1;
    range.from = raftkv_bytes(from.key, from.key_size);
    range.to = raftkv_bytes(to.key, to.key_size + 1); /* with its NUL: the first one behind it */
    r = raftkv_call(client, raftkv_delete_range(range), NULL);
    if (r != 0)
        fprintf(stderr, "%s: cannot delete the keys: %s\n", options->program,
                raftkv_client_failure(client)->message);
    raftkv_client_free(client);
    return r == 0 ? 0 : -1;
}

/* Reads the settings of the cluster that $RAFTKV_CLUSTER names, if any. False: an error, which is
 * reported. */
static bool load_named_cluster(struct named_cluster *cluster) {
    struct failure failure;
    const char *name;

    if (named_cluster_of_environment(OWN_ENVIRONMENT, &name, &failure) == 0 &&
        (!name || named_cluster_load(cluster, OWN_ENVIRONMENT, name, &failure) == 0))
        return true;
    fprintf(stderr, "raftkv-bench: %s\n", failure.message);
    return false;
}

int main(int argc, char **argv) {
    _cleanup_(named_cluster_deinit) struct named_cluster cluster = {0};
    const char *variable;
    struct bench_options options;
    int status, r;

    if (!load_named_cluster(&cluster))
        return 2;
    variable = cluster.options.endpoints ?: getenv("RAFTKV_ENDPOINTS");
    r = bench_options_parse(&options, "raftkv-bench",
                            variable && *variable ? variable : DEFAULT_ENDPOINT, true, argc, argv);
    if (r == 0 && endpoint_lists_overlap(cluster.options.endpoints, options.endpoints[0]))
        setenv("RAFTKV_TLS", cluster.options.tls, true);
    if (r != 0)
        status = r < 0 ? 2 : 0;
    else if (options.leader && find_leader(&options) < 0)
        status = 1;
    else
        status = bench_main(&options, &raftkv_protocol);
    if (r == 0 && status == 0 && options.remove && remove_keys(&options) < 0)
        status = 1;
    bench_options_deinit(&options);
    return status;
}
