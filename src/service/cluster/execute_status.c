/* status: this node's own, and with `cluster` what every other member says of itself. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/limits.h"
#include "proto/reason.h"
#include "base/memory.h"
#include "base/version.h"
#include "proto/copy.h"
#include "proto/health.h"
#include "service/auth/callers.h"
#include "service/cluster/cluster.h"
#include "service/cluster/leader_probe.h"
#include "service/cluster/link_failures.h"
#include "service/cluster/revocations.h"
#include "service/cluster/shared_settings.h"
#include "service/cluster/status_answers.h"
#include "service/core/core.h"
#include "service/core/forward.h"
#include "service/core/response.h"

static uint64_t distance(uint64_t from, uint64_t to) {
    return to > from ? to - from : 0;
}

static void add_unlinked(struct service *service, Raftkv__V1__MemberStatus *status) {
    const struct configuration *configuration = member_configuration(service->member);

    for (size_t i = 0; i < configuration->count; i++) {
        uint64_t id = configuration->servers[i].id;

        if (id == status->id || service->host->linked(service->host, id))
            continue;
        status->unlinked = xrealloc(status->unlinked, (status->n_unlinked + 1) * sizeof id);
        status->unlinked[status->n_unlinked++] = id;
    }
}

Raftkv__V1__MemberStatus *service_local_status(struct service *service) {
    const struct configuration *configuration = member_configuration(service->member);
    Raftkv__V1__MemberStatus *status = xmalloc(sizeof *status);
    const struct server *leader;
    const struct node_condition condition = service_condition(service);
    const char *not_ready = condition_refuses(condition, USE_PROBE_READY);
    struct member_view view;

    raftkv__v1__member_status__init(status);
    member_get_view(service->member, &view);
    leader = view.leader ? configuration_find(configuration, view.leader) : NULL;
    status->name = xstrdup(service->identity->name);
    status->id = service->identity->member_id;
    status->role =
        response_role(condition_has(condition, OBSTACLE_REMOVED) ? MEMBER_NONE : view.role);
    status->state = response_state(view.state);
    status->term = view.term;
    if (leader)
        status->leader = xstrdup(leader->name);
    status->commit_index = view.commit_index;
    status->applied_index = view.applied_index;
    status->first_index = view.first_index;
    status->last_index = view.last_index;
    status->lag = distance(view.applied_index, view.commit_index);
    status->answers = true;
    status->version = xstrdup(raftkv_version);
    status->peer_address = xstrdup(service->identity->peer_address);
    status->client_address = xstrdup(service->identity->client_address);
    status->cluster_id = service->identity->cluster_id;
    status->unprotected = service->cluster->unprotected;
    status->avoids_leadership = view.impairments & IMPAIRMENT_AVOIDS;
    if (service->cluster->revocations.all[0]) {
        status->revocations = xstrdup(service->cluster->revocations.all);
        status->local_revocations = xstrdup(service->cluster->revocations.local);
    }
    status->settings = xstrdup(service->shared_settings);
    if (service->stuck_turn[0])
        status->stuck_turn = xstrdup(service->stuck_turn);
    if (not_ready)
        status->not_ready = xstrdup(not_ready);
    status->keys_unreadable = condition_refuses_for(condition, USE_PROBE_READY, OBSTACLE_DAMAGED);
    status->clock = service->host->wall_clock(service->host);
    status->due_index = due_index(&service->due, service->host->now(service->host));
    service->node->fill_status(service->node->data, status);
    add_unlinked(service, status);
    member_records_fill_status(service, status);
    alarms_fill_status(service, status);
    return status;
}

void service_set_unprotected(struct service *service) {
    service->cluster->unprotected = true;
}

void service_set_revocations(struct service *service, const struct crl_summary *summary) {
    service->cluster->revocations = *summary;
}

void service_set_shared_settings(struct service *service, const char *text) {
    snprintf(service->shared_settings, sizeof service->shared_settings, "%s", text);
}

static void know_member(struct service *service, const struct server *server,
                        const struct member_view *view, struct service_member *ret) {
    uint64_t contact = 0, now = service->host->now(service->host);
    bool self = server->id == service->identity->member_id;

    *ret = (struct service_member){
        .id = server->id,
        .role = response_role(server->role),
        .leader = server->id == view->leader,
        .reachable = self || service->host->linked(service->host, server->id),
        .contact_ms = UINT64_MAX,
    };
    memcpy(ret->name, server->name, sizeof ret->name);
    memcpy(ret->peer_address, server->peer_address, sizeof ret->peer_address);
    memcpy(ret->client_address, server->client_address, sizeof ret->client_address);
    if (!member_progress(service->member, server->id, &ret->match_index, &contact))
        return;
    if (self)
        ret->contact_ms = 0;
    else if (contact)
        ret->contact_ms = now - contact;
}

static void know_snapshot(const Raftkv__V1__SnapshotProgress *progress,
                          struct service_member *member) {
    member->snapshot_bytes = progress->bytes;
    member->snapshot_total = progress->total_bytes;
}

static void know_snapshots(struct service *service, struct service_member *members, size_t count) {
    Raftkv__V1__MemberStatus *status = service_local_status(service);

    for (size_t i = 0; i < count; i++) {
        if (members[i].id == status->id && status->receiving)
            know_snapshot(status->receiving, &members[i]);
        for (size_t j = 0; j < status->n_sending; j++)
            if (strcmp(status->sending[j]->member, members[i].name) == 0)
                know_snapshot(status->sending[j], &members[i]);
    }
    raftkv__v1__member_status__free_unpacked(status, NULL);
}

size_t service_local_members(struct service *service,
                             struct service_member ret[static MEMBERS_MAX]) {
    const struct configuration *configuration = member_configuration(service->member);
    struct member_view view;

    member_get_view(service->member, &view);
    for (size_t i = 0; i < configuration->count; i++)
        know_member(service, &configuration->servers[i], &view, &ret[i]);
    know_snapshots(service, ret, configuration->count);
    return configuration->count;
}

enum {
    SEATS_MAX = MEMBERS_MAX + 1,
    REDIAL_MS = 10000,           /* a node dials again several times within this time */
    STATUS_ANSWER_MS = 2000,     /* for another member's own status */
    STATUS_ANSWER_MAX_MS = 5000, /* if a member's last answer was slow */
    ASK_AGAIN_MS = 50,           /* while the members agree on no leader */
};

