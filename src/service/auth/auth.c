#include "service/auth/auth.h"

#include <sys/param.h>

#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/core/clients.h"
#include "service/core/core.h"

static int allows_call(const struct call *call, struct failure *failure) {
    int r = rights_check(call->service->access, &call->caller.asker, call->handler, call->request,
                         failure);

    return r != 0 ? r : without_roles_check(call, failure);
}

static const struct authorizer authorizer = {
    .allows = rights_check,
    .allows_call = allows_call,
    .refuse = refuse_call,
    .find_user = rights_find_user,
    .lease_owner = rights_lease_owner,
    .version = rights_version,
};

static void init(struct service *service, const struct service_options *) {
    service->auth = xcalloc(1, sizeof *service->auth);
    password_queue_init(&service->auth->passwords);
    service->auth->revocations.publish_at = UINT64_MAX;
    service->authorizer = &authorizer;
}

static void deinit(struct service *service) {
    password_queue_deinit(&service->auth->passwords);
    revocations_deinit(&service->auth->revocations);
    free(service->auth->ticket_uses);
    free(TAKE(service->auth));
}

static void disconnect_revoked_clients(struct service *service) {
    for (struct list *link = service->clients.next, *next; link != &service->clients; link = next) {
        struct service_client *client = container_of(link, struct service_client, link);

        next = link->next;
        if (client->is_revoked || !client->asker ||
            !kv_certificate_is_revoked(service->access, &client->asker->certificate))
            continue;
        client->is_revoked = true;
        client->on_revoked(client);
    }
}

static void access_changed(struct service *service) {
    disconnect_revoked_clients(service);
    revocations_access_changed(service);
}

static uint64_t deadline(const struct service *service) {
    const struct revocations *revocations = &service->auth->revocations;

    return MIN(revocations->publish_at,
               revocations->removed_count > 0 ? revocations->revoke_at : UINT64_MAX);
}

static void tick(struct service *service) {
    revocations_publish(service);
    revocations_revoke_machines(service);
}

static const struct request_handler *const handlers[] = {
    access_handlers, access_listing_handlers, certificate_handlers, renewal_handlers, NULL};

const struct feature auth_feature = {
    .handlers = handlers,
    .init = init,
    .deinit = deinit,
    .deadline = deadline,
    .tick = tick,
    .flush = revocations_revoke_machines,
    .view_changed = revocations_view_changed,
    .access_changed = access_changed,
};
