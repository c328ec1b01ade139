/*
 * formation: what an empty node with InitialCluster= does until it belongs to a cluster.
 *
 * 1. It keeps asking each listed node for its identity.
 * 2. If any of them knows of a cluster, this node records that permanently, and forms no other. But
 *    if that cluster has another cluster token, this node only waits until no listed node is a
 *    member of that cluster.
 * 3. Otherwise it takes part in the agreement (agreement.h), with one disk write for each step.
 * 4. If the chosen configuration contains its member id, it writes the configuration as entry 1
 *    (creation.c).
 * 5. If not, it asks to join. The leader admits it if its place is vacant (src/raft/adding.c).
 *
 * A node that lists only itself has no one to ask whether it has merely lost its disk. It waits
 * before step 3, because the members of its former cluster would dial it (second_cluster.c).
 * Bootstrap=yes is such a list.
 *
 * A node takes no part in the agreement if a listed node has a different InitialCluster=, or if the
 * nodes' client addresses conflict. Once a majority has answered, it waits for the rest for three
 * election timeouts, and at least 1.5 s.
 *
 * A new InitialClusterToken= lets empty nodes form a new cluster where an old one has run. A
 * cluster's token is the value that the setting had when the cluster was created. A member's own
 * setting may have changed since, so members learn the token from each other's hellos.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/crc32c.h"
#include "node/forming/forming.h"
#include "node/forming/formation_file.h"
#include "node/node.h"

enum {
    ANSWER_MS = 2000,
    AGREEING_PAUSE_MS = 100, /* the pause between two requests to one node */
    WAITING_PAUSE_MS = 500,
    JOINING_PAUSE_MS = 3000,
    RETRY_MS = 1000, /* the pause after a write that found no space */
    GRACE_TURNS = 3, /* how long a majority waits for the other nodes, in units of `turn_ms` */
    BACKOFF_ROUNDS_MAX = 10,
};

static uint64_t now_of(const struct initial_node *initial) {
    return initial->node->host->now(initial->node->host);
}

static bool is_active(const struct node *node) {
    const struct initial_node *initial = node->forming->initial;

    if (node->identity.cluster_id != 0 || !initial || node->stopping)
        return false;
    /* The node may have taken another name to join a cluster. */
    return strcmp(node->identity.name,
                  initial->agreement.list.members[initial->agreement.self].name) == 0;
}

/* ---- the journal ---- */

__attribute__((format(printf, 3, 4))) static void report(struct initial_node *initial, int priority,
                                                         const char *format, ...) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_FORMATION_WAITS);
    char text[sizeof initial->reported];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (strcmp(text, initial->reported) == 0)
        return;
    strcpy(initial->reported, text);
    member_event(&event, initial->node->member, NULL);
    journal_with(priority, event.fields, "%s", text);
}

/* Logs that a majority is missing, together with the failure of one listed node. If several nodes
 * have failed, a wrong setting is reported rather than a node that is not up yet. */
static void report_minority(struct initial_node *initial) {
    const struct agreement *agreement = &initial->agreement;
    const struct failure *worst = NULL;

    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct failure *failure = &initial->listed[i].failure;

        if (failure->code != ERROR_OK && (!worst || worst->code == ERROR_UNAVAILABLE))
            worst = failure;
    }
    report(initial, LOG_NOTICE, "Waiting for a majority of InitialCluster=; %zu of %zu are up. %s",
           agreement_count(agreement, agreement->list.count), agreement->list.count,
           worst ? worst->message : "");
}

static void join_listed(struct initial_node *initial) {
    const struct agreement *agreement = &initial->agreement;

    for (size_t i = 0; i < agreement->list.count; i++)
        if (i != agreement->self)
            announce_add_join(initial->node, agreement->list.members[i].address);
}

/* Waits while a listed node is a member of a cluster with another token. The token may be a
 * mistake, so this node also asks to join that cluster. Returns whether it has to wait. */
