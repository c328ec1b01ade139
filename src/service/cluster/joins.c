/*
 * joins: nodes that ask to join the cluster, as its leader knows them. It adds them at once, or
 * keeps them for an administrator to accept or reject. They are in memory only: a node asks again
 * every few seconds until it is a member, and is forgotten when it does not.
 */
#include <stdio.h>
#include <string.h>

#include "cluster/announce_reply.h"
#include "cluster/attempts.h"
#include "base/journal.h"
#include "base/memory.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"
#include "service/core/validate.h"

enum { ADD_TIMEOUT_MS = 10 * 60 * 1000 };

struct join {
    uint64_t id; /* 0: the place is free */
    char name[MEMBER_NAME_MAX + 1];
    char peer_address[ADDRESS_MAX + 1];
    char client_address[ADDRESS_MAX + 1];
    uint64_t first, last; /* host times of its requests */
    bool rejected;
    bool adding;            /* by AllowJoin= */
    struct failure failure; /* of the last attempt to add it */
    struct attempts attempts;
};

struct joins {
    struct join places[JOIN_REQUESTS_MAX];
};

void joins_init(struct service *service) {
    service->cluster->joins = xcalloc(1, sizeof *service->cluster->joins);
}

void joins_deinit(struct service *service) {
    free(TAKE(service->cluster->joins));
}

static bool is_over(const struct service *service, const struct join *join) {
    return !join->adding && (service->host->now(service->host) >= join->last + JOIN_KEPT_MS ||
                             configuration_find(member_configuration(service->member), join->id));
}

void joins_forget_old(struct service *service) {
    for (size_t i = 0; i < JOIN_REQUESTS_MAX; i++)
        if (is_over(service, &service->cluster->joins->places[i]))
            service->cluster->joins->places[i] = (struct join){0};
}

static struct join *find(struct service *service, uint64_t id) {
    for (size_t i = 0; i < JOIN_REQUESTS_MAX; i++)
        if (service->cluster->joins->places[i].id == id)
            return &service->cluster->joins->places[i];
    return NULL;
}

static struct join *find_name(struct service *service, const char *name) {
    for (size_t i = 0; i < JOIN_REQUESTS_MAX; i++)
        if (service->cluster->joins->places[i].id != 0 &&
            strcmp(service->cluster->joins->places[i].name, name) == 0)
            return &service->cluster->joins->places[i];
    return NULL;
}

const char *joins_address(struct service *service, const char *name) {
    const struct join *join = find_name(service, name);

    return join ? join->peer_address : NULL;
}

/* ---- being asked by a node ---- */

static const struct server *vacancy_of(const struct service *service, const char *name,
                                       const char *peer_address) {
    return configuration_find_vacancy(member_configuration(service->member), name, peer_address);
}

/* What keeps it from ever being added as it is now. */
static int check_newcomer(struct service *service, const struct identity *newcomer,
                          struct failure *failure) {
    const struct configuration *configuration = member_configuration(service->member);
    const struct join *named = find_name(service, newcomer->name);
    const struct join *known = find(service, newcomer->member_id);
    const struct server *vacancy = vacancy_of(service, newcomer->name, newcomer->peer_address);

    if (vacancy && strcmp(vacancy->peer_address, newcomer->peer_address) != 0)
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "The cluster was formed with %s=%s in InitialCluster=. To use the "
                           "address %s, remove that member and add the node.",
                           vacancy->name, vacancy->peer_address, newcomer->peer_address);
    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];
        bool same_peers = strcmp(server->peer_address, newcomer->peer_address) == 0;

        if (server == vacancy)
            continue;
        if (same_peers || strcmp(server->client_address, newcomer->client_address) == 0)
            return failure_set(
                failure, ERROR_ALREADY_EXISTS, "The address %s is in use by member %s.",
                same_peers ? newcomer->peer_address : newcomer->client_address, server->name);
    }
    if (named && named->id != newcomer->member_id)
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "Another node named %s is already asking to join, from %s.", named->name,
                           named->peer_address);
    if (known && (strcmp(known->peer_address, newcomer->peer_address) != 0 ||
                  strcmp(known->client_address, newcomer->client_address) != 0))
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "Node %s is already asking to join from %s. If it has moved, its new "
                           "address is accepted %d s after its last request from the old one.",
                           known->name, known->peer_address, JOIN_KEPT_MS / 1000);
    if (!vacancy && configuration->count == MEMBERS_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "A cluster can have at most %d members.",
                           MEMBERS_MAX);
    return 0;
}

static void say_asks(const struct service *service, const struct join *join) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_JOIN_ASKED);

    member_event_at(&event, service->member, join->name, join->peer_address);
    journal_with(LOG_NOTICE, event.fields,
                 "Node %s at %s asks to join. Run \"raftkvctl accept %s\" to add it.", join->name,
                 join->peer_address, join->name);
}

