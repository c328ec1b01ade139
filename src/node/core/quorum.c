#include "node/core/core.h"

bool node_can_spare(const struct node *node, uint64_t member_id) {
    struct configuration members;
    const struct server *server;

    member_peers(node->member, &members);
    server = configuration_find(&members, member_id);
    return !server || server->role != MEMBER_VOTER || configuration_voters(&members) >= 3;
}

bool node_is_only_voter(const struct node *node) {
    struct configuration members;
    const struct server *self;

    member_peers(node->member, &members);
    self = configuration_find(&members, node->identity.member_id);
    return self && self->role == MEMBER_VOTER && configuration_voters(&members) == 1;
}
