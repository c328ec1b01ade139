#include "service/auth/revocations.h"

#include <sys/param.h>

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

static struct call *submit(struct service *service, const struct buffer *set, service_reply reply) {
    _cleanup_free_ Raftkv__V1__UserCertificate **list = certificates_of_revoked_set(set);
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    body.revocations = list;
    body.n_revocations = revoked_set_count(set);
    return service_submit_as_node(service, DOOR_NODE,
                                  REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body),
                                  reply, service);
}

/* A cluster without users gets no list, because it would then no longer look unused. */
static bool may_submit(const struct service *service) {
    return !service->draining && kv_user_at(service->access, 0);
}

void revocations_publish(struct service *service) {
    struct revocations *revocations = &service->auth->revocations;
    _cleanup_(buffer_deinit) struct buffer missing = BUFFER_NULL;
    uint64_t now = service->host->now(service->host);

    if (now < revocations->publish_at)
        return;
    revocations->publish_at = UINT64_MAX;
    find_unpublished(service, &missing);
    if (missing.size == 0 || !may_submit(service))
        return;
    revocations->publish_at = now + PUBLISH_RETRY_MS;
    if (!revocations->publishing && service->seen.leader != 0)
        revocations->publishing = submit(service, &missing, published);
}

/* ---- the machines of removed members ---- */

static uint64_t machine_revoked_at(const struct revocations *revocations, const char *member) {
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    revocations->keeper.serial_of_machine(member, serial);
    return MAX(revoked_set_date(&revocations->listed, serial),
               revoked_set_date(&revocations->in_files, serial));
}

void revocations_view_changed(struct service *service) {
    struct revocations *revocations = &service->auth->revocations;

    if (revocations->removed_count == 0 || !service->seen.serving)
        return;
    revocations->revoke_at = service->host->now(service->host);
    service->features_need_flush = true;
}

void revocations_note_removal(struct service *service, const char *member) {
    struct revocations *revocations = &service->auth->revocations;
    struct removed_member *removed;

    if (!revocations->keeper.changed || revocations->removed_count == MEMBERS_MAX)
        return;
    removed = &revocations->removed[revocations->removed_count++];
    strcpy(removed->name, member);
    removed->revoked_before = machine_revoked_at(revocations, member);
    revocations->revoke_at = service->host->now(service->host) + PUBLISH_RETRY_MS;
    revocations_view_changed(service);
}

/* If the name is in use again, a late revocation would hit the new member's root. That also covers
 * the successor of a repaired member. */
static bool needs_revocation(const struct service *service, const struct removed_member *removed) {
    const struct configuration *members = member_configuration(service->member);
    const struct revocations *revocations = &service->auth->revocations;

    for (size_t i = 0; i < members->count; i++)
        if (strcmp(members->servers[i].name, removed->name) == 0)
            return false;
    return revocations->keeper.changed && may_submit(service) &&
           machine_revoked_at(revocations, removed->name) <= removed->revoked_before;
}

void revocations_revoke_machines(struct service *service) {
    struct revocations *revocations = &service->auth->revocations;
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;
    size_t kept = 0;

    if (revocations->removed_count == 0 ||
        service->host->now(service->host) < revocations->revoke_at)
        return;
    revocations->revoke_at = service->host->now(service->host) + PUBLISH_RETRY_MS;
    for (size_t i = 0; i < revocations->removed_count; i++) {
        const struct removed_member removed = revocations->removed[i];
        uint64_t now = service->host->wall_clock(service->host) / 1000;
        uint8_t serial[CERTIFICATE_SERIAL_SIZE];

        if (!needs_revocation(service, &removed))
            continue;
        revocations->removed[kept++] = removed;
        revocations->keeper.serial_of_machine(removed.name, serial);
        revoked_set_add(&set, serial, MAX(now, removed.revoked_before + 1));
    }
    revocations->removed_count = kept;
    /* A node that lags may only have yet to apply the revocation. */
    if (kept > 0 && service->seen.leader != 0 && !service->seen.lagging)
        submit(service, &set, service_ignore_reply);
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