static bool await_predecessor(struct initial_node *initial) {
    const struct identity *node = agreement_find_predecessor(&initial->agreement);

    if (!node || initial->agreement.first_index != 0)
        return false;
    report(initial, LOG_WARNING,
           "%s at %s is a member of cluster %016" PRIx64 ", which has another "
           "InitialClusterToken=. A new cluster is formed once no listed node is a member of that "
           "one. Until then, this node asks to join it.",
           node->name, node->peer_address, node->cluster_id);
    join_listed(initial);
    return true;
}

/* Logs what prevents the cluster from forming. Returns whether there is such an obstacle. */
static bool report_obstacle(struct initial_node *initial) {
    const struct identity *node = agreement_find_dissenter(&initial->agreement);
    const char *reason;

    if (node && initial->agreement.first_index != 0) {
        report(initial, LOG_ERR,
               "%s at %s was not restored from the same data as this node, with the same members "
               "and token. This node waits until that one is stopped, or both are restored alike.",
               node->name, node->peer_address);
        return true;
    }
    if (node) {
        report(initial, LOG_ERR,
               "InitialCluster= differs between this node and %s at %s. No cluster is formed until "
               "both list the same names and addresses, in any order, and have the same "
               "InitialClusterToken=, and either both or neither have restored data.",
               node->name, node->peer_address);
        return true;
    }
    node = agreement_find_conflict(&initial->agreement, &reason);
    if (node)
        report(initial, LOG_ERR,
               "No cluster can be formed with %s, whose client address is %s: %s. Check "
               "ListenClients= and AdvertiseClients= on all nodes, or raftkv-etcd's "
               "--advertise-client-urls.",
               node->name, node->client_address, reason);
    return node;
}

/* ---- asking the listed nodes ---- */

static void explain_answer(const struct initial_cluster *list, size_t place,
                           const struct identity *node, struct failure *ret) {
    const struct initial_member *expected = &list->members[place];

    *ret = (struct failure){0};
    if (strcmp(node->name, expected->name) != 0)
        failure_set(ret, ERROR_INVALID_ARGUMENT, "The node at %s is %s, not %s.", expected->address,
                    node->name, expected->name);
    else if (!agreement_takes(list, place, node))
        failure_set(ret, ERROR_INVALID_ARGUMENT, "%s has sent an invalid answer.", node->name);
    else if (node->formation.list == 0)
        failure_set(ret, ERROR_INVALID_ARGUMENT, "%s has no InitialCluster=.", node->name);
}

static uint64_t pause_of(const struct initial_node *initial) {
    if (initial->node->identity.formation.existing_id != 0)
        return JOINING_PAUSE_MS;
    return initial->majority_since != 0 ? AGREEING_PAUSE_MS : WAITING_PAUSE_MS;
}

static void answered(void *data, const struct identity *node, const struct failure *failure) {
    struct listed_node *listed = data;
    struct initial_node *initial = listed->initial;
    struct agreement *agreement = &initial->agreement;
    size_t place = (size_t)(listed - initial->listed);

    listed->was_asked = true;
    listed->ask_at = now_of(initial) + pause_of(initial);
    initial->advance_at = 0;
    agreement->nodes[place] = NULL;
    if (failure) {
        listed->failure = *failure;
        return;
    }
    explain_answer(&agreement->list, place, node, &listed->failure);
    listed->identity = *node;
    if (agreement_takes(&agreement->list, place, node))
        agreement->nodes[place] = &listed->identity;
}

static void ask_those_due(struct initial_node *initial) {
    struct host *host = initial->node->host;

    for (size_t i = 0; i < initial->agreement.list.count; i++) {
        if (now_of(initial) < initial->listed[i].ask_at)
            continue;
        initial->listed[i].ask_at = UINT64_MAX;
        host->identify(host, initial->agreement.list.members[i].address, ANSWER_MS, answered,
                       &initial->listed[i]);
    }
}

/* ---- the steps ---- */

static int write_formation(struct node *node, const void *formation) {
    return formation_file_write(node->directory.path, formation);
}

