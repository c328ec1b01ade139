/* What the D-Bus methods about members, and about nodes that ask to join, answer. */
#include <errno.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "client/dbus/bus_messages.h"

/* One row of GetStatus. */
#define PROGRESS_TYPE "(stttut)"
#define STATUS_TYPES "stsststtttbssssttstttta" PROGRESS_TYPE "a" PROGRESS_TYPE

static Raftkv__V1__Role role_of(const char *word) {
    if (strcmp(word, "voter") == 0)
        return RAFTKV__V1__ROLE__ROLE_VOTER;
    if (strcmp(word, "non-voter") == 0)
        return RAFTKV__V1__ROLE__ROLE_NONVOTER;
    return RAFTKV__V1__ROLE__ROLE_NONE;
}

static Raftkv__V1__State state_of(const char *word) {
    if (strcmp(word, "leader") == 0)
        return RAFTKV__V1__STATE__STATE_LEADER;
    if (strcmp(word, "follower") == 0)
        return RAFTKV__V1__STATE__STATE_FOLLOWER;
    if (strcmp(word, "candidate") == 0)
        return RAFTKV__V1__STATE__STATE_CANDIDATE;
    return RAFTKV__V1__STATE__STATE_UNKNOWN;
}

/* The rows of an array of them, at most `max`. */
static int read_progresses(sd_bus_message *m, Raftkv__V1__SnapshotProgress **rows, size_t max,
                           size_t *ret_count) {
    int r = sd_bus_message_enter_container(m, 'a', PROGRESS_TYPE);

    while (r >= 0) {
        Raftkv__V1__SnapshotProgress row;
        const char *member;

        raftkv__v1__snapshot_progress__init(&row);
        r = sd_bus_message_read(m, PROGRESS_TYPE, &member, &row.bytes, &row.total_bytes,
                                &row.milliseconds, &row.percent, &row.bytes_per_second);
        if (r <= 0)
            break;
        if (*ret_count == max)
            return -EMSGSIZE;
        row.member = xstrdup(member);
        rows[(*ret_count)++] = xmemdup(&row, sizeof row);
    }
    return r < 0 ? r : sd_bus_message_exit_container(m);
}

static int read_progress(sd_bus_message *m, Raftkv__V1__MemberStatus *status) {
    size_t receiving = 0;
    int r = read_progresses(m, &status->receiving, 1, &receiving);

    if (r < 0)
        return r;
    status->sending = xcalloc(MEMBERS_MAX, sizeof *status->sending);
    return read_progresses(m, status->sending, MEMBERS_MAX, &status->n_sending);
}

/* Positive: one was read; 0: there are no more. */
static int read_member_status(sd_bus_message *m, Raftkv__V1__MemberStatus *status) {
    const char *name, *role, *state, *leader, *error, *version, *peer_address, *client_address,
        *alarm;
    int answers, r;

    r = sd_bus_message_enter_container(m, 'r', STATUS_TYPES);
    if (r <= 0)
        return r;
    r = sd_bus_message_read(
        m, "stsststtttbssssttstttt", &name, &status->id, &role, &state, &status->term, &leader,
        &status->commit_index, &status->applied_index, &status->last_index, &status->lag, &answers,
        &error, &version, &peer_address, &client_address, &status->first_index, &status->cluster_id,
        &alarm, &status->snapshot_count, &status->snapshot_index, &status->snapshot_milliseconds,
        &status->snapshot_bytes);
    if (r < 0)
        return r;
    status->name = xstrdup(name);
    status->role = role_of(role);
    status->state = state_of(state);
    status->leader = xstrdup(leader);
    status->answers = answers;
    status->error = xstrdup(error);
    status->version = xstrdup(version);
    status->peer_address = xstrdup(peer_address);
    status->client_address = xstrdup(client_address);
    status->alarm = xstrdup(alarm);
    r = read_progress(m, status);
    if (r >= 0)
        r = sd_bus_message_exit_container(m);
    return r < 0 ? r : 1;
}

