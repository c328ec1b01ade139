#include "client/setup/survivors.h"

#include "base/address.h"
#include "proto/health.h"

typedef Raftkv__V1__MemberStatus MemberStatus;

struct log_end {
    uint64_t term, index;
};

static bool is_damaged(const MemberStatus *member) {
    return health_has_alarm(member, ALARM_DATA_DIFFERS) ||
           health_has_alarm(member, ALARM_FILE_DAMAGED) ||
           health_has_alarm(member, ALARM_REPAIRING) ||
           health_has_alarm(member, ALARM_REPAIR_BLOCKED);
}

/* As in an election (dissertation, section 3.6.1). Older members report no term. */
static bool is_newer(const MemberStatus *member, const struct log_end *than) {
    if (member->last_term != 0 && than->term != 0 && member->last_term != than->term)
        return member->last_term > than->term;
    return member->last_index > than->index;
}

/* `newest` is NULL if this node's log is not known. */
static void note(struct survivors *survivors, size_t i, const MemberStatus *member,
                 uint64_t cluster_id, struct log_end *newest) {
    const struct contact *contact = &survivors->members.list[i];

    if (member->cluster_id != cluster_id) {
        if (member->cluster_id != 0 && strcmp(member->name, contact->name) == 0)
            strcpy(survivors->in_another, contact->name);
        return;
    }
    survivors->answers[i] = true;
    if (member->role == RAFTKV__V1__ROLE__ROLE_VOTER && member_name_valid(member->leader))
        strcpy(survivors->leader, member->leader);
    if (newest && !is_damaged(member) && is_newer(member, newest)) {
        *newest = (struct log_end){member->last_term, member->last_index};
        strcpy(survivors->newest, contact->name);
    }
}

/* A member without a link may still answer on its client port, and know of a leader. */
bool survivors_find(struct survivors *survivors, const struct new_node *node) {
    struct contact self = contact_of_node(node);
    _cleanup_(response_free) Response *own = contact_status(node, &self, true);
    const MemberStatus *linked[MEMBERS_MAX + 1] = {0};
    struct contacts *members = &survivors->members;
    size_t voters = 0, answering = 0;
    struct log_end newest = {0};

    *survivors = (struct survivors){.members = *members};
    if (own) {
        members->count = 0;
        newest = (struct log_end){own->status->self->last_term, own->status->self->last_index};
        survivors->is_damaged = is_damaged(own->status->self);
    }
    for (size_t i = 0; own && i < own->status->n_members; i++) {
        const MemberStatus *member = own->status->members[i];

        if (contacts_add(members, member->name, member->client_address,
                         member->role == RAFTKV__V1__ROLE__ROLE_VOTER) &&
            member->answers)
            linked[members->count - 1] = member;
    }
    for (size_t i = 0; i < members->count; i++) {
        _cleanup_(response_free) Response *asked =
            linked[i] ? NULL : contact_status(node, &members->list[i], false);
        const MemberStatus *member = asked ? asked->status->self : linked[i];

        if (member)
            note(survivors, i, member, node->cluster_id, own ? &newest : NULL);
        voters += members->list[i].is_voter;
        answering += members->list[i].is_voter && survivors->answers[i];
    }
    survivors->has_majority = answering > 1 && answering > voters / 2;
    return own;
}
