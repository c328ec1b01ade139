#include "kv/backup.h"

#include "kv/access/access.h"
#include "kv/core/shared.h"
#include "kv/mvcc/history.h"

bool kv_backup_omits(struct bytes name) {
    return name.data[0] == SHARED_HISTORY || name.data[0] == SHARED_MEMBERS ||
           name.data[0] == SHARED_TIME || name.data[0] == SHARED_INVITATION;
}

/* Returns a protocol version that is high enough for a node to understand the shared record with
 * this name. */
static uint32_t protocol_of(struct bytes name) {
    switch (name.data[0]) {
    case SHARED_COUNT:
        return PROTOCOL_V2;
    case SHARED_ACCESS:
    case SHARED_ROLE:
    case SHARED_USER:
        return PROTOCOL_V3;
    case SHARED_CLOCK:
        return PROTOCOL_V4;
    default:
        return kv_backup_omits(name) ? 0 : PROTOCOL_V5;
    }
}

static bool raise_protocol(void *data, struct bytes name, struct bytes content) {
    uint32_t *protocol = data;

    (void)content;
    if (*protocol < protocol_of(name))
        *protocol = protocol_of(name);
    return *protocol < PROTOCOL_V5;
}

/* Sets the protocol to 6 if a user has a password from etcd. An earlier release would restore such
 * a password, but then refuse every login with it. */
static int raise_for_passwords(struct state *state, uint32_t *protocol) {
    const Raftkv__V1__StoredUser *user;
    struct kv_access *access;
    int r = kv_get_access(state, &access);

    if (r != 0)
        return r;
    for (size_t i = 0; (user = kv_user_at(access, i)); i++)
        if (user->password && user->password->bcrypt_cost > 0)
            *protocol = PROTOCOL_V6;
    kv_access_unref(access);
    return 0;
}

int kv_open_backup(struct snapshot **ret, struct state *state) {
    uint32_t protocol = 0, applied = state_protocol(state);
    int r = state_walk_shared(state, (struct bytes){0}, raise_protocol, &protocol);

    if (r == 0)
        r = raise_for_passwords(state, &protocol);
    if (r == 0)
        r = snapshot_open(ret, state);
    if (r == 0)
        snapshot_restrict(*ret, kv_backup_omits, protocol < applied ? protocol : applied);
    return r;
}

int kv_begin_cluster(struct state *state, struct bytes configuration, uint64_t index,
                     uint64_t term) {
    int r = state_begin(state);

    if (r != 0)
        return r;
    state_set_configuration(state, index, configuration.data, configuration.size);
    state_set_installed(state, index);
    r = kv_restart_history(state, index);
    if (r == 0)
        r = state_commit(state, index, term);
    return r == 0 ? state_flush(state) : r;
}
