/*
 * If the machine's node is stopped, a set-up command cannot ask it for the members. The command
 * then looks for the cluster in three places: at the members' addresses that are saved on this
 * machine, at the addresses in the backup that is being restored, and at any machine that connects
 * to the stopped node's peer port.
 *
 * Restoring a backup on a member of a running cluster would split that cluster, whereas trying the
 * same backup on an unrelated machine is harmless. So when the command finds a running cluster, it
 * checks whether this machine belongs to it: whether the member list has this node's peer address.
 */
#include "raftkvctl/setup/survivors.h"

#include <unistd.h>

#include "base/address.h"
#include "cluster/saved_endpoints.h"
#include "proto/health.h"
#include "proto/reason.h"
#include "raftkvctl/transport/machine.h"

enum { POLL_INTERVAL_US = 200 * 1000 };

typedef Raftkv__V1__MemberStatus MemberStatus;

struct log_end {
    uint64_t term, index;
};

/* The state of one pass in which each member and address is asked for its status. */
struct search {
    struct survivors *survivors;
    struct new_node *node;
    bool knows_log;                 /* the end of this node's log is known */
    struct log_end intact, damaged; /* the newest log among intact and among damaged members */
    bool has_leader;
    char *asked;                /* the addresses that have been asked already */
    char *running, *unverified; /* lists for messages */
};

void survivors_deinit(struct survivors *survivors) {
    free(survivors->peers);
    free(survivors->strangers);
    free(survivors->endpoints);
    free(survivors->seen);
}

static void add_saved_in(char **list, const char *directory) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_MEMBERS_FILE, directory);
    _cleanup_free_ char *saved = saved_members_read(path);

    endpoint_list_merge(list, saved);
}

void survivors_add_saved(char **list, const struct new_node *node, const char *own_directory) {
    add_saved_in(list, node->marker.directory);
    if (own_directory && !node->survey.has_other_node)
        add_saved_in(list, own_directory);
}

/* A matching name alone is not enough, because a rehearsal on another machine may have the same
 * name. */
bool survivors_is_this_node(const struct new_node *node, const char *name, const char *address) {
    const char *own = node->addresses.peer_address ?: node->options.peer_address;
    char host[ADDRESS_MAX + 1];
    unsigned port;

    if (strcmp(address, own) == 0)
        return true;
    return strcmp(name, node->task->name) == 0 && address_split(address, host, &port) == 0 &&
           strcmp(strrchr(address, ':'), strrchr(own, ':')) == 0 &&
           machine_locate(host) == HOST_HERE;
}

/* ---- one member ---- */

static bool is_damaged(const MemberStatus *member) {
    return health_has_alarm(member, ALARM_DATA_DIFFERS) ||
           health_has_alarm(member, ALARM_FILE_DAMAGED) ||
           health_has_alarm(member, ALARM_REPAIRING) ||
           (health_has_alarm(member, ALARM_REPAIR_BLOCKED) &&
            member->repair_reason != REPAIR_REASON(LATER_WRITES));
}

/* Whether the status is from a stand-in for a damaged member. A stand-in reports neither the
 * cluster nor the log of that member. */
static bool hides_log(const MemberStatus *member) {
    return member->cluster_id == 0 && is_damaged(member) &&
           member->repair_reason != REPAIR_REASON(EMPTY_DIRECTORY);
}

/* Whether the member's log is more up to date than `than`, as in an election (Raft dissertation,
 * section 3.6.1). If a term is unknown, only the index counts. */
static bool is_newer(const MemberStatus *member, const struct log_end *than) {
    if (member->last_term != 0 && than->term != 0 && member->last_term != than->term)
        return member->last_term > than->term;
    return member->last_index > than->index;
}

static bool advance(struct log_end *end, const MemberStatus *member) {
    if (!is_newer(member, end))
        return false;
    *end = (struct log_end){member->last_term, member->last_index};
    return true;
}

static void found(struct search *search, bool *finding, enum hazard hazard, const char *subject) {
    *finding = true;
    hazard_set_subject(search->node->task, hazard, "%s", subject);
}