/* The answers to one status request with `cluster`. While they show a majority without a common
 * leader, the members are asked again, so that a change of leader is not taken for an outage. */
struct collection {
    Raftkv__V1__MemberStatus *self;
    const char *standing; /* why this node gives no verdict; NULL: it gives one */
    bool may_ask_again; /* false if this node knows already that the outage lasts */
    uint64_t asked_at, deadline; /* host times: of the latest questions, and for all answers */
    size_t count;
    size_t missing;                               /* members that were asked and may still answer */
    Raftkv__V1__MemberStatus *members[SEATS_MAX]; /* owned, but where it is self */
    uint64_t questions[SEATS_MAX];                /* forward ids; 0: none under way */
    /* The leader knows of a change before all others: what it says of the roles counts. */
    uint64_t roles_term; /* of that leader; 0: none has answered */
    size_t roles_count;
    struct {
        uint64_t id;
        Raftkv__V1__Role role;
        uint32_t round_trip_us;
    } roles[MEMBERS_MAX];
};

static void collection_free(struct collection *collection) {
    for (size_t i = 0; i < collection->count; i++)
        if (collection->members[i] != collection->self)
            raftkv__v1__member_status__free_unpacked(collection->members[i], NULL);
    raftkv__v1__member_status__free_unpacked(collection->self, NULL);
    free(collection);
}

/* The call has no use for further answers. */
static struct collection *collection_take(struct call *call) {
    struct collection *collection = TAKE(call->state);

    for (size_t i = 0; i < collection->count; i++)
        if (collection->questions[i])
            forward_forget(call->service, collection->questions[i]);
    call->service->cluster->collections--;
    call->phase = &phase_routing;
    return collection;
}

static void collection_discard(struct call *call) {
    collection_free(collection_take(call));
}

/* What is known of a member that has not answered (yet). */
static Raftkv__V1__MemberStatus *silent_member(const struct server *server, const char *error) {
    Raftkv__V1__MemberStatus *status = xmalloc(sizeof *status);

    raftkv__v1__member_status__init(status);
    status->name = xstrdup(server->name);
    status->id = server->id;
    status->role = response_role(server->role);
    status->peer_address = xstrdup(server->peer_address);
    status->client_address = xstrdup(server->client_address);
    status->error = xstrdup(error);
    return status;
}