/* By whom: an administrator, or AllowJoin=. */
static void say_accepted(const struct service *service, const struct join *join, const char *by) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_JOIN_ACCEPTED);

    member_event_at(&event, service->member, join->name, join->peer_address);
    journal_with(LOG_NOTICE, event.fields, "The join request of node %s at %s was accepted by %s.",
                 join->name, join->peer_address, by);
}

static void say_rejected(const struct service *service, const struct join *join) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_JOIN_REJECTED);

    member_event_at(&event, service->member, join->name, join->peer_address);
    journal_with(LOG_NOTICE, event.fields, "The join request of node %s at %s was rejected.",
                 join->name, join->peer_address);
}

/* NULL: there are too many. */
static struct join *take_note(struct service *service, const struct identity *newcomer) {
    struct join *join = find(service, newcomer->member_id);
    uint64_t now = service->host->now(service->host);

    if (!join) {
        join = find(service, 0);
        if (!join)
            return NULL;
        *join = (struct join){.id = newcomer->member_id, .first = now};
    }
    snprintf(join->name, sizeof join->name, "%s", newcomer->name);
    snprintf(join->peer_address, sizeof join->peer_address, "%s", newcomer->peer_address);
    snprintf(join->client_address, sizeof join->client_address, "%s", newcomer->client_address);
    join->last = now;
    return join;
}

/* ---- adding it without being told to ---- */

struct addition {
    struct service *service;
    uint64_t id;
};

static void added(void *data, const Raftkv__V1__Response *response) {
    struct addition *addition = data;
    struct join *join = find(addition->service, addition->id);

    if (join && response->error) {
        join->adding = false;
        failure_set(&join->failure, (enum error_code)response->error->code, "%s",
                    response->error->message);
        attempts_failed(&join->attempts, addition->service->host->now(addition->service->host),
                        join->failure.code);
    } else if (join) {
        *join = (struct join){0};
    }
    free(addition);
}

static const char *accepted_by(const struct server *vacancy, enum join_policy policy) {
    if (vacancy)
        return vacancy->reserved_role != MEMBER_NONE ? "a reservation" : "InitialCluster=";
    return policy == JOIN_VOTER ? "AllowJoin=voter" : "AllowJoin=nonvoter";
}

static void add(struct service *service, struct join *join, enum join_policy policy) {
    const struct server *vacancy = vacancy_of(service, join->name, join->peer_address);
    /* If the request reaches a later leader, the vacancy may have been removed. */
    uint64_t expected_index = vacancy ? member_configuration(service->member)->index : 0;
    Raftkv__V1__AddVoterRequest voter;
    Raftkv__V1__AddNonvoterRequest nonvoter;
    Raftkv__V1__Request *request = policy == JOIN_VOTER
                                       ? REQUEST_OF(ADD_VOTER, add_voter, &voter)
                                       : REQUEST_OF(ADD_NONVOTER, add_nonvoter, &nonvoter);
    struct addition *addition = xmalloc(sizeof *addition);

    *addition = (struct addition){.service = service, .id = join->id};
    raftkv__v1__add_voter_request__init(&voter);
    raftkv__v1__add_nonvoter_request__init(&nonvoter);
    voter.name = nonvoter.name = join->name;
    voter.peer_address = nonvoter.peer_address = join->peer_address;
    voter.expected_configuration_index = nonvoter.expected_configuration_index = expected_index;
    request->timeout_ms = ADD_TIMEOUT_MS;
    join->adding = true;
    if (join->failure.code == ERROR_OK) /* the first time */
        say_accepted(service, join, accepted_by(vacancy, policy));
    service_submit_as_node(service, DOOR_JOIN, request, added, addition);
}

/* What became of the last attempt is the answer to the next request. */
static void add_unless_adding(struct service *service, struct join *join, enum join_policy policy,
                              struct announce_reply *ret) {
    bool failed = join->failure.code != ERROR_OK && join->failure.code != ERROR_BUSY;

    if (failed)
        ret->said = join->failure;
    else
        announce_reply_set(ret, ERROR_OK, "%s is being added as a %s.", join->name,
                           policy == JOIN_VOTER ? "voter" : "non-voter");
    if (!join->adding && !service->draining &&
        service->host->now(service->host) >= join->attempts.not_before)
        add(service, join, policy);
}

