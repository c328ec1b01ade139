/*
 * reserving: membership changes that name an address before any node has to run there. These
 * changes affect neither the quorum nor any link. A reservation is a non-voter to which no node
 * connects, and a running member keeps its address until it has moved
 * (node/peers/next_address.c).
 */
#include <string.h>

#include "raft/member_internal.h"

/* Fails if a server other than `own` uses the address. `own` may be NULL. */
static int check_address(const struct configuration *configuration, const struct server *own,
                         const char *address, struct failure *failure) {
    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];

        if (server != own && (strcmp(server->peer_address, address) == 0 ||
                              strcmp(server->client_address, address) == 0 ||
                              strcmp(server->next_address, address) == 0))
            return membership_refuse_taken(server, "address", address, failure);
    }
    return 0;
}

void reserving_start(struct member *member) {
    struct change *change = member->change;
    struct configuration configuration = member->committed;
    enum member_role role = change->kind == CHANGE_RESERVE_VOTER ? MEMBER_VOTER : MEMBER_STANDBY;
    struct server reservation;
    struct failure failure;

    if (check_address(&configuration, NULL, change->peer_address, &failure) != 0 ||
        membership_check_room(&configuration, &failure) != 0) {
        membership_fail(member, &failure);
        return;
    }
    do
        reservation =
            server_reservation(member->host->random(member->host), role, change->peer_address);
    while (reservation.id <= INITIAL_MEMBERS_MAX ||
           configuration_taken(&configuration, &reservation));
    strcpy(change->name, reservation.name);
    configuration_add(&configuration, &reservation);
    membership_commit(member, &configuration);
}

void reserving_set_address(struct member *member) {
    const struct change *change = member->change;
    struct configuration configuration = member->committed;
    const struct server *server = configuration_find_name(&configuration, change->name);
    const char *address = change->peer_address;
    struct failure failure;

    check(server);
    if (check_address(&configuration, server, address, &failure) != 0) {
        membership_fail(member, &failure);
        return;
    }
    if (server_is_vacant(server))
        configuration_move(&configuration, server->id, address, address);
    else
        configuration_set_next_address(&configuration, server->id, address);
    membership_commit(member, &configuration);
}

void reserving_log(const struct member *member) {
    const struct change *change = member->change;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MEMBER_EXPECTED);

    member_event_at(&event, member, change->name, change->peer_address);
    journal_with(LOG_NOTICE, event.fields, "Member %s is expected to start at %s.", change->name,
                 change->peer_address);
}