int bus_read_status(sd_bus_message *m, Raftkv__V1__Response *response, const char *node) {
    Raftkv__V1__StatusResponse *body = response->status = xmalloc(sizeof *body);
    int r;

    raftkv__v1__status_response__init(body);
    response->body_case = RAFTKV__V1__RESPONSE__BODY_STATUS;
    body->self = xmalloc(sizeof *body->self);
    raftkv__v1__member_status__init(body->self);
    body->self->name = xstrdup(node);
    body->members = xcalloc(MEMBERS_MAX + 1, sizeof(void *));
    r = sd_bus_message_enter_container(m, 'a', "(" STATUS_TYPES ")");
    while (r >= 0) {
        Raftkv__V1__MemberStatus *status;

        if (body->n_members == MEMBERS_MAX + 1)
            return -EMSGSIZE;
        status = xmalloc(sizeof *status);
        raftkv__v1__member_status__init(status);
        r = read_member_status(m, status);
        if (r <= 0) {
            raftkv__v1__member_status__free_unpacked(status, NULL);
            break;
        }
        body->members[body->n_members++] = status;
    }
    return r < 0 ? r : sd_bus_message_exit_container(m);
}

/* Positive: one was read; 0: there are no more. */
static int read_member(sd_bus_message *m, Raftkv__V1__Member *member) {
    const char *name, *role, *peer_address, *client_address;
    int leader, promoting, r;

    r = sd_bus_message_read(m, "(stsssbb)", &name, &member->id, &role, &peer_address,
                            &client_address, &leader, &promoting);
    if (r <= 0)
        return r;
    member->name = xstrdup(name);
    member->role = role_of(role);
    member->peer_address = xstrdup(peer_address);
    member->client_address = xstrdup(client_address);
    member->leader = leader;
    member->promoting = promoting;
    return 1;
}

int bus_read_members(sd_bus_message *m, Raftkv__V1__Response *response) {
    Raftkv__V1__MembersResponse *body = response->members = xmalloc(sizeof *body);
    int r;

    raftkv__v1__members_response__init(body);
    response->body_case = RAFTKV__V1__RESPONSE__BODY_MEMBERS;
    body->members = xcalloc(MEMBERS_MAX, sizeof(void *));
    r = sd_bus_message_enter_container(m, 'a', "(stsssbb)");
    while (r >= 0) {
        Raftkv__V1__Member *member;

        if (body->n_members == MEMBERS_MAX)
            break;
        member = xmalloc(sizeof *member);
        raftkv__v1__member__init(member);
        r = read_member(m, member);
        if (r <= 0) {
            raftkv__v1__member__free_unpacked(member, NULL);
            break;
        }
        body->members[body->n_members++] = member;
    }
    if (r >= 0)
        r = sd_bus_message_exit_container(m);
    if (r >= 0)
        r = sd_bus_message_read(m, "tt", &body->configuration_index, &body->cluster_id);
    return r;
}

/* ---- nodes that ask to join ---- */

/* Positive: one was read; 0: there are no more. */
static int read_node(sd_bus_message *m, Raftkv__V1__PendingNode *node) {
    const char *name, *peer_address, *client_address;
    int r = sd_bus_message_read(m, "(stsst)", &name, &node->id, &peer_address, &client_address,
                                &node->milliseconds);

    if (r <= 0)
        return r;
    node->name = xstrdup(name);
    node->peer_address = xstrdup(peer_address);
    node->client_address = xstrdup(client_address);
    return 1;
}

int bus_read_pending(sd_bus_message *m, Raftkv__V1__Response *response) {
    Raftkv__V1__PendingResponse *body = response->pending = xmalloc(sizeof *body);
    int r;

    raftkv__v1__pending_response__init(body);
    response->body_case = RAFTKV__V1__RESPONSE__BODY_PENDING;
    body->nodes = xcalloc(JOIN_REQUESTS_MAX, sizeof(void *));
    r = sd_bus_message_enter_container(m, 'a', "(stsst)");
    while (r >= 0) {
        Raftkv__V1__PendingNode node;

        raftkv__v1__pending_node__init(&node);
        r = read_node(m, &node);
        if (r <= 0)
            break;
        if (body->n_nodes == JOIN_REQUESTS_MAX)
            return -EMSGSIZE;
        body->nodes[body->n_nodes++] = xmemdup(&node, sizeof node);
    }
    return r < 0 ? r : sd_bus_message_exit_container(m);
}

int bus_read_rejected(Raftkv__V1__Response *response) {
    response->reject = xmalloc(sizeof *response->reject);
    raftkv__v1__reject_response__init(response->reject);
    response->body_case = RAFTKV__V1__RESPONSE__BODY_REJECT;
    return 0;
}
