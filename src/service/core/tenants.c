#include "service/core/tenants.h"

#include <search.h>
#include <string.h>

#include "base/check.h"
#include "service/core/clients.h"
#include "service/core/core.h"

#define NO_USER "(none)" /* no user can have this name */

static int compare_keys(const void *first, const void *second) {
    const struct tenant_key *a = first, *b = second;

    if (a->connection != b->connection)
        return a->connection < b->connection ? -1 : 1;
    if (a->member != b->member)
        return a->member < b->member ? -1 : 1;
    return strcmp(a->user, b->user);
}

static void init_queue(struct tenant_queue *queue) {
    list_init(&queue->calls);
    list_init(&queue->link);
}

static struct tenant *acquire(struct tenants *tenants, const struct tenant_key *key) {
    struct tenant **found = tfind(key, &tenants->by_key, compare_keys), *tenant;

    if (found) {
        (*found)->references++;
        return *found;
    }
    tenant = xmalloc(sizeof *tenant);
    *tenant = (struct tenant){.key = *key, .references = 1};
    init_queue(&tenant->over_quota);
    init_queue(&tenant->reads);
    init_queue(&tenant->cold_reads);
    init_queue(&tenant->queued_reads);
    init_queue(&tenant->writes);
    check(tsearch(tenant, &tenants->by_key, compare_keys));
    return tenant;
}

static struct tenant *acquire_user(struct tenants *tenants, const char *name) {
    struct tenant_key key = {0};

    memcpy(key.user, name, strnlen(name, USER_NAME_MAX));
    return acquire(tenants, &key);
}

struct tenant *tenant_of_user(struct service *service, const struct asker *asker) {
    const struct kv_user *user;

    if (asker->machine || kv_access_is_open(service->access))
        return NULL;
    user = service->authorizer->find_user(service->access, asker);
    return acquire_user(&service->tenants, user ? user->stored->user->name : NO_USER);
}

bool tenant_is_anonymous(const struct tenant *tenant) {
    return strcmp(tenant->key.user, NO_USER) == 0;
}

struct tenant *tenant_of_client(struct service *service, struct service_client *client) {
    if (!client->tenant)
        client->tenant = acquire(&service->tenants, &(struct tenant_key){.connection = client->id});
    return client->tenant;
}

struct tenant *tenant_of_call(struct call *call) {
    if (call->tenant)
        return call->tenant;
    if (call->caller.client) {
        call->tenant = tenant_of_client(call->service, call->caller.client);
        call->tenant->references++;
    } else {
        call->tenant =
            acquire(&call->service->tenants,
                    &(struct tenant_key){.member = call->from, .connection = call->connection});
    }
    return call->tenant;
}

void tenant_release(struct tenants *tenants, struct tenant *tenant) {
    if (!tenant || --tenant->references > 0)
        return;
    tdelete(tenant, &tenants->by_key, compare_keys);
    free(tenant);
}

void tenants_deinit(struct tenants *tenants) {
    tdestroy(TAKE(tenants->by_key), free);
}
