#include "client/setup/survivors.h"

#include "base/address.h"
#include "proto/health.h"

typedef Raftkv__V1__MemberStatus MemberStatus;

struct log_end {
    uint64_t term, index;
};

struct newest_logs {
    struct log_end intact, damaged;
};

static bool is_damaged(const MemberStatus *member) {
    return health_has_alarm(member, ALARM_DATA_DIFFERS) ||
           health_has_alarm(member, ALARM_FILE_DAMAGED) ||
           health_has_alarm(member, ALARM_REPAIRING) ||
           health_has_alarm(member, ALARM_REPAIR_BLOCKED);
}

/* A stand-in reports neither the cluster nor the log of the damaged member. */
static bool hides_log(const MemberStatus *member) {
    for (size_t i = 0; i < member->n_alarms; i++)
        if (strstr(member->alarms[i]->message, CAUSE_EMPTY_DIRECTORY))
            return false;
    return member->cluster_id == 0 && is_damaged(member);
}

/* As in an election (dissertation, section 3.6.1). Older members report no term. */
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

/* `newest` is NULL if this node's log is not known. */
static void note(struct survivors *survivors, size_t i, const MemberStatus *member,
                 uint64_t cluster_id, struct newest_logs *newest) {
    const struct contact *contact = &survivors->members.list[i];

    if (member->cluster_id != cluster_id) {
        if (member->cluster_id != 0 && strcmp(member->name, contact->name) == 0)
            strcpy(survivors->in_another, contact->name);
        return;
    }
    survivors->answers[i] = true;
    if (member->role == RAFTKV__V1__ROLE__ROLE_VOTER && member_name_valid(member->leader))
        strcpy(survivors->leader, member->leader);
    if (newest && !is_damaged(member) && advance(&newest->intact, member))
        strcpy(survivors->newest, contact->name);
    if (newest && is_damaged(member) && advance(&newest->damaged, member))
        strcpy(survivors->newest_damaged, contact->name);
}

/* After a restart without a leader, a member reports the role that it had at its last snapshot. */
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

/* A member without a link may still answer on its client port, and know of a leader. */
bool survivors_find(struct survivors *survivors, const struct new_node *node) {
    struct contact self = contact_of_node(node);
    _cleanup_(response_free) Response *own = contact_status(node, &self, true);
    struct contacts *members = &survivors->members;
    size_t voters = 0, answering = 0;
    struct newest_logs newest = {0};

    *survivors = (struct survivors){.members = *members};
    if (own) {
        list_members(members, own->status);
        newest.intact = newest.damaged =
            (struct log_end){own->status->self->last_term, own->status->self->last_index};
        survivors->is_damaged = is_damaged(own->status->self);
        survivors->is_outsider = members->count <= 1 && (!is_voter(own->status->self) ||
                                                         own->status->self->n_unlinked > 0);
    }
    for (size_t i = 0; i < members->count; i++) {
        struct contact *contact = &members->list[i];
        const MemberStatus *member = own ? find_linked(own->status, contact->name) : NULL;
        _cleanup_(response_free) Response *asked =
            member ? NULL : contact_status(node, contact, false);

        if (asked)
            member = asked->status->self;
        if (member)
            note(survivors, i, member, node->cluster_id, own ? &newest : NULL);
        if (asked && member && hides_log(member))
            strcpy(survivors->newest_damaged, contact->name);
        voters += contact->is_voter;
        answering += contact->is_voter && survivors->answers[i];
    }
    survivors->has_majority = answering > 1 && answering > voters / 2;
    return own;
}
