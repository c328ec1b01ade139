#include "service/auth/revocations.h"

#include "base/without_const.h"
#include "cluster/signer.h"
#include "proto/user_certificates.h"
#include "service/auth/auth.h"
#include "service/auth/user_record.h"
#include "service/core/core.h"

enum { PUBLISH_RETRY_MS = 2000 };

static void collect_listed(const struct kv_access *access, struct buffer *set) {
    const struct kv_user *list = kv_find_user(access, REVOCATION_LIST);

    if (list)
        certificates_collect_revoked(list->stored->user->certificates,
                                     list->stored->user->n_certificates, set);
    revoked_set_sort(set);
}

static uint64_t obsolete_before(const struct service *service) {
    const struct signer *signer = service->signer;

    return signer && !signer->is_rotating ? (uint64_t)signer->obsolete_before : 0;
}

/* ---- to the daemon ---- */

static bool replace_if_different(struct buffer *set, const struct buffer *newer) {
    if (bytes_compare(buffer_bytes(set), buffer_bytes(newer)) == 0)
        return false;
    buffer_set(set, buffer_bytes(newer));
    return true;
}

/* Returns whether a set has changed. */
static bool collect(struct service *service) {
    _cleanup_(buffer_deinit) struct buffer listed = BUFFER_NULL, all = BUFFER_NULL;
    struct revocations *revocations = &service->auth->revocations;
    const Raftkv__V1__StoredUser *stored;
    bool has_changed;

    collect_listed(service->access, &listed);
    for (size_t i = 0; (stored = kv_user_with_revocations_at(service->access, i)); i++)
        user_collect_revoked(stored->user, revocations->keeper.serial_of_user, &all);
    revoked_set_sort(&all);
    if (revocations->in_files.size > 0)
        revocations->publish_at = service->host->now(service->host);
    has_changed = replace_if_different(&revocations->listed, &listed);
    return replace_if_different(&revocations->all, &all) || has_changed;
}

static void report(const struct revocations *revocations) {
    revocations->keeper.changed(revocations->keeper.data, &revocations->listed, &revocations->all);
}

void revocations_access_changed(struct service *service) {
    if (service->auth->revocations.keeper.changed && collect(service))
        report(&service->auth->revocations);
}

void service_keep_revocations(struct service *service, const struct revocation_keeper *keeper,
                              const struct buffer *in_files) {
    struct revocations *revocations = &service->auth->revocations;

    revocations->keeper = keeper ? *keeper : (struct revocation_keeper){0};
    buffer_set(&revocations->in_files, in_files ? buffer_bytes(in_files) : (struct bytes){0});
    if (!keeper)
        return;
    collect(service);
    report(revocations);
}

void revocations_deinit(struct revocations *revocations) {
    buffer_deinit(&revocations->in_files);
    buffer_deinit(&revocations->listed);
    buffer_deinit(&revocations->all);
}

/* ---- from the node's files ---- */

static void published(void *data, const Raftkv__V1__Response *) {
    struct service *service = data;

    service->auth->revocations.publishing = NULL;
}

/* An obsolete entry is left out if the list is full, because the leader would drop it again. */
static void find_unpublished(const struct service *service, struct buffer *set) {
    const struct revocations *revocations = &service->auth->revocations;
    bool is_full = revoked_set_count(&revocations->listed) >= REVOCATIONS_MAX;
    uint64_t earliest = is_full ? obsolete_before(service) : 0;

    for (size_t i = 0; i < revoked_set_count(&revocations->in_files); i++) {
        const struct revoked_entry *entry = revoked_set_at(&revocations->in_files, i);

        if (revoked_set_count(set) < CERTIFICATES_OF_USER_MAX && entry->date >= earliest &&
            entry->date > revoked_set_date(&revocations->all, entry->serial))
            revoked_set_add(set, entry->serial, entry->date);
    }
}

/* A cluster without users gets no list, because it would then no longer look unused. */
void revocations_publish(struct service *service) {
    struct revocations *revocations = &service->auth->revocations;
    _cleanup_(buffer_deinit) struct buffer missing = BUFFER_NULL;
    _cleanup_free_ Raftkv__V1__UserCertificate **list = NULL;
    uint64_t now = service->host->now(service->host);
    Raftkv__V1__UpdateCertificatesRequest body;

    if (now < revocations->publish_at)
        return;
    revocations->publish_at = UINT64_MAX;
    find_unpublished(service, &missing);
    if (missing.size == 0 || service->draining || !kv_user_at(service->access, 0))
        return;
    revocations->publish_at = now + PUBLISH_RETRY_MS;
    if (revocations->publishing || service->seen.leader == 0)
        return;
    raftkv__v1__update_certificates_request__init(&body);
    list = certificates_of_revoked_set(&missing);
    body.revocations = list;
    body.n_revocations = revoked_set_count(&missing);
    revocations->publishing = service_submit_as_node(
        service, DOOR_NODE, REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body), published,
        service);
}

/* ---- on the leader ---- */

uint64_t revocations_of_name(const struct service *service, const char *user) {
    const struct revocations *revocations = &service->auth->revocations;
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    if (!revocations->keeper.changed)
        return 0;
    revocations->keeper.serial_of_user(user, serial);
    return revoked_set_date(&revocations->listed, serial);
}

static void propose_within(struct call *call, const struct buffer *added, size_t limit) {
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;
    _cleanup_free_ Raftkv__V1__UserCertificate **list = NULL;
    Raftkv__V1__User record;

    buffer_set(&set, buffer_bytes(added));
    collect_listed(call->service->access, &set);
    if (!revoked_set_shorten(&set, limit, obsolete_before(call->service))) {
        call_fail_with(call, ERROR_TOO_LARGE,
                       "The cluster has the maximum of %d revocations of nodes and removed users. "
                       "Replace the CA with \"raftkvctl certificate rotate\", and try again. "
                       "Revocations from before that then give way to new ones.",
                       REVOCATIONS_MAX);
        return;
    }
    raftkv__v1__user__init(&record);
    record.name = without_const(REVOCATION_LIST);
    list = certificates_of_revoked_set(&set);
    record.certificates = list;
    record.n_certificates = revoked_set_count(&set);
    user_record_replace(call, &record);
}

void revocations_propose(struct call *call, const struct buffer *added) {
    propose_within(call, added, REVOCATIONS_MAX + REVOCATIONS_RESERVED);
}

bool revocations_propose_name(struct call *call, const char *name) {
    const struct revocation_keeper *keeper = &call->service->auth->revocations.keeper;
    const struct kv_user *user = kv_find_user(call->service->access, name);
    _cleanup_(buffer_deinit) struct buffer added = BUFFER_NULL;
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    if (!user || !keeper->changed)
        return false;
    keeper->serial_of_user(name, serial);
    revoked_set_add(&added, serial, user_record_cutoff(call->service, user->stored->user));
    propose_within(call, &added, REVOCATIONS_MAX);
    return true;
}
