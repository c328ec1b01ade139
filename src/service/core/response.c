#include "service/core/response.h"

#include <assert.h>

#include "base/check.h"
#include "proto/bytes.h"
#include "service/core/core.h"

/* Every number of base/error.h is the schema's. */
#define SAME_NUMBER(name) \
    static_assert((int)RAFTKV__V1__ERROR_CODE__ERROR_CODE_##name == (int)ERROR_##name, #name)
SAME_NUMBER(OK);
SAME_NUMBER(INVALID_ARGUMENT);
SAME_NUMBER(NOT_FOUND);
SAME_NUMBER(ALREADY_EXISTS);
SAME_NUMBER(COMPARE_FAILED);
SAME_NUMBER(NO_LEADER);
SAME_NUMBER(NOT_LEADER);
SAME_NUMBER(TIMEOUT);
SAME_NUMBER(TOO_LARGE);
SAME_NUMBER(BUSY);
SAME_NUMBER(NO_SPACE);
SAME_NUMBER(COMPACTED);
SAME_NUMBER(UNAVAILABLE);
SAME_NUMBER(UNAUTHENTICATED);
SAME_NUMBER(PERMISSION_DENIED);
SAME_NUMBER(CONFIGURATION_CONFLICT);
SAME_NUMBER(WOULD_LOSE_QUORUM);
SAME_NUMBER(UNSUPPORTED);
SAME_NUMBER(INTERNAL);
SAME_NUMBER(SESSION_ENDED);
static_assert(ERROR_CODE_COUNT == ERROR_SESSION_ENDED + 1, "a new code needs its line above");

/* protobuf-c's structures have no const; nothing writes through them. */
static char *borrow(const char *text) {
    union {
        const char *from;
        char *to;
    } u = {.from = text};

    return u.to;
}

Raftkv__V1__Error response_error(struct service *service, const struct failure *failure) {
    Raftkv__V1__Error error;
    const struct server *leader;
    struct member_view view;

    check(failure->code > ERROR_OK && failure->code < ERROR_CODE_COUNT);
    raftkv__v1__error__init(&error);
    error.code = (Raftkv__V1__ErrorCode)failure->code;
    error.reason = failure->reason;
    error.message = borrow(failure->message);
    error.outcome_unknown = failure->outcome_unknown;
    if (failure->code == ERROR_COMPACTED)
        error.compacted_revision = service->compacted_revision;
    error.in_no_cluster =
        failure->code == ERROR_NO_LEADER && condition_has(service_condition(service), OBSTACLE_NEW);
    member_get_view(service->member, &view);
    leader =
        view.leader ? configuration_find(member_configuration(service->member), view.leader) : NULL;
    if (leader) {
        error.leader_name = borrow(leader->name);
        error.leader_address = borrow(leader->client_address);
    }
    return error;
}

Raftkv__V1__KeyValue response_item(const struct kv_item *item) {
    Raftkv__V1__KeyValue answer = RAFTKV__V1__KEY_VALUE__INIT;

    answer.key = (ProtobufCBinaryData){item->key_size, item->key};
    answer.value = (ProtobufCBinaryData){item->value_size, item->value};
    answer.create_revision = item->create_revision;
    answer.modify_revision = item->modify_revision;
    answer.version = item->version;
    answer.lease = item->lease;
    answer.value_size = item->omitted_size;
    return answer;
}

Raftkv__V1__Member response_member(const struct server *server, uint64_t leader) {
    Raftkv__V1__Member member;

    raftkv__v1__member__init(&member);
    member.name = borrow(server->name);
    member.id = server->id;
    member.role = response_role(server->role);
    member.peer_address = borrow(server->peer_address);
    member.client_address = borrow(server->client_address);
    member.leader = server->id == leader;
    member.promoting = server->role != MEMBER_VOTER && server_is_to_vote(server);
    member.reserved = server->reserved_role != MEMBER_NONE;
    member.reservation_id = server->reservation_id;
    member.next_peer_address = borrow(server->next_address);
    return member;
}

Raftkv__V1__Role response_role(enum member_role role) {
    switch (role) {
    case MEMBER_VOTER:
        return RAFTKV__V1__ROLE__ROLE_VOTER;
    case MEMBER_STANDBY:
        return RAFTKV__V1__ROLE__ROLE_NONVOTER;
    case MEMBER_NONE:
        break;
    }
    return RAFTKV__V1__ROLE__ROLE_NONE;
}

Raftkv__V1__State response_state(enum member_state state) {
    switch (state) {
    case MEMBER_FOLLOWER:
        return RAFTKV__V1__STATE__STATE_FOLLOWER;
    case MEMBER_CANDIDATE:
        return RAFTKV__V1__STATE__STATE_CANDIDATE;
    case MEMBER_LEADER:
        return RAFTKV__V1__STATE__STATE_LEADER;
    }
    return RAFTKV__V1__STATE__STATE_UNKNOWN;
}

Raftkv__V1__Event *response_event(const struct kv_event *event, unsigned parts,
                                  struct response_event *memory) {
    const struct kv_change *change = &event->change;
    Raftkv__V1__KeyValue *item = &memory->item, *previous = &memory->previous;
    Raftkv__V1__Event *message = &memory->event;

    raftkv__v1__event__init(message);
    raftkv__v1__key_value__init(item);
    message->item = item;
    item->key = bytes_field(change->key.data, change->key.size);
    item->modify_revision = change->revision;
    if (change->deleted) {
        message->kind = RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;
        message->ended_lease = change->lease;
    } else {
        item->create_revision = change->create_revision;
        item->version = change->version;
        item->lease = change->lease;
    }
    if (parts & KV_VALUE)
        item->value = bytes_field(event->value.data, event->value.size);
    if (!(parts & KV_PREVIOUS_LEASE) || change->previous_revision == 0)
        return message;
    raftkv__v1__key_value__init(previous);
    message->previous = previous;
    previous->key = item->key;
    previous->create_revision = change->create_revision;
    previous->modify_revision = change->previous_revision;
    previous->version = change->deleted ? change->version : change->version - 1;
    previous->lease = event->previous_lease;
    if (parts & KV_PREVIOUS_VALUE) {
        previous->value = bytes_field(event->previous.data, event->previous.size);
        message->previous_lost = event->previous_lost;
    }
    return message;
}