/* Notes the roles that a leader has sent with its own status. */
static void learn_roles(struct collection *collection, const Raftkv__V1__StatusResponse *status) {
    if (status->n_members == 0 || status->self->term <= collection->roles_term)
        return;
    collection->roles_term = status->self->term;
    collection->roles_count = status->n_members < MEMBERS_MAX ? status->n_members : MEMBERS_MAX;
    for (size_t i = 0; i < collection->roles_count; i++) {
        collection->roles[i].id = status->members[i]->id;
        collection->roles[i].role = status->members[i]->role;
        collection->roles[i].round_trip_us = status->members[i]->round_trip_microseconds;
    }
}

static void set_roles(struct collection *collection) {
    for (size_t i = 0; i < collection->count; i++)
        for (size_t j = 0; j < collection->roles_count; j++)
            if (collection->roles[j].id == collection->members[i]->id) {
                collection->members[i]->role = collection->roles[j].role;
                /* TCP keeps its last estimate for a member that has fallen silent. */
                if (collection->members[i]->answers)
                    collection->members[i]->round_trip_microseconds = collection->roles[j].round_trip_us;
            }
}

/* Of a leader, its configuration goes with its own status: a member for each, with its role
 * and its round trip. */
static void add_roles(struct service *service, Raftkv__V1__StatusResponse *status) {
    const struct configuration *configuration = member_configuration(service->member);

    if (status->self->state != RAFTKV__V1__STATE__STATE_LEADER || configuration->count == 0)
        return;
    status->members = xcalloc(configuration->count, sizeof *status->members);
    for (size_t i = 0; i < configuration->count; i++) {
        Raftkv__V1__MemberStatus *member = silent_member(&configuration->servers[i], "");

        if (service->host->round_trip)
            member->round_trip_microseconds = (uint32_t)service->host->round_trip(service->host, member->id);
        status->members[status->n_members++] = member;
    }
}

static void free_roles(Raftkv__V1__StatusResponse *status) {
    for (size_t i = 0; i < status->n_members; i++)
        raftkv__v1__member_status__free_unpacked(status->members[i], NULL);
    free(status->members);
}

static void set_error(Raftkv__V1__MemberStatus *status, const char *error) {
    free(status->error);
    status->error = xstrdup(error);
    status->is_late = false;
}

static void set_lags(struct collection *collection) {
    uint64_t highest = collection->self->commit_index;

    for (size_t i = 0; i < collection->count; i++)
        if (collection->members[i]->commit_index > highest)
            highest = collection->members[i]->commit_index;
    collection->self->lag = distance(collection->self->applied_index, highest);
    for (size_t i = 0; i < collection->count; i++)
        if (collection->members[i]->answers)
            collection->members[i]->lag = distance(collection->members[i]->applied_index, highest);
}

/* Answers with what there is. */
static void collection_finish(struct call *call) {
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;
    const struct link_failure *unlisted = &call->service->cluster->unlisted_failure;
    struct collection *collection = collection_take(call);

    set_lags(collection);
    set_roles(collection);
    status.self = collection->self;
    status.protocol = PROTOCOL_MAX;
    status.n_members = collection->count;
    status.members = collection->members;
    status.health = collection->standing ? health_withhold(status.self, collection->standing)
                                         : health_judge(&status, 0);
    /* After a restart without a leader, the configuration may lack the members that it dials. */
    if (!status.self->leader[0] && unlisted->cause &&
        call->service->host->now(call->service->host) < unlisted->at + REDIAL_MS)
        health_add_problem(status.health, "%s cannot reach other members, because %s",
                           status.self->name, unlisted->cause);
    call_answer(call, RESPONSE_OF(STATUS, status, &status));
    raftkv__v1__health__free_unpacked(status.health, NULL);
    collection_free(collection);
}

static bool awaits_leader(struct collection *collection) {
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;

    status.n_members = collection->count;
    status.members = collection->members;
    return collection->may_ask_again && health_awaits_leader(&status);
}

static void collection_advance(struct call *call) {
    struct collection *collection = call->state;

    if (awaits_leader(collection))
        call_move_deadline(call, MIN(collection->asked_at + ASK_AGAIN_MS, collection->deadline));
    else if (collection->missing > 0)
        call_move_deadline(call, collection->deadline);
    else
        collection_finish(call);
}

