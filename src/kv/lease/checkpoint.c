#include "kv/lease/checkpoint.h"

#include "kv/lease/lease.h"

static struct bytes clock_name(struct buffer *memory) {
    return shared_name(SHARED_CLOCK, 0, (struct bytes){0}, memory);
}

static int save_expiry(struct state *state, const Raftkv__V1__LeaseCheckpointCommand *command,
                       size_t i) {
    Raftkv__V1__StoredLease stored;
    uint64_t granted = i < command->n_granted ? command->granted[i] : 0;
    int r = lease_read_granted(state, command->leases[i], granted, &stored);

    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : r;
    stored.expires_at = command->expires_at[i];
    stored.idle_ms = command->idle_ms[i];
    stored.cluster_id = stored.expires_at > 0 ? command->cluster_id : 0;
    return lease_write(state, command->leases[i], &stored);
}

int lease_checkpoint_apply(struct state *state, const Raftkv__V1__LeaseCheckpointCommand *command) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r;

    if (command->n_expires_at != command->n_leases || command->n_idle_ms != command->n_leases)
        return ERROR_INTERNAL;
    r = shared_put_number(state, clock_name(&memory), command->clock);
    for (size_t i = 0; r == 0 && i < command->n_leases; i++)
        r = save_expiry(state, command, i);
    return r;
}

int kv_read_lease_clock(struct state *state, uint64_t *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    uint64_t clock = 0;
    int r = shared_get_number(state, clock_name(&memory), &clock);

    if (r < 0)
        return r;
    *ret = clock;
    return 0;
}