static void written(struct node *node, bool is_written) {
    struct initial_node *initial = node->forming->initial;

    if (!is_written) {
        initial->not_before = now_of(initial) + RETRY_MS;
        report(initial, LOG_ERR, "The disk is full, so this node cannot help to form the cluster.");
        return;
    }
    node->identity.formation = initial->next;
    initial->changed_at = now_of(initial);
    initial->advance_at = 0;
}

static const struct node_record formation_record = {
    .file = FORMATION_FILE,
    .lane = LANE_LOG,
    .write = write_formation,
    .done = written,
    .is_awaited = true,
};

/* Whether this node may start a ballot now. It gives the other nodes time to answer first: one of
 * them may know of a cluster, and a node that becomes an initial member can vote at once. Nodes
 * start their ballots one after the other, and more slowly after each failure. */
static bool may_start_ballot(const struct initial_node *initial) {
    const struct agreement *agreement = &initial->agreement;
    uint64_t round = agreement_round(initial->node->identity.formation.promised);
    uint64_t turns =
        agreement_count(agreement, agreement->self) + 2 * MIN(round, BACKOFF_ROUNDS_MAX);
    uint64_t from = initial->majority_since + initial->wait_ms;

    if (agreement_count(agreement, agreement->list.count) < agreement->list.count)
        from += GRACE_TURNS * initial->turn_ms;
    return now_of(initial) >= MAX(from, initial->changed_at) + turns * initial->turn_ms;
}

static void take_part(struct initial_node *initial, struct formation *next) {
    const struct agreement *agreement = &initial->agreement;
    uint64_t promised = next->promised, accepted = next->accepted;

    for (size_t i = 0; i < agreement->list.count; i++)
        if (!initial->listed[i].was_asked)
            return;
    if (await_predecessor(initial) || report_obstacle(initial)) {
        initial->majority_since = 0;
        return;
    }
    agreement_vote(agreement, node_random_id(initial->node->host), next);
    if (!agreement_has_majority(agreement)) {
        initial->majority_since = 0;
        report_minority(initial);
        return;
    }
    if (initial->majority_since == 0)
        initial->majority_since = now_of(initial);
    if (next->promised == promised && next->accepted == accepted && may_start_ballot(initial))
        agreement_start_ballot(agreement, next);
}

static void ask_to_join(struct initial_node *initial) {
    const struct identity *dissenter = agreement_find_dissenter(&initial->agreement);

    if (initial->agreement.list.count == 1) {
        report(initial, LOG_ERR,
               "Cluster %016" PRIx64 " exists already, and has a member %s whose data is lost or "
               "not mounted, so this node creates none. Mount the data and restart the node, or "
               "remove that member and add this node again.",
               initial->node->identity.formation.existing_id, initial->node->identity.name);
        return;
    }
    report(initial, dissenter ? LOG_WARNING : LOG_NOTICE,
           "Cluster %016" PRIx64 " exists already%s, so this node creates none and asks to join. A "
           "member that has lost its data must be removed and added again.",
           initial->node->identity.formation.existing_id,
           dissenter ? " (InitialCluster= differs from the line that formed it)" : "");
    join_listed(initial);
}

static void advance(struct initial_node *initial) {
    struct node *node = initial->node;
    const struct formation *own = &node->identity.formation;
    struct formation *next = &initial->next;

    if (records_is_writing(node, &formation_record) || node->forming->creation.in_flight)
        return;
    *next = *own;
    if (next->existing_id == 0 && !node->forming->restored.present)
        next->existing_id = second_cluster_expected_by(node);
    agreement_learn(&initial->agreement, next);
    if (next->existing_id == 0)
        take_part(initial, next);
    if (next->promised != own->promised || next->accepted != own->accepted ||
        next->proposed_id != own->proposed_id || next->existing_id != own->existing_id) {
        records_write(node, &formation_record, next, sizeof *next);
    } else if (creation_is_initial_member(node)) {
        initial->not_before = now_of(initial) + RETRY_MS;
        creation_write_chosen(node);
    } else if (own->existing_id != 0) {
        ask_to_join(initial);
    }
}

