#include "service/auth/user_record.h"

#include "service/core/core.h"
#include "service/core/protocol.h"
#include "service/core/write.h"

void user_record_keep_certificates(const struct kv_access *access, Raftkv__V1__User *user) {
    const struct kv_user *old = kv_find_user(access, user->name);

    user->certificates = old ? old->stored->user->certificates : NULL;
    user->n_certificates = old ? old->stored->user->n_certificates : 0;
    user->revoked_until = old ? old->stored->user->revoked_until : 0;
}

void user_record_propose(struct call *call, const char *name, Raftkv__V1__Command *command) {
    const struct kv_access *access = call->service->access;

    /* Make the command depend on the access version, so that it cannot undo a revocation in flight.
     * All commands already depend on it, except those of askers with `machine` set. A user that the
     * leader does not know yet can have no revocation in flight. */
    if (call->caller.asker.machine && kv_find_user(access, name))
        command->access = kv_access_version(access);
    write_propose_command(call, command);
}

void user_record_replace(struct call *call, Raftkv__V1__User *user) {
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;

    set.user = user;
    user_record_propose(call, user->name, COMMAND_OF(SET_USER, set_user, &set));
}

static uint32_t count_unlisted(const struct signer *signer, const Raftkv__V1__User *user) {
    uint32_t count = user->revoked_until > 0 &&
                     (uint64_t)signer->revoked_at(signer, false, user->name) < user->revoked_until;

    for (size_t i = 0; i < user->n_certificates; i++) {
        const ProtobufCBinaryData serial = user->certificates[i]->serial;

        if (user->certificates[i]->revoked > 0)
            count += serial.len != CERTIFICATE_SERIAL_SIZE || !signer->lists(signer, serial.data);
    }
    return count;
}

uint32_t user_records_count_unlisted(const struct service *service) {
    const Raftkv__V1__StoredUser *stored;
    uint32_t count = 0;

    if (!service->signer)
        return 0;
    for (size_t i = 0; (stored = kv_user_with_revocations_at(service->access, i)); i++)
        count += count_unlisted(service->signer, stored->user);
    return count;
}
