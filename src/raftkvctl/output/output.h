/*
 * output: prints responses as tables for people or as JSON for programs, and escapes control
 * characters. It never sends a request, and uses no other folder of the client.
 *
 * JSON. Revisions, terms and counts are numbers; ids are strings of 16 hexadecimal digits, because
 * JSON's numbers hold only 53 bits everywhere. Bytes of the user are a string where they are UTF-8
 * without NUL ("key", "value"), and otherwise base64 under the other name ("key_base64",
 * "value_base64"). Members are only ever added.
 *
 *   put      {"revision", "created"}, with --previous also "previous": as get, without "revision",
 *             or null
 *   get      {"key", "value", "create_revision", "modify_revision", "version", "revision"}, and of
 *             a key that a lease deletes "lease", here and wherever a key is shown so
 *   edit     {"revision", "changed"}
 *   delete   {"revision", "existed"}, with --previous as put; of a range {"revision", "deleted",
 *             "at_least": true if the time was too short to count all of them}
 *   list     {"items": [as get, without "revision"; no value with --keys-only], "revision", "more",
 *             and if there is more "next": the key that --from= takes for the next page, or --to=
 *             with --reverse}; with --depth, an item may be {"folder"}
 *   list --count                             {"count", "revision"}
 *   txn      {"revision", "succeeded", "failed_compare" unless succeeded: the first that did not
 *             hold, from 0, "results": [{"get": as get, or null}, {"put": as put} ...]}
 *   import   {"imported": how many keys, "left_out", "kept", "revision": of the last ones, or 0}
 *   watch    for each event {"event": "put" or "delete", "revision", "key"}; of a put also "value",
 *             "create_revision" and "version"; of a delete by the end of a lease "ended_lease";
 * with
 *             --previous also "previous" as put, without the value when that is no longer retained
 *   lease grant, lease renew                 {"lease": its id, a number}
 *   lease revoke                             {"revision", "deleted": how many keys}
 *   lease show                               {"lease", "ttl_ms", "remaining_ms", "key_count",
 * "keys":
 *             [{"key"}]}
 *   lease list                               {"leases": [as show, without "keys"]}
 *   role set, role remove, user set, user password, user remove   {"revision"}
 *   role list                                {"roles": [{"name", "administer", "permissions":
 *             [{"read", "write", "prefix", and of a range "from" and "to"}]}]}
 *   user list                                {"users": [{"name", "roles": [string], "account" (0:
 *             none), "has_password"}]}
 *   init, join                               {"kind" ("node" or "user"), "name", "steps": [text],
 *             "finished", and unless finished "start": the command to start first}
 *   invitation revoke                        for each {"id", "kind", "name", "roles": [string],
 *             "state", "creator", "created", "expires" (RFC 3339), and once it is used "key" and
 *             for a node "peer_address"}; invite: the same, and "token"
 *   invitation list                          {"invitations": [as revoke]}
 *   whoami                                   {"user" ("": none), "roles": [string], "administers",
 *             "open": there are no roles, so everyone may do everything}
 *   whoami, status                           also "cluster", if the cluster has a name
 *   elect --show, elect --follow             as get, of the key of who is elected
 *   status   {"node", "members": [{"name", "id", "role", "state", "term", "leader",
 *             "commit_index", "applied_index", "first_index", "last_index", "lag", "answers",
 *             "error", "version", "peer_address", "client_address", "cluster_id", "alarm",
 *             "alarms": {NAME: message} (if there are any),
 *             "snapshot_count", "snapshot_index", "snapshot_milliseconds", "snapshot_bytes",
 *             "receiving": null or progress, "sending": [progress]}]}, where progress, of a state
 *             on its way from one member to another, is {"member", "bytes", "total_bytes",
 *             "milliseconds", "percent", "bytes_per_second"}: the other side, what has arrived,
 *             about how much there is, the time since it began, and what follows from these;
 *             also "health": {"state", "tolerated_failures", "problems": [text]}
 *   members  {"cluster_id", "configuration_index", "members": [{"name", "id", "role",
 *             "peer_address", "client_address", "leader", "promoting",
 *             and if they apply "unstarted", "etcd_id", "next_peer_address"}]}
 *   members --pending                        {"nodes": [{"name", "id", "peer_address",
 *             "client_address", "milliseconds"}]}
 *   reject                                   {"rejected"}
 *   add-voter, add-nonvoter, accept, remove-server, demote-voter   {"configuration_index"}
 *   transfer-leadership                      {"leader"}
 *   barrier                                  {"index"}
 *   verify-leader                            {"leader", "term"}
 *   health                                   {"healthy": true, "leader", "term"}, or {"healthy":
 *             false, "error" (its name; null: no node could be reached), "message"}; and the
 *             fields of "health" in status, if a majority follows a leader
 *   metrics                                  {"text"}
 *   clients  {"clients": [the fields of ClientConnection in raftkv.proto], "total",
 *            "users": [those of UserLoad], "missing_members"}
 *   stats    {NAME: number, or {"count", "mean", "maximum", "p50", "p90", "p99", "p999"}}
 *   snapshot                                 {"index", "milliseconds"}
 *   await                                    as the command that began it; of a backup {"last"}
 *   operations, cancel                       {"operations": [{"token", "request", "subject",
 *             "asked_by", "state" ("running", "done" or "failed"), "phase", "done", "total",
 *             "unit", "milliseconds"}]}
 *   certificate                              {"certificates": [{"file" (or null), "kind"
 *             ("authority", "node", "user" or "other"), "signed" (false: a request), "name",
 *             "addresses": [string], "issuer", "from", "until" (as 2027-01-31T12:00:00Z),
 *             "ends_soon"}]}
 *   backup, check                            {"index", "term", "records", "bytes" (of keys and
 *             values), "size" (of the file), "cluster_id", "version", and if the file records
 *             them "taken" (RFC 3339) and "stale"}; of a backup to standard
 *             output this goes to standard error
 */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "backup/format/backup.h"
