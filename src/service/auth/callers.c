#include "service/auth/callers.h"

#include "service/auth/audit.h"
#include "service/auth/rights.h"
#include "service/core/core.h"

const char *callers_account(const struct service *service, const struct asker *asker) {
    const struct kv_user *user;

    if (kv_access_is_open(service->access))
        return asker->address;
    user = rights_find_user(service->access, asker);
    return user ? user->stored->user->name : NULL;
}

const char *callers_claimant(const struct service *service, const struct asker *asker) {
    if (kv_access_is_open(service->access) && asker->user[0] &&
        asker->password_revision != PASSWORD_UNVERIFIED)
        return asker->user;
    return callers_account(service, asker);
}

bool callers_administer(const struct service *service, const struct asker *asker) {
    return rights_administers(service->access, asker);
}

bool callers_may_see_users(const struct service *service, const struct asker *asker) {
    return asker->machine || callers_account(service, asker);
}

void service_use_etcd_access_rules(struct service *service) {
    service->etcd_access_rules = true;
}

bool callers_refuse_upload(struct service *service, const struct asker *asker) {
    if (callers_account(service, asker) || !service->roles.known || service->seen.leader == 0)
        return false;
    audit_refusal(service, asker, "upload", ERROR_UNAUTHENTICATED);
    return true;
}

bool callers_have_accounts(const struct service *service) {
    return kv_user_at(service->access, 0) || kv_role_at(service->access, 0);
}