/* Derives the state of the member at `contact` from its status, `member`. `member` is NULL if there
 * was no response. */
static enum survivor_state classify(const struct search *search, const struct contact *contact,
                                    const MemberStatus *member) {
    if (!member)
        return contact->is_running || contact->hangs ? SURVIVOR_UNVERIFIED : SURVIVOR_LOST;
    if (member->cluster_id == 0)
        return SURVIVOR_EMPTY;
    if (member->cluster_id == search->survivors->cluster_id)
        return SURVIVOR_RUNNING;
    if (member->cluster_id == search->node->data.cluster_id)
        return SURVIVOR_EMPTY;
    return !contact->name[0] || strcmp(member->name, contact->name) == 0 ? SURVIVOR_MOVED
                                                                         : SURVIVOR_LOST;
}

static void note_other(struct search *search, const struct contact *contact,
                       enum survivor_state state, bool is_peer) {
    const char *name = contact->name[0] ? contact->name : contact->address;
    struct survey *survey = &search->node->survey;

    if (state == SURVIVOR_LOST || state == SURVIVOR_EMPTY)
        return;
    if (state != SURVIVOR_UNVERIFIED || !contact->hangs) {
        endpoint_list_merge(&search->running, name);
        found(search, &survey->others_run, HAZARD_ORIGINAL_RUNNING, search->running);
    }
    if (is_peer && state == SURVIVOR_UNVERIFIED) {
        endpoint_list_merge(&search->unverified, name);
        found(search, &survey->has_unverified, HAZARD_UNVERIFIED_MEMBER, search->unverified);
    }
    if (is_peer && state == SURVIVOR_MOVED)
        found(search, &survey->has_moved, HAZARD_OTHER_CLUSTER, name);
    if (is_peer && (state == SURVIVOR_MOVED || !survey->has_moved))
        hazard_set_subject(search->node->task, HAZARD_SECOND_CLUSTER, "%s", name);
}

static void note_log(struct search *search, const char *name, const MemberStatus *member) {
    struct survey *survey = &search->node->survey;

    if (member->role == RAFTKV__V1__ROLE__ROLE_VOTER && member_name_valid(member->leader))
        found(search, &search->has_leader, HAZARD_LEADER, member->leader);
    if (search->knows_log && !is_damaged(member) && advance(&search->intact, member))
        found(search, &survey->has_newer, HAZARD_NEWER_DATA, name);
    if (search->knows_log && is_damaged(member) && advance(&search->damaged, member))
        found(search, &survey->has_newer_damaged, HAZARD_NEWER_DAMAGED, name);
}

/* ---- all members ---- */

/* Whether the member is a voter in its latest configuration. member->role may be outdated: after a
 * restart without a leader, it is still the role from the member's last snapshot. */
static bool is_voter(const MemberStatus *member) {
    for (size_t i = 0; i < member->n_latest_members; i++)
        if (strcmp(member->latest_members[i]->name, member->name) == 0)
            return member->latest_members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER;
    return member->role == RAFTKV__V1__ROLE__ROLE_VOTER;
}

static void list_members(struct contacts *members, const Raftkv__V1__StatusResponse *status) {
    const MemberStatus *self = status->self;

    members->count = 0;
    for (size_t i = 0; i < self->n_latest_members; i++)
        contacts_add(members, self->latest_members[i]->name,
                     self->latest_members[i]->client_address,
                     self->latest_members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER);
    for (size_t i = 0; self->n_latest_members == 0 && i < status->n_members; i++)
        contacts_add(members, status->members[i]->name, status->members[i]->client_address,
                     is_voter(status->members[i]));
}

static const MemberStatus *find_linked(const Raftkv__V1__StatusResponse *status, const char *name) {
    for (size_t i = 0; i < status->n_members; i++)
        if (status->members[i]->answers && strcmp(status->members[i]->name, name) == 0)
            return status->members[i];
    return strcmp(status->self->name, name) == 0 ? status->self : NULL;
}

/* Finds out the state of one member. `listing` is another node's status response, or NULL. If that
 * node has no link to the member, the member is asked directly, because it may still answer on its
 * client port, and know of a leader. */
