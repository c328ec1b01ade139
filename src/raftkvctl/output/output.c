#include "raftkvctl/output/output.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/moment.h"
#include "base/without_const.h"
#include "proto/health.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output_health.h"
#include "raftkvctl/output/text.h"

static size_t terminal_width(void) {
    enum { USUAL_WIDTH = 80 };
    struct winsize size = {0};

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col
                                                                           : USUAL_WIDTH;
}

struct output output_standard(bool json) {
    const char *no_color = getenv("NO_COLOR");
    const char *terminal_name = getenv("TERM");
    struct output output = {.file = stdout, .json = json, .terminal = isatty(STDOUT_FILENO) == 1};

    output.color = output.terminal && !(no_color && *no_color) &&
                   !(terminal_name && strcmp(terminal_name, "dumb") == 0);
    output.line_width = output.terminal ? terminal_width() : 0;
    return output;
}

/* ---- words ---- */

static const char *role_word(Raftkv__V1__Role role) {
    switch (role) {
    case RAFTKV__V1__ROLE__ROLE_VOTER:
        return "voter";
    case RAFTKV__V1__ROLE__ROLE_NONVOTER:
        return "non-voter";
    default:
        return "none";
    }
}

static const char *state_word(Raftkv__V1__State state) {
    switch (state) {
    case RAFTKV__V1__STATE__STATE_FOLLOWER:
        return "follower";
    case RAFTKV__V1__STATE__STATE_CANDIDATE:
        return "candidate";
    case RAFTKV__V1__STATE__STATE_LEADER:
        return "leader";
    default:
        return "unknown";
    }
}

static char *number_cell(bool known, uint64_t number) {
    return known ? xasprintf("%" PRIu64, number) : xstrdup("-");
}

/* ---- answers ---- */

static struct json_object *json_progress(const Raftkv__V1__SnapshotProgress *progress) {
    return json_from_fields(progress, "member", "bytes", "total_bytes", "milliseconds", "percent",
                            "bytes_per_second");
}

static void add_snapshots(struct json_object *object, const Raftkv__V1__MemberStatus *member) {
    struct json_object *sending = json_object_new_array();

    json_add_fields(object, member, "snapshot_count", "snapshot_index", "snapshot_milliseconds",
                    "snapshot_bytes");
    json_object_object_add(object, "receiving",
                           member->receiving ? json_progress(member->receiving) : NULL);
    for (size_t i = 0; i < member->n_sending; i++)
        json_object_array_add(sending, json_progress(member->sending[i]));
    json_object_object_add(object, "sending", sending);
}

static struct json_object *json_alarms(const Raftkv__V1__MemberStatus *member) {
    struct json_object *alarms = json_object_new_object();

    for (size_t i = 0; i < member->n_alarms; i++)
        json_add_string(alarms, member->alarms[i]->name, member->alarms[i]->message);
    return alarms;
}

static char *join_alarms(const Raftkv__V1__MemberStatus *member) {
    char *names = xstrdup(member->alarm);

    for (size_t i = 1; i < member->n_alarms; i++) {
        _cleanup_free_ char *start = names;

        names = xasprintf("%s, %s", start, member->alarms[i]->name);
    }
    return names;
}

static struct json_object *json_member_status(const Raftkv__V1__MemberStatus *member) {
    struct json_object *object = json_from_fields(member, "name");

    json_add_id(object, "id", member->id);
    json_add_string(object, "role", role_word(member->role));
    json_add_string(object, "state", state_word(member->state));
    json_add_fields(object, member, "term", "leader", "commit_index", "applied_index",
                    "first_index", "last_index", "lag", "answers", "error", "version",
                    "peer_address", "client_address");
    json_add_id(object, "cluster_id", member->cluster_id);
    json_add_fields(object, member, "alarm");
    if (member->n_alarms > 0)
        json_object_object_add(object, "alarms", json_alarms(member));
    if (member->unprotected)
        json_add_boolean(object, "unprotected", true);
    if (member->avoids_leadership)
        json_add_boolean(object, "avoids_leadership", true);
    json_add_fields(object, member, "compacted_revision", "history_milliseconds", "history_bytes", "sync_microseconds", "round_trip_microseconds");
    add_snapshots(object, member);
    return object;
}