static void collection_answered(struct call *call, size_t seat,
                                const Raftkv__V1__Response *response) {
    struct collection *collection = call->state;
    Raftkv__V1__MemberStatus *member = collection->members[seat];

    collection->questions[seat] = 0;
    collection->missing--;
    if (response && !response->error && response->status->self &&
        response->status->self->id == member->id) {
        learn_roles(collection, response->status);
        collection->members[seat] = message_copy(&response->status->self->base);
        collection->members[seat]->answers = true;
        raftkv__v1__member_status__free_unpacked(member, NULL);
    } else if (!member->answers) { /* otherwise its earlier answer counts */
        set_error(member, response && response->error ? response->error->message
                                                      : "its answer makes no sense");
    }
    collection_advance(call);
}

static const char *cause_of(const struct failure *failure) {
    /* A member whose clock is far off cannot report that, because no certificate is valid there. */
    if (failure->code == ERROR_UNAUTHENTICATED)
        return "TLS fails; check the clocks and certificates, or without TLS the nodes' accounts";
    if (failure->reason == REASON(OLD_RELEASE))
        return "a member runs " OLD_RELEASE_NAME "; " OLD_RELEASE_REMEDY;
    return NULL;
}

void service_note_link_failure(struct service *service, uint64_t member_id,
                               const struct failure *failure) {
    const struct configuration *configuration = member_configuration(service->member);
    const struct server *server = configuration_find(configuration, member_id);
    struct link_failure noted = {member_id, service->host->now(service->host), cause_of(failure)};

    if (server)
        service->cluster->link_failures[server - configuration->servers] = noted;
    else if (noted.cause)
        service->cluster->unlisted_failure = noted;
}

static Raftkv__V1__MemberStatus *unlinked_member(const struct service *service, size_t seat,
                                                 const struct server *server) {
    const struct service_node *node = service->node;
    const struct link_failure *last = &service->cluster->link_failures[seat];
    const char *damage = node && node->damage_of ? node->damage_of(node->data, server->id) : NULL;
    _cleanup_free_ char *text = damage ? xasprintf("it waits for a repair: %s", damage) : NULL;

    if (!text && last->member_id == server->id && last->cause)
        text = xasprintf("there is no link to it, because %s", last->cause);
    return silent_member(server, text ?: "there is no link to it");
}

static void time_question(struct service *service, size_t seat, uint64_t member_id,
                          uint64_t question) {
    struct answer_time *timed = &service->cluster->answer_times[seat];
    uint64_t now = service->host->now(service->host);

    if (timed->member_id != member_id ||
        (timed->question != 0 && now - timed->asked_at > STATUS_ANSWER_MAX_MS))
        *timed = (struct answer_time){.member_id = member_id};
    if (timed->question != 0)
        return;
    timed->question = question;
    timed->asked_at = now;
}

void service_note_answer(struct service *service, uint64_t member_id, uint64_t forward_id) {
    for (size_t i = 0; i < member_configuration(service->member)->count; i++) {
        struct answer_time *timed = &service->cluster->answer_times[i];

        if (forward_id == 0 || timed->question != forward_id || timed->member_id != member_id)
            continue;
        timed->question = 0;
        timed->took_ms = service->host->now(service->host) - timed->asked_at;
    }
}

/* How long to wait for the members. Only a late answer extends the wait, and silence does not, so
 * a member that hangs makes no request slower. */
static uint64_t patience(const struct service *service) {
    const struct configuration *configuration = member_configuration(service->member);
    uint64_t longest = 0;

    for (size_t i = 0; i < configuration->count; i++) {
        const struct answer_time *timed = &service->cluster->answer_times[i];

        if (timed->member_id == configuration->servers[i].id &&
            timed->took_ms < STATUS_ANSWER_MAX_MS)
            longest = MAX(longest, timed->took_ms);
    }
    return MIN(MAX(2 * longest, STATUS_ANSWER_MS), STATUS_ANSWER_MAX_MS);
}

static void send_question(struct call *call, size_t seat) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;
    struct collection *collection = call->state;

    collection->questions[seat] = forward_send(call, REQUEST_OF(STATUS, status, &status),
                                               collection->deadline - collection->asked_at,
                                               collection->members[seat]->id, seat);
    collection->missing++;
}