static enum survivor_state ask_member(struct search *search, struct contact *contact,
                                      const Response *listing) {
    const MemberStatus *member = listing ? find_linked(listing->status, contact->name) : NULL;
    bool is_self = strcmp(contact->name, search->node->task->name) == 0;
    _cleanup_(response_free) Response *asked = NULL;
    struct survey *survey = &search->node->survey;
    enum survivor_state state;

    /* Accept any key, because a member gets a new one when it joins again. */
    contact->key_id = (struct certificate_text){0};
    if (!member && !is_self)
        asked = contact_status(search->node, contact, false);
    if (asked)
        member = asked->status->self;
    state = classify(search, contact, member);
    if (member && state == SURVIVOR_RUNNING)
        note_log(search, contact->name, member);
    if (is_self)
        return state;
    if (asked && member && hides_log(member))
        found(search, &survey->has_newer_damaged, HAZARD_NEWER_DAMAGED, contact->name);
    if (state == SURVIVOR_RUNNING)
        endpoint_list_merge(&search->survivors->seen, contact->name);
    if (state == SURVIVOR_LOST && endpoint_list_has(search->survivors->seen, contact->name))
        found(search, &survey->has_vanished, HAZARD_VANISHED_MEMBER, contact->name);
    note_other(search, contact, state, true);
    return state;
}

/* Asks all members, and sets the survey's `cluster`. `listing` is a status response that lists the
 * members, or NULL to ask those that are already known. */
static void ask_members(struct search *search, const Response *listing) {
    struct survivors *survivors = search->survivors;
    struct survey *survey = &search->node->survey;
    size_t voters = 0, answering = 0, others = 0;

    if (listing)
        list_members(&survivors->members, listing->status);
    search->has_leader = false;
    for (size_t i = 0; i < survivors->members.count; i++) {
        struct contact *contact = &survivors->members.list[i];

        survivors->states[i] = ask_member(search, contact, listing);
        voters += contact->is_voter;
        answering += contact->is_voter && survivors->states[i] == SURVIVOR_RUNNING;
        others += contact->is_voter && strcmp(contact->name, search->node->task->name) != 0;
    }
    if (others == 0 && search->has_leader)
        survey->cluster = CLUSTER_ALONE;
    else if (others > 0 && answering > voters / 2)
        survey->cluster = search->has_leader ? CLUSTER_LEADER : CLUSTER_MAJORITY;
    else
        survey->cluster = survivors->members.count > 0 ? CLUSTER_SILENT : CLUSTER_UNKNOWN;
}

/* ---- the cluster of a node that cannot name its members ---- */

/* Whether the status lists this node. For a recovery, a matching name is enough, because a clone
 * may have been given another address, and a recovery is meant to replace the cluster. A restore
 * needs the address to match too, because a clone may be restored as a copy. */
static bool lists_this_node(const struct search *search, const Raftkv__V1__StatusResponse *status) {
    const struct task *task = search->node->task;
    bool goes_by_name =
        task->command == SETUP_RECOVER && status->self->cluster_id == search->survivors->cluster_id;

    for (size_t i = 0; i < status->n_members; i++)
        if ((goes_by_name && strcmp(status->members[i]->name, task->name) == 0) ||
            survivors_is_this_node(search->node, status->members[i]->name,
                                   status->members[i]->peer_address))
            return true;
    return false;
}

static bool has_majority(const Raftkv__V1__StatusResponse *status) {
    struct contacts members;
    size_t voters = 0, answering = 0;

    list_members(&members, status);
    for (size_t i = 0; i < members.count; i++) {
        voters += members.list[i].is_voter;
        answering += members.list[i].is_voter && find_linked(status, members.list[i].name);
    }
    return answering > voters / 2;
}

static bool was_asked(const struct search *search, const char *address) {
    const struct contacts *members = &search->survivors->members;

    for (size_t i = 0; i < members->count; i++)
        if (strcmp(members->list[i].address, address) == 0)
            return true;
    return endpoint_list_has(search->asked, address) ||
           (search->node->survey.has_file &&
            strcmp(address, search->node->options.client_address) == 0);
}

