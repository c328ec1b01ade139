/* Finds the leader for raftkv_client_set_follow_leader(), by querying the current node's status and
 * then the members. This is repeated, because leadership can move. */

#include "library/nodes/nodes.h"

enum { LOOK_AGAIN_MS = 5000, LOOK_MS = 2000 };

static void look_later(struct raftkv_client *client) {
    client->looks_for_leader = false;
    client->leader_at = loop_now() + LOOK_AGAIN_MS;
}

static void begin(struct raftkv_client *client, const Raftkv__V1__Request *request,
                  call_taker take) {
    connection_ask(client->current, request, LOOK_MS,
                   (struct receiver){.take = take, .data = client});
}

static void take_members(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct raftkv_client *client = data;
    const Raftkv__V1__MembersResponse *members = failure ? NULL : (*response)->members;

    look_later(client);
    for (size_t i = 0; members && i < members->n_members; i++)
        if (members->members[i]->leader)
            endpoints_prefer(client, members->members[i]->client_address);
}

static void take_status(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    struct raftkv_client *client = data;
    const Raftkv__V1__MemberStatus *self = failure ? NULL : (*response)->status->self;

    if (!self || self->state == RAFTKV__V1__STATE__STATE_LEADER || !client->current) {
        look_later(client);
        return;
    }
    body.stale = true;
    begin(client, REQUEST_OF(MEMBERS, members, &body), take_members);
}

void leader_check(struct raftkv_client *client, uint64_t now) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;

    if (!client->follow_leader || !client->current || client->looks_for_leader ||
        !loop_is_due(&client->loop, client->leader_at, now))
        return;
    client->looks_for_leader = true;
    begin(client, REQUEST_OF(STATUS, status, &body), take_status);
}