static void ask(struct call *call, size_t seat, const struct server *server) {
    struct service *service = call->service;
    struct collection *collection = call->state;

    if (server->reserved_role != MEMBER_NONE) {
        collection->members[seat] = silent_member(server, "its node has not started yet");
        return;
    }
    if (!service->host->linked(service->host, server->id)) {
        collection->members[seat] = unlinked_member(service, seat, server);
        return;
    }
    collection->members[seat] = silent_member(server, HEALTH_ANSWER_IS_LATE);
    collection->members[seat]->is_late = true;
    send_question(call, seat);
    time_question(service, seat, server->id, collection->questions[seat]);
}

static void collect_own_status(struct call *call) {
    Raftkv__V1__StatusResponse own = RAFTKV__V1__STATUS_RESPONSE__INIT;
    struct collection *collection = call->state;

    own.self = service_local_status(call->service);
    expiring_clients_fill_status(call, own.self);
    add_roles(call->service, &own);
    learn_roles(collection, &own);
    free_roles(&own);
    collection->self = own.self;
}

/* Renews the answers that have arrived. Each one counts until the next has replaced it. */
static void ask_again(struct call *call) {
    struct collection *collection = call->state;
    Raftkv__V1__MemberStatus *former_self = collection->self;
    struct host *host = call->service->host;

    collect_own_status(call);
    for (size_t i = 0; i < collection->count; i++) {
        const Raftkv__V1__MemberStatus *member = collection->members[i];

        if (member == former_self)
            collection->members[i] = collection->self;
        else if (member->answers && !collection->questions[i] && host->linked(host, member->id))
            send_question(call, i);
    }
    raftkv__v1__member_status__free_unpacked(former_self, NULL);
    collection_advance(call);
}

static void collection_expire(struct call *call) {
    struct collection *collection = call->state;

    collection->asked_at = call->service->host->now(call->service->host);
    if (collection->asked_at < collection->deadline)
        ask_again(call);
    else
        collection_finish(call);
}

static const struct phase phase_collecting = {
    .name = "collecting status",
    .leave = collection_discard,
    .expire = collection_expire,
    .answered = collection_answered,
};

/* Asks all other members; its deadline becomes that of their answers. */
static void collect(struct call *call) {
    struct service *service = call->service;
    const struct configuration *configuration = member_configuration(service->member);
    uint64_t left = call_time_left(call), wait = patience(service);
    struct collection *collection = xcalloc(1, sizeof *collection);
    const struct node_condition condition = service_condition(service);
    /* The members of an outdated list refuse its links, and would seem to be down. */
    bool asks = !condition_refuses(condition, USE_WAIT_FOR_LEADER);

    collection->asked_at = service->host->now(service->host);
    collection->deadline = collection->asked_at + MIN(left, wait);
    collection->standing = condition_standing(condition);
    collection->may_ask_again = !collection->standing && service_had_leader_lately(service);
    collection->count = asks ? configuration->count : 0;
    call->state = collection;
    collect_own_status(call);
    call->phase = &phase_collecting;
    service->cluster->collections++;
    for (size_t i = 0; i < collection->count; i++) {
        const struct server *server = &configuration->servers[i];

        if (server->id == service->identity->member_id)
            collection->members[i] = collection->self;
        else
            ask(call, i, server);
    }
    /* After a restart the configuration may be one from before it was added. */
    if (configuration->count > 0 &&
        (!asks || !configuration_find(configuration, service->identity->member_id)))
        collection->members[collection->count++] = collection->self;
    collection_advance(call);
}

static void execute_status(struct call *call) {
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;

    /* A member that is asked by another one speaks for itself only. */
    if (call->request->status->cluster && !call->from) {
        if (call->service->cluster->collections >= CLUSTER_STATUS_MAX)
            call_fail_with(call, ERROR_BUSY,
                           "Too many cluster status requests are in flight; the limit is %d.",
                           CLUSTER_STATUS_MAX);
        else
            collect(call);
        return;
    }
    status.self = service_local_status(call->service);
    expiring_clients_fill_status(call, status.self);
    status.protocol = PROTOCOL_MAX;
    if (call->from)
        add_roles(call->service, &status);
    call_answer(call, RESPONSE_OF(STATUS, status, &status));
    free_roles(&status);
    raftkv__v1__member_status__free_unpacked(status.self, NULL);
}

const struct request_handler status_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_STATUS,
        .needs = NEEDS_NOTHING,
        .execute = execute_status,
    },
    {0},
};