void formation_tick(struct node *node) {
    struct initial_node *initial = node->forming->initial;

    if (!is_active(node))
        return;
    ask_those_due(initial);
    if (now_of(initial) < MAX(initial->advance_at, initial->not_before))
        return;
    initial->advance_at = now_of(initial) + WAITING_PAUSE_MS;
    advance(initial);
}

uint64_t formation_deadline(const struct node *node) {
    const struct initial_node *initial;
    uint64_t deadline;

    if (!is_active(node))
        return UINT64_MAX;
    initial = node->forming->initial;
    deadline = MAX(initial->advance_at, initial->not_before);
    for (size_t i = 0; i < initial->agreement.list.count; i++)
        deadline = MIN(deadline, initial->listed[i].ask_at);
    return deadline;
}

bool node_is_bootstrapping(const struct node *node) {
    return is_active(node) && node->forming->initial->wait_ms > 0 &&
           (node->identity.formation.existing_id == 0 || creation_is_initial_member(node));
}

/* ---- the start ---- */

static struct initial_node *initial_node_new(struct node *node, const struct initial_cluster *list,
                                             const struct node_options *options) {
    const struct initial_member *self = initial_cluster_find(list, node->identity.name);
    struct initial_node *initial = xcalloc(1, sizeof *initial);
    struct agreement *agreement = &initial->agreement;

    check(self && strcmp(self->address, node->identity.peer_address) == 0);
    initial->node = node;
    initial->turn_ms = MAX(options->election_timeout, WAITING_PAUSE_MS);
    initial->wait_ms = list->count == 1 ? options->bootstrap_wait_ms : 0;
    agreement->list = *list;
    agreement->first_index = node->forming->restored.initial.first_index;
    agreement->self = (size_t)(self - list->members);
    agreement->nodes[agreement->self] = &node->identity;
    for (size_t i = 0; i < list->count; i++)
        initial->listed[i].initial = initial;
    initial->listed[agreement->self].was_asked = true;
    initial->listed[agreement->self].ask_at = UINT64_MAX;
    return initial;
}

static void list_only_itself(const struct identity *own, struct initial_cluster *ret) {
    _cleanup_free_ char *entry = xasprintf("%s=%s", own->name, own->peer_address);

    check(initial_cluster_parse(entry, ret) == 0);
}

int formation_open(struct node *node, const struct initial_cluster *list,
                   const struct node_options *options, struct failure *failure) {
    struct formation *own = &node->identity.formation;
    const char *token = list ? options->initial_cluster_token ?: "" : NULL;
    bool is_empty = node->identity.cluster_id == 0;
    struct initial_cluster itself;
    int result;

    /* Without a wait, creation_at_start() creates the cluster before the node listens. */
    if (is_empty && options->bootstrap && options->bootstrap_wait_ms > 0) {
        list_only_itself(&node->identity, &itself);
        list = &itself;
    }
    if (is_empty && !list)
        return 0;
    result = formation_file_read(node->directory.path, own);
    if (result == 0 && is_empty && own->list == list->checksum && !agreement_is_valid(list, own))
        result = -EBADMSG;
    /* A read error matters only until this node is a member. A member keeps the file only for the
     * sake of initial members that have not received entry 1 yet. */
    if (result < 0 && result != -ENOENT && (is_empty || node->directory.bootstrapping))
        return failure_set(failure, ERROR_INTERNAL, "%s/" FORMATION_FILE " can't be read: %s. %s",
                           node->directory.path, strerror(-result), DAMAGE_ADVICE);
    if (is_empty && own->list != list->checksum)
        *own = (struct formation){.list = list->checksum};
    /* Take the token only if InitialCluster= matches the stored list. If it does not, a member's
     * token may be out of date. */
    if (token && own->list == list->checksum)
        own->token = UINT64_C(1) << 32 | crc32c(0, token, strlen(token));
    if (is_empty)
        node->forming->initial = initial_node_new(node, list, options);
    return 0;
}

void formation_deinit(struct node *node) {
    free(TAKE(node->forming->initial));
}