/* Scripts rely on the columns in a pipe. On a terminal, the verdict names the alarms and errors. */
static void add_status_row(struct table *table, const Raftkv__V1__MemberStatus *member,
                           bool terminal) {
    _cleanup_free_ char *alarms = join_alarms(member);
    bool answers = member->answers;

    table_add(table, text_cell(member->name));
    table_add_format(table, "%s", role_word(member->role));
    table_add_format(table, "%s", answers ? state_word(member->state) : "-");
    table_add(table, number_cell(answers, member->term));
    table_add(table, number_cell(answers, member->applied_index));
    table_add(table, number_cell(answers, member->lag));
    if (terminal)
        table_add(table, text_cell(member->version));
    table_add(table, text_cell(member->client_address));
    if (terminal)
        return;
    if (answers && *alarms)
        table_add_format(table, "yes: %s", alarms);
    else if (answers || !*member->error)
        table_add_format(table, "%s", answers ? "yes" : "no");
    else
        table_add_format(table, "no: %s", member->error);
}

/* One side of a state's way. How much there is to come is an estimate. */
static void add_progress_row(struct table *table, const char *from, const char *to,
                             const Raftkv__V1__SnapshotProgress *progress) {
    table_add(table, text_cell(from));
    table_add(table, text_cell(to));
    table_add(table, number_cell(true, progress->bytes));
    table_add(table, number_cell(progress->total_bytes > 0, progress->total_bytes));
    table_add_format(table, "%u%%", progress->percent);
    table_add(table, number_cell(progress->milliseconds > 0, progress->bytes_per_second));
}

/* The states on their way, as their senders see them, or else as their receivers do. */
static void output_progress(const struct output *output, Raftkv__V1__MemberStatus **members,
                            size_t count) {
    static const char *const headers[] = {"FROM",    "TO",      "BYTES", "TOTAL",
                                          "PERCENT", "BYTES/S", NULL};
    struct table *table = table_new(headers);
    bool any_sent = false, any = false;

    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < members[i]->n_sending; j++) {
            add_progress_row(table, members[i]->name, members[i]->sending[j]->member,
                             members[i]->sending[j]);
            any_sent = any = true;
        }
    for (size_t i = 0; i < count && !any_sent; i++)
        if (members[i]->receiving) {
            add_progress_row(table, members[i]->receiving->member, members[i]->name,
                             members[i]->receiving);
            any = true;
        }
    if (any) {
        fputs("\nStates on their way:\n", output->file);
        table_print_within(table, output->file, output->color, output->line_width);
    }
    table_free(table);
}

static int order_by_name(const void *a, const void *b) {
    Raftkv__V1__MemberStatus *const *first = a, *const *second = b;

    return strverscmp((*first)->name, (*second)->name);
}

static void output_times(const struct output *output, Raftkv__V1__MemberStatus **members,
                         size_t count, bool are_round_trips) {
    _cleanup_free_ char *list = NULL;

    for (size_t i = 0; i < count; i++) {
        const uint32_t time = are_round_trips ? members[i]->round_trip_microseconds : members[i]->sync_microseconds;
        _cleanup_free_ char *name = text_cell(members[i]->name), *before = NULL;

        if (time == 0)
            continue;
        before = list;
        list = xasprintf("%s%s%s %.1f ms", before ?: "", before ? ", " : "", name, time / 1000.0);
    }
    if (list)
        text_print_wrapped(output->file, output->line_width, "%s: %s",
                           are_round_trips ? "Round trips from the leader" : "Syncs", list);
}

static void output_status_table(const struct output *output, Raftkv__V1__MemberStatus **members,
                                size_t count) {
    const bool names_cluster = cluster_name() && !output->terminal;
    const char *const in_pipe[] = {"NAME", "ROLE", "STATE", "TERM", "REVISION", "LAG", "ADDRESS",
                                   "ANSWERS", names_cluster ? "CLUSTER" : NULL, NULL};
    static const char *const on_terminal[] = {"NAME", "ROLE",    "STATE",   "TERM", "REVISION",
                                              "LAG", "VERSION", "ADDRESS", NULL};
    _cleanup_free_ Raftkv__V1__MemberStatus **rows = xmemdup(members, count * sizeof *members);
    struct table *table = table_new(output->terminal ? on_terminal : in_pipe);

    if (output->terminal)
        qsort(rows, count, sizeof *rows, order_by_name);
    for (size_t i = 0; i < count; i++) {
        add_status_row(table, rows[i], output->terminal);
        if (names_cluster)
            table_add(table, text_cell(cluster_name()));
    }
    table_print_within(table, output->file, output->color, output->line_width);
    table_free(table);
    if (output->terminal) {
        output_times(output, rows, count, false);
        output_times(output, rows, count, true);
    }
    for (size_t i = 0; i < count && output->terminal; i++) {
        _cleanup_free_ char *name = text_cell(rows[i]->name);

        if (rows[i]->avoids_leadership)
            text_print_wrapped(output->file, output->line_width, "%s avoids leading.", name);
    }
}