#include "proto/unpack.h"
#include "raftkvctl/output/table.h"

struct archive;
struct archive_totals;
struct backup_source;

struct output {
    FILE *file;
    bool json;
    bool terminal; /* the file is one: escape what could steer it */
    bool color;
    size_t line_width; /* to which tables of values are shortened; 0: they are not */
    bool over_bus; /* which does not say what statistics mean */
};

/* For standard output: looks at what it is, and at NO_COLOR (https://no-color.org). */
struct output output_standard(bool json);

/* `previous`: show what the key was before. */
void output_put(const struct output *output, const Raftkv__V1__PutResponse *response,
                bool previous);
/* `raw`: the value without the newline, and never escaped. */
void output_get(const struct output *output, const Raftkv__V1__GetResponse *response, bool raw);
void output_delete(const struct output *output, const Raftkv__V1__DeleteResponse *response,
                   bool previous);
void output_delete_range(const struct output *output, const Raftkv__V1__DeleteResponse *response);
void output_status(const struct output *output, const Raftkv__V1__StatusResponse *response,
                   const Raftkv__V1__Health *health);
void output_members(const struct output *output, const Raftkv__V1__MembersResponse *response);
void output_pending(const struct output *output, const Raftkv__V1__PendingResponse *response);
void output_rejected(const struct output *output, const char *name);
void output_configuration(const struct output *output,
                          const Raftkv__V1__ConfigurationResponse *response);
void output_transfer(const struct output *output,
                     const Raftkv__V1__TransferLeadershipResponse *response);

void output_barrier(const struct output *output, const Raftkv__V1__BarrierResponse *response);
void output_verify_leader(const struct output *output,
                          const Raftkv__V1__VerifyLeaderResponse *response);
void output_operations(const struct output *output, Raftkv__V1__Operation *const *operations,
                       size_t count);
void output_stats(const struct output *output, const Raftkv__V1__StatsResponse *response);
void output_snapshot(const struct output *output, const Raftkv__V1__SnapshotResponse *response);
void output_backup(const struct output *output, const struct backup_summary *summary);
/* Of a backup that another caller has read to its end. */
void output_backup_read(const struct output *output);

/* `leased` and `kept`: keys that were left out because they have a lease, or exist. */
void output_import(const struct output *output, uint64_t count, uint64_t leased, uint64_t kept,
                   uint64_t revision);
/* `keys_only`: without values. `previous`: with what the key was before. */
void output_event(const struct output *output, const Raftkv__V1__Event *event, bool keys_only,
                  bool previous);
