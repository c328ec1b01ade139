#include "service/auth/user_record.h"

#include <sys/param.h>

#include "cluster/signer.h"
#include "service/auth/revocations.h"
#include "service/core/core.h"
#include "service/core/write.h"

void user_record_keep_certificates(const struct service *service, Raftkv__V1__User *user) {
    const struct kv_user *old = kv_find_user(service->access, user->name);

    user->certificates = old ? old->stored->user->certificates : NULL;
    user->n_certificates = old ? old->stored->user->n_certificates : 0;
    user->revoked_until =
        old ? old->stored->user->revoked_until : revocations_of_name(service, user->name);
}

void user_record_propose(struct call *call, Raftkv__V1__Command *command) {
    /* Make the command depend on the access version, so that it cannot undo a revocation in flight.
     * All commands already depend on it, except those of askers with `machine` set. */
    if (call->caller.asker.machine)
        command->access = kv_access_version(call->service->access);
    write_propose_command(call, command);
}

void user_record_replace(struct call *call, Raftkv__V1__User *user) {
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;

    set.user = user;
    user_record_propose(call, COMMAND_OF(SET_USER, set_user, &set));
}

/* A certificate that was signed after a revocation counts as issued one second later, which may be
 * in the future. That revocation may be only in the CRL so far, as after a restore. */
uint64_t user_record_cutoff(const struct service *service, const Raftkv__V1__User *user) {
    const struct signer *signer = service->signer;
    uint64_t last = MAX(user->revoked_until, revocations_of_name(service, user->name));
    uint64_t cutoff = service->host->wall_clock(service->host) / 1000;

    if (signer)
        last = MAX(last, (uint64_t)signer->revoked_at(signer, false, user->name));
    for (size_t i = 0; i < user->n_certificates; i++)
        cutoff = MAX(cutoff, user->certificates[i]->issued);
    return MAX(cutoff, last + 1);
}