static void output_ways_in(const struct output *output, const Raftkv__V1__MemberStatus *self) {
    _cleanup_free_ char *name = text_cell(self->name);
    _cleanup_free_ char *address = text_cell(self->peer_address);

    fputc('\n', output->file);
    text_print_wrapped(output->file, output->line_width,
                       "%s is in no cluster. If it has lost its data, first run \"raftkvctl member "
                       "remove %s\" on a member.",
                       name, name);
    text_print_wrapped(output->file, output->line_width,
                       "To add it, run \"raftkvctl invite %s\" there and \"raftkvctl join\" here, or "
                       "without invitations: raftkvctl member add %s %s",
                       name, name, address);
    fputs("If its configuration has changed, restart it.\n", output->file);
    fputs("Only if there is no cluster yet, create one with \"raftkvctl init\".\n", output->file);
}

void output_status(const struct output *output, const Raftkv__V1__StatusResponse *response,
                   const Raftkv__V1__Health *health) {
    /* A node that is in no cluster yet knows no members, but itself. */
    Raftkv__V1__MemberStatus **members =
        response->n_members ? response->members : without_const(&response->self);
    size_t count = response->n_members ? response->n_members : 1;

    if (output->json) {
        struct json_object *object = json_object_new_object();
        struct json_object *array = json_object_new_array();
        struct json_object *verdict = json_object_new_object();

        if (cluster_name())
            json_add_string(object, "cluster", cluster_name());
        json_add_string(object, "node", response->self->name);
        for (size_t i = 0; i < count; i++)
            json_object_array_add(array, json_member_status(members[i]));
        json_object_object_add(object, "members", array);
        json_add_health(verdict, health);
        if (health->slowness[0])
            json_add_fields(verdict, health, "slowness");
        json_object_object_add(object, "health", verdict);
        json_add_number(object, "last_backup", last_backup_of_status(response));
        json_print(output, object);
        return;
    }
    if (output->terminal) {
        _cleanup_free_ char *slowness = text_cell(health->slowness);

        if (cluster_name())
            fprintf(output->file, "Cluster: %s\n", cluster_name());
        output_health(output, health);
        if (health->slowness[0])
            text_print_wrapped(output->file, output->line_width, "%s", slowness);
        fputc('\n', output->file);
    }
    output_status_table(output, members, count);
    output_history_reach(output, response->self);
    output_progress(output, members, count);
    if (output->over_bus && !output->terminal)
        return; /* scripts expect only the tables there */
    if (health_has_alarm(response->self, ALARM_REPAIRING) ||
        health_has_alarm(response->self, ALARM_REPAIR_BLOCKED)) {
        if (!output->terminal)
            output_health(output, health);
        return;
    }
    if (response->self->cluster_id == 0 && response->self->role == RAFTKV__V1__ROLE__ROLE_NONE)
        output_ways_in(output, response->self);
}

static struct json_object *json_member(const Raftkv__V1__Member *member) {
    struct json_object *object = json_from_fields(member, "name");

    json_add_id(object, "id", member->id);
    json_add_string(object, "role", role_word(member->role));
    json_add_fields(object, member, "peer_address", "client_address", "leader", "promoting");
    if (member->reserved)
        json_add_boolean(object, "unstarted", true);
    if (member->reservation_id != 0)
        json_add_id(object, "etcd_id", member->reservation_id);
    if (member->next_peer_address[0])
        json_add_fields(object, member, "next_peer_address");
    return object;
}

static const char *member_role(const Raftkv__V1__Member *member) {
    if (member->reserved)
        return member->promoting ? "unstarted (becomes voter)" : "unstarted (becomes non-voter)";
    if (member->promoting)
        return "non-voter (becomes voter)";
    return role_word(member->role);
}

void output_members(const struct output *output, const Raftkv__V1__MembersResponse *response) {
    static const char *const headers[] = {"NAME", "ID", "ROLE", "LEADER", "PEERS", "CLIENTS", NULL};
    struct table *table;

    if (output->json) {
        struct json_object *object = json_object_new_object();
        struct json_object *array = json_object_new_array();

        json_add_id(object, "cluster_id", response->cluster_id);
        json_add_fields(object, response, "configuration_index");
        for (size_t i = 0; i < response->n_members; i++)
            json_object_array_add(array, json_member(response->members[i]));
        json_object_object_add(object, "members", array);
        json_print(output, object);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < response->n_members; i++) {
        const Raftkv__V1__Member *member = response->members[i];

        table_add(table, text_cell(member->name));
        table_add_format(table, "%016" PRIx64, member->id);
        table_add_format(table, "%s", member_role(member));
        table_add_format(table, "%s", member->leader ? "yes" : "no");
        table_add(table, text_cell(member->peer_address));
        table_add(table, text_cell(member->reserved ? "-" : member->client_address));
    }
    table_print(table, output->file, output->color);
    table_free(table);
    fprintf(output->file, "Cluster %016" PRIx64 ", configuration index %" PRIu64 "\n",
            response->cluster_id, response->configuration_index);
}

