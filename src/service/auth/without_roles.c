/*
 * Decides who administers a node that has no roles. In a new cluster, every caller does. But a
 * member that has lost its disk looks the same, and it still has the certificate of its cluster,
 * and often the CA's key. A caller who could create a cluster, users or invitations there would
 * obtain certificates that the real cluster accepts.
 */
#include <string.h>

#include "service/auth/auth.h"
#include "service/auth/rights.h"
#include "service/core/core.h"

static bool has_roles(const struct kv_access *access) {
    return !kv_access_is_open(access) || kv_access_is_disabled(access);
}

static bool is_empty(const struct service *service) {
    struct member_view view;

    member_get_view(service->member, &view);
    return view.applied_index == 0;
}

bool without_roles_distrusts(const struct service *service, const struct asker *asker) {
    /* Whether the user name comes from a certificate. A name from a token that has not been
     * verified is only a claim. */
    bool is_certified = asker->user[0] && asker->password_revision == 0;

    if (asker->machine || has_roles(service->access) || rights_find_user(service->access, asker))
        return false;
    if (is_certified && strcmp(asker->user, ADMINISTRATOR) == 0)
        return false;
    /* Only the cluster that has invited a user knows the user's rights. */
    return asker->certificate.invitation > 0 || service->signer;
}

/* Whether the request is refused to distrusted callers. On an empty node, every administrative
 * request is refused. On any other node, only administrative writes are refused. Compaction is
 * allowed there, because without roles all callers may read and write all keys anyway. */
static bool is_protected(const struct call *call) {
    if (handler_needs(call->handler, call->request) < NEEDS_INSPECTOR)
        return false;
    return is_empty(call->service) ||
           (call->writes && call->request->body_case != RAFTKV__V1__REQUEST__BODY_COMPACT);
}

int without_roles_check(const struct call *call, struct failure *failure) {
    if (!is_protected(call) || !without_roles_distrusts(call->service, &call->caller.asker))
        return 0;
    return failure_set(
        failure, ERROR_PERMISSION_DENIED,
        "%s has no roles, and may have lost them with its data. Send %s as root over "
        "D-Bus, or with a certificate for the user " ADMINISTRATOR ".",
        call->service->identity->name, call->kind->name);
}