/* The results as the commands of the operations show theirs. */
void output_transaction(const struct output *output, const Raftkv__V1__TransactionRequest *request,
                        const Raftkv__V1__TransactionResponse *response);

void output_count(const struct output *output, uint64_t count, uint64_t revision);

/* Joins the names of roles with spaces, for a table cell. */
char *output_names_cell(char *const *names, size_t count);
void output_access_changed(const struct output *output, uint64_t revision);
void output_token(const struct output *output, const char *token, uint64_t revision);
void output_roles(const struct output *output, const Raftkv__V1__AccessResponse *access);
void output_users(const struct output *output, const Raftkv__V1__AccessResponse *access);
void output_who_am_i(const struct output *output, const Raftkv__V1__WhoAmIResponse *response);

void output_lease_granted(const struct output *output, uint64_t lease);
void output_lease_renewed(const struct output *output, uint64_t lease);
void output_lease_revoked(const struct output *output,
                          const Raftkv__V1__RevokeLeaseResponse *response);
/* One, with its keys. */
void output_lease(const struct output *output, const Raftkv__V1__Lease *lease);

/* The state of a JSON array that is printed in parts; see json_array_print(). Starts zeroed. */
struct json_array {
    bool begun, has_elements;
};

/* All leases, printed page by page. */
struct output_leases {
    const struct output *output;
    struct json_array array;
    struct table *table; /* NULL: JSON */
};
void output_leases_begin(struct output_leases *leases, const struct output *output);
void output_leases_page(struct output_leases *leases, const Raftkv__V1__LeasesResponse *page);
void output_leases_end(struct output_leases *leases);

struct json_object;

/* A list is printed page by page, so that memory does not grow with it. */
struct output_list {
    const struct output *output;
    bool keys_only;
    struct json_array array;
    struct table *table; /* NULL: JSON, or one key a line */
    /* If set, it adds members to the JSON object of each listed key. */
    void (*describe)(const void *data, struct bytes key, struct json_object *object);
    const void *data;
};
/* Starts its table, for an output that is not JSON. */
void output_list_open_table(struct output_list *list, const char *const *headers);
/* Mentions --full if a value was shortened, and frees the table, if any. */
void output_list_close_table(struct output_list *list);
void output_list_begin(struct output_list *list, const struct output *output, bool keys_only);
void output_list_key(struct output_list *list, const Raftkv__V1__KeyValue *item);
void output_list_folder(struct output_list *list, struct bytes name);
/* Prints the rows that a table has collected from those two functions. */
void output_list_flush(struct output_list *list);
/* Prints all keys of the page. */
void output_list_page(struct output_list *list, const Raftkv__V1__ListResponse *page);
/* `more`: the list was cut at a limit, and there are further items. `next`: the key with which the
 * next page is asked for; NULL: not known. `option`: which takes it, "--from" or "--to". */
void output_list_end(struct output_list *list, uint64_t revision, bool more,
                     const ProtobufCBinaryData *next, const char *option);

/* JSON: {"events": [as for watch], "revision", "compacted_revision", "more", "next"}. The caller
 * sets list->output and list->keys_only, and frees list->table. */
void output_history_page(struct output_list *list, const Raftkv__V1__HistoryResponse *page,
                         bool with_times, bool is_last);
/* JSON: {"revision", "compacted_revision"} */
void output_compact(const struct output *output, const Raftkv__V1__CompactResponse *response);
/* The line of status that says how far back the history of a member reaches. Terminal only. */
void output_history_reach(const struct output *output, const Raftkv__V1__MemberStatus *member);

void output_verdicts(const struct output *output, const Raftkv__V1__VerifyResponse *result);
void output_usage(const struct output *output, const Raftkv__V1__UsageResponse *result);

void output_invitation_created(const struct output *output,
                               const Raftkv__V1__CreateInvitationResponse *response);
void output_invitation_revoked(const struct output *output,
                               const Raftkv__V1__Invitation *invitation);
void output_invitations(const struct output *output,
                        const Raftkv__V1__InvitationsResponse *response);

/* The archive has been checked. */
void output_archive(const struct output *output, const struct archive *archive,
                    const struct archive_totals *totals);

/* The source has been verified. */
void output_etcd_file(const struct output *output, const struct backup_source *source);