void output_configuration(const struct output *output,
                          const Raftkv__V1__ConfigurationResponse *response) {
    json_print_or_text(output, json_from_fields(response, "configuration_index"),
                       "configuration index %" PRIu64 "\n", response->configuration_index);
}

void output_transfer(const struct output *output,
                     const Raftkv__V1__TransferLeadershipResponse *response) {
    _cleanup_free_ char *leader = text_cell(response->leader);

    json_print_or_text(output, json_from_fields(response, "leader"), "leader %s\n", leader);
}

void output_barrier(const struct output *output, const Raftkv__V1__BarrierResponse *response) {
    json_print_or_text(output, json_from_fields(response, "index"), "index %" PRIu64 "\n",
                       response->index);
}

void output_verify_leader(const struct output *output,
                          const Raftkv__V1__VerifyLeaderResponse *response) {
    _cleanup_free_ char *leader = text_cell(response->leader);

    json_print_or_text(output, json_from_fields(response, "leader", "term"),
                       "leader %s, term %" PRIu64 "\n", leader, response->term);
}

void output_snapshot(const struct output *output, const Raftkv__V1__SnapshotResponse *response) {
    json_print_or_text(output, json_from_fields(response, "index", "milliseconds"),
                       "index %" PRIu64 ", %" PRIu64 " ms\n", response->index,
                       response->milliseconds);
}

void output_backup(const struct output *output, const struct backup_summary *summary) {
    const struct backup_header *header = &summary->header;
    _cleanup_free_ char *version =
        text_escape((const uint8_t *)header->version, strlen(header->version));
    const struct moment_text moment = moment_format_utc((int64_t)header->taken);
    const char *taken = header->taken > 0 ? moment.text : "";

    if (output->json) {
        struct json_object *object = json_object_new_object();

        json_add_number(object, "index", header->snapshot.index);
        json_add_number(object, "term", header->snapshot.term);
        json_add_number(object, "records", summary->records);
        json_add_number(object, "bytes", summary->bytes);
        json_add_number(object, "size", summary->size);
        json_add_id(object, "cluster_id", header->cluster_id);
        json_add_string(object, "version", header->version);
        if (taken[0]) {
            json_add_string(object, "taken", taken);
            json_add_boolean(object, "stale", header->stale);
        }
        if (header->replaces.count > 0)
            json_add_string(object, "replaces", cluster_ids_format(&header->replaces).text);
        json_print(output, object);
        return;
    }
    fprintf(output->file,
            "index %" PRIu64 ", %" PRIu64 " keys with %" PRIu64 " bytes, of cluster %016" PRIx64
            ", written by raftkv %s%s%s%s\n",
            header->snapshot.index, summary->records, summary->bytes, header->cluster_id, version,
            taken[0] ? ", taken " : "", taken, header->stale ? ", possibly stale" : "");
}

/* ---- nodes that ask to join ---- */

static struct json_object *json_pending(const Raftkv__V1__PendingNode *node) {
    struct json_object *object = json_from_fields(node, "name");

    json_add_id(object, "id", node->id);
    return json_add_fields(object, node, "peer_address", "client_address", "milliseconds");
}

void output_pending(const struct output *output, const Raftkv__V1__PendingResponse *response) {
    static const char *const headers[] = {"NAME", "ID", "PEERS", "CLIENTS", "SECONDS", NULL};
    struct table *table;

    if (output->json) {
        struct json_object *object = json_object_new_object();
        struct json_object *array = json_add_array(object, "nodes");

        for (size_t i = 0; i < response->n_nodes; i++)
            json_object_array_add(array, json_pending(response->nodes[i]));
        json_print(output, object);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < response->n_nodes; i++) {
        const Raftkv__V1__PendingNode *node = response->nodes[i];

        table_add(table, text_cell(node->name));
        table_add_format(table, "%016" PRIx64, node->id);
        table_add(table, text_cell(node->peer_address));
        table_add(table, text_cell(node->client_address));
        table_add_format(table, "%" PRIu64, node->milliseconds / 1000);
    }
    table_print(table, output->file, output->color);
    table_free(table);
}

void output_rejected(const struct output *output, const char *name) {
    struct json_object *object = json_object_new_object();

    json_add_string(object, "rejected", name);
    json_print_or_text(output, object, "%s is not added\n", name);
}
