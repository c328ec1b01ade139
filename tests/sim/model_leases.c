#include "model_leases.h"

#include <inttypes.h>

#include "base/memory.h"
#include "world.h"

static struct {
    struct model_lease *leases; /* in the order of their grants */
    size_t count, capacity;
    uint64_t clock; /* of the last checkpoint */
} all;

static struct model_lease *find(uint64_t id) {
    for (size_t i = all.count; i > 0; i--)
        if (all.leases[i - 1].id == id)
            return &all.leases[i - 1];
    return NULL;
}

const struct model_lease *model_lease(uint64_t id) {
    return find(id);
}

bool model_lease_lives(uint64_t id) {
    const struct model_lease *lease = find(id);

    return lease && lease->ended == 0;
}

bool model_lease_is(uint64_t id, uint64_t granted) {
    const struct model_lease *lease = find(id);

    return lease && (granted == 0 || lease->granted == granted);
}

void model_leases_grant(uint64_t revision, const Raftkv__V1__GrantLeaseCommand *grant) {
    must(!grant->generated || !find(grant->lease), "lease ID %" PRIu64 " was generated twice",
         grant->lease);
    if (model_lease_lives(grant->lease))
        return;
    if (all.count == all.capacity) {
        all.capacity = all.capacity ? all.capacity * 2 : 64;
        all.leases = xrealloc(all.leases, all.capacity * sizeof *all.leases);
    }
    all.leases[all.count++] = (struct model_lease){
        .id = grant->lease ?: revision, .granted = revision, .ttl_ms = grant->ttl_ms};
}

void model_leases_end(uint64_t id, uint64_t revision) {
    find(id)->ended = revision;
}

int64_t model_lease_inherited_ms(uint64_t id) {
    const struct model_lease *lease = find(id);

    return (int64_t)(lease->expires_at > 0 ? lease->expires_at - all.clock : lease->ttl_ms);
}

void model_leases_checkpoint(const Raftkv__V1__LeaseCheckpointCommand *checkpoint) {
    must(checkpoint->clock >= all.clock, "the lease clock goes back from %" PRIu64 " to %" PRIu64,
         all.clock, checkpoint->clock);
    all.clock = checkpoint->clock;
    for (size_t i = 0; i < checkpoint->n_leases; i++) {
        struct model_lease *lease = find(checkpoint->leases[i]);

        must(lease, "a checkpoint names lease %" PRIu64 ", which was not granted",
             checkpoint->leases[i]);
        if (lease->granted != checkpoint->granted[i])
            continue;
        must(lease->expires_at == 0 || checkpoint->expires_at[i] <= lease->expires_at,
             "the saved expiry of lease %" PRIu64 " moves without a renewal", lease->id);
        lease->expires_at = checkpoint->expires_at[i];
    }
}

static bool was_decided(const struct model_lease *session, uint64_t number) {
    for (size_t i = 0; i < session->write_count; i++)
        if (session->writes[i] == number)
            return true;
    return number <= session->answered;
}

bool model_leases_first(const Raftkv__V1__Command *command) {
    struct model_lease *session = find(command->session);

    if (command->session == 0)
        return true;
    if (!session || session->ended > 0)
        return false;
    if (command->number > command->answered && command->answered > session->answered)
        session->answered = command->answered;
    if (was_decided(session, command->number))
        return false;
    if (session->write_count == session->write_capacity) {
        session->write_capacity = session->write_capacity ? session->write_capacity * 2 : 16;
        session->writes =
            xrealloc(session->writes, session->write_capacity * sizeof *session->writes);
    }
    session->writes[session->write_count++] = command->number;
    return true;
}