/* A reservation is matched by the spelling of its address, which is easy to get wrong. */
static void refuse_unexpected(const struct service *service, const struct identity *newcomer,
                              struct announce_reply *ret) {
    const struct configuration *configuration = member_configuration(service->member);
    const struct server *reserved = NULL;

    for (size_t i = 0; i < configuration->count; i++)
        if (configuration->servers[i].reserved_role != MEMBER_NONE)
            reserved = &configuration->servers[i];
    if (reserved)
        announce_reply_set(ret, ERROR_PERMISSION_DENIED,
                           "No member was added with the peer address of %s, %s. One was added "
                           "with %s; the spelling must be the same.",
                           newcomer->name, newcomer->peer_address, reserved->peer_address);
    else
        announce_reply_set(ret, ERROR_PERMISSION_DENIED,
                           "The leader, %s, does not accept join requests (AllowJoin=no); an "
                           "administrator can add %s, whose peer address is %s.",
                           service->identity->name, newcomer->name, newcomer->peer_address);
}

void service_join(struct service *service, const struct identity *newcomer, enum join_policy policy,
                  struct announce_reply *ret) {
    const struct server *vacancy = vacancy_of(service, newcomer->name, newcomer->peer_address);
    struct join *join;
    bool is_new;

    if (vacancy)
        policy = server_is_to_vote(vacancy) ? JOIN_VOTER : JOIN_NONVOTER;
    joins_forget_old(service);
    if (check_newcomer(service, newcomer, &ret->said) != 0)
        return;
    if (policy == JOIN_NO) {
        refuse_unexpected(service, newcomer, ret);
        return;
    }
    is_new = !find(service, newcomer->member_id);
    join = take_note(service, newcomer);
    if (!join)
        announce_reply_set(ret, ERROR_BUSY, "Too many join requests are pending; the limit is %d.",
                           JOIN_REQUESTS_MAX);
    else if (join->rejected)
        announce_reply_set(ret, ERROR_PERMISSION_DENIED, "An administrator has rejected %s.",
                           join->name);
    else if (policy != JOIN_ASK)
        add_unless_adding(service, join, policy, ret);
    else
        announce_reply_set(ret, ERROR_OK, "An administrator of the cluster must accept %s.",
                           join->name);
    if (join && is_new && policy == JOIN_ASK)
        say_asks(service, join);
}

/* ---- being asked by an administrator ---- */

static void execute_pending(struct call *call) {
    Raftkv__V1__PendingNode nodes[JOIN_REQUESTS_MAX], *pointers[JOIN_REQUESTS_MAX];
    Raftkv__V1__PendingResponse answer = RAFTKV__V1__PENDING_RESPONSE__INIT;
    uint64_t now = call->service->host->now(call->service->host);

    joins_forget_old(call->service);
    for (size_t i = 0; i < JOIN_REQUESTS_MAX; i++) {
        struct join *join = &call->service->cluster->joins->places[i];
        Raftkv__V1__PendingNode *node = &nodes[answer.n_nodes];

        if (join->id == 0 || join->rejected || join->adding)
            continue;
        raftkv__v1__pending_node__init(node);
        node->name = join->name;
        node->id = join->id;
        node->peer_address = join->peer_address;
        node->client_address = join->client_address;
        node->milliseconds = now - join->first;
        pointers[answer.n_nodes++] = node;
    }
    answer.nodes = pointers;
    call_answer(call, RESPONSE_OF(PENDING, pending, &answer));
}

static struct join *find_asked_for(struct call *call, const char *name) {
    struct join *join;

    joins_forget_old(call->service);
    join = find_name(call->service, name);
    if (!join)
        call_fail_with(call, ERROR_NOT_FOUND,
                       "There is no pending join request from %s. A joining node repeats its "
                       "request every few seconds.",
                       name);
    return join;
}

static void execute_accept(struct call *call) {
    struct join *join = find_asked_for(call, call->request->accept->name);

    if (!join)
        return;
    say_accepted(call->service, join, "an administrator");
    join->rejected = false;
    execute_membership_change(call);
}

static void execute_reject(struct call *call) {
    Raftkv__V1__RejectResponse answer = RAFTKV__V1__REJECT_RESPONSE__INIT;
    struct join *join = find_asked_for(call, call->request->reject->name);

    if (!join)
        return;
    if (!join->rejected)
        say_rejected(call->service, join);
    join->rejected = true;
    call_answer(call, RESPONSE_OF(REJECT, reject, &answer));
}

static int validate_accept(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_member_name(request->accept->name, failure);
}

static int validate_reject(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_member_name(request->reject->name, failure);
}

const struct request_handler join_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_PENDING,
        .needs = NEEDS_NOTHING,
        .execute = execute_pending,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_ACCEPT,
        .needs = NEEDS_ADMINISTRATOR,
        .validate = validate_accept,
        .subject = subject_of_change,
        .execute = execute_accept,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_REJECT,
        .needs = NEEDS_ADMINISTRATOR,
        .validate = validate_reject,
        .execute = execute_reject,
    },
    {0},
};