static void ask_addresses(struct search *search, const char *list, bool are_peers,
                          bool needs_status) {
    struct new_node *node = search->node;

    while (list && node->survey.cluster < CLUSTER_MAJORITY) {
        _cleanup_(response_free) Response *response = NULL;
        struct contact contact = {0};
        const MemberStatus *member;

        if (!address_list_next(&list, contact.address))
            return;
        if (was_asked(search, contact.address))
            continue;
        endpoint_list_add(&search->asked, contact.address);
        response = contact_status(node, &contact, true);
        member = response ? response->status->self : NULL;
        if (member && survivors_is_this_node(node, member->name, member->peer_address))
            continue;
        if (member && node->survey.data_is_new && member->cluster_id == node->data.cluster_id)
            continue;
        if (member && lists_this_node(search, response->status)) {
            search->knows_log &= member->cluster_id == node->data.cluster_id;
            search->survivors->cluster_id = member->cluster_id;
            ask_members(search, response);
        } else if (member || !needs_status) {
            node->survey.original_serves |= member && has_majority(response->status);
            note_other(search, &contact, classify(search, &contact, member), are_peers);
        }
    }
}

/* If this machine is a clone, requests the status of the original machine. A clone's configuration
 * still has the original's address, and the original may be the cluster's only member. */
static void ask_original(struct search *search) {
    _cleanup_(response_free) Response *response = NULL;
    struct new_node *node = search->node;
    struct contact contact = contact_of_node(node);

    strcpy(contact.address, node->options.client_address);
    if (node->survey.has_file && machine_lacks_address(contact.address))
        response = contact_status(node, &contact, true);
    if (!response || !response->status->self || response->status->self->cluster_id == 0 ||
        response->status->self->cluster_id != search->survivors->cluster_id)
        return;
    node->survey.original_serves |= has_majority(response->status);
    note_other(search, &contact, SURVIVOR_RUNNING, true);
    ask_members(search, response);
}

/* Asks all members and addresses once, and updates node->survey. Returns whether any voter knows of
 * a leader. */
static bool search_once(struct survivors *survivors, struct new_node *node) {
    struct search search = {.survivors = survivors, .node = node};
    struct contact self = contact_of_node(node);
    struct survey *survey = &node->survey;
    _cleanup_(response_free) Response *own =
        survey->data != DATA_NONE ? contact_status(node, &self, true) : NULL;
    const MemberStatus *member = own && !survey->data_is_new ? own->status->self : NULL;

    survey->answers = own;
    survey->has_newer = survey->has_newer_damaged = survey->others_run = false;
    survey->has_moved = survey->has_unverified = survey->has_vanished = false;
    survey->original_serves = false;
    search.knows_log = member;
    if (member) {
        search.intact = search.damaged = (struct log_end){member->last_term, member->last_index};
        survivors->last_write = member->last_write;
    }
    ask_members(&search, member ? own : NULL);
    survey->is_damaged = member && is_damaged(member);
    survey->is_outsider =
        member && survivors->members.count <= 1 && (!is_voter(member) || member->n_unlinked > 0);
    if (!own)
        ask_original(&search);
    /* The saved peers count as members only if this node cannot name its members, because the saved
     * list may be outdated. */
    ask_addresses(&search, survivors->peers, !member || survey->is_outsider, false);
    ask_addresses(&search, survivors->strangers, false, false);
    ask_addresses(&search, survivors->endpoints, false, true);
    free(search.asked);
    free(search.running);
    free(search.unverified);
    return search.has_leader;
}

/* The search may be repeated because a voter remembers a lost leader for a while. If a leader is
 * still reported at the time limit, that leader must have a majority among members that this
 * machine cannot reach. */
void survivors_find(struct survivors *survivors, struct new_node *node) {
    bool has_leader = search_once(survivors, node);
    uint64_t deadline = task_deadline(node->task);

    while (survivors->settles && has_leader && node->survey.cluster == CLUSTER_SILENT) {
        if (transport_left(deadline) == 0) {
            node->survey.cluster = CLUSTER_LEADER;
            return;
        }
        usleep(POLL_INTERVAL_US);
        has_leader = search_once(survivors, node);
    }
}
