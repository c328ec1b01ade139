#include "daemon/node_settings.h"

#include "config/shared_options.h"
#include "daemon/systemd/notify.h"
#include "service/cluster/shared_settings.h"
#include "service/keys/write_log.h"
#include "service/monitor/probes.h"

struct node_options node_options(const struct options *options) {
    return (struct node_options){
        .name = options->name,
        .adapts_name = options->etcd_lifecycle,
        .data_directory = options->data_directory,
        .start_status = notify_starting,
        .peer_address = options->advertise_peers,
        .client_address = options->advertise_clients,
        .bootstrap = options->bootstrap,
        .bootstrap_wait_ms = options->bootstrap_wait,
        .join = options->join,
        .hints = options->join,
        .initial_cluster = options->initial_cluster,
        .initial_cluster_token = options->initial_cluster_token,
        .allow_join = (enum join_policy)options->allow_join,
        .election_timeout = options->election_timeout,
        .heartbeat = options->heartbeat,
        .state_cache_size = options->state_cache_size,
        .entry_cache_size = options->entry_cache_size,
        .snapshot_entries = options->snapshot_entries,
        .snapshot_bytes = options->snapshot_bytes,
        .trailing_entries = options->trailing_entries,
        .trailing_bytes = options->trailing_bytes,
        .history_ms = options->history_ms,
        .history_changes = options->history_changes,
        .history_revisions = options->history_revisions,
        .history_bytes = options->history_bytes,
        .history_keeps_recent = !options->history_bytes_is_set,
        .quota_bytes = options->quota_bytes,
        .quota_spares_larger = options->etcd_lifecycle,
        .reserve_bytes = options->reserve_bytes,
        .without_ballast = options->is_temporary,
        .scrub_ms = options->scrub_interval,
        .auto_promote_voters = (unsigned)options->auto_promote,
        .auto_promote_after = options->auto_promote_after,
        .avoids_leadership = options->leadership == LEADERSHIP_AVOID,
        .repair = (enum repair_policy)options->repair,
    };
}

void configure_service(struct service *service, const struct options *options) {
    char shared[SETTINGS_TEXT_SIZE];

    service_set_slow_threshold(service, options->slow_request);
    service_set_verify_interval(service, options->verify_interval);
    service_set_logged_prefixes(service, options->log_writes);
    service_watch_turn(service);
    shared_options_format(options, shared);
    service_set_shared_settings(service, shared);
}
