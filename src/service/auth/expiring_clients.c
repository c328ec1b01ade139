/*
 * A certificate is checked when its client connects. A program that has read its certificate only
 * once therefore works on after the expiry, until a restart of the node locks it out. The status
 * and the metrics name such clients from the last tenth of the certificate's lifetime on.
 */
#include <string.h>

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/auth/callers.h"
#include "service/core/clients.h"
#include "service/core/core.h"

enum { LISTED_MAX = 32 };

struct expiring_clients {
    struct expiring_client {
        const char *user, *address;
        int64_t expires;
    } items[LISTED_MAX];
    size_t count;
};

/* Keeps one item for each user and address. A full list keeps the items that expire first. */
static void add(struct expiring_clients *list, struct expiring_client client) {
    struct expiring_client *replaced = list->items;

    for (struct expiring_client *item = list->items; item < list->items + list->count; item++) {
        if (strcmp(item->address, client.address) == 0 && strcmp(item->user, client.user) == 0) {
            item->expires = client.expires < item->expires ? client.expires : item->expires;
            return;
        }
        if (item->expires > replaced->expires)
            replaced = item;
    }
    if (list->count < LISTED_MAX)
        list->items[list->count++] = client;
    else if (client.expires < replaced->expires)
        *replaced = client;
}

/* `skipped` may be NULL. */
static struct expiring_clients find(const struct service *service,
                                    const struct service_client *skipped) {
    const int64_t now = (int64_t)(service->host->wall_clock(service->host) / 1000);
    struct expiring_clients list = {0};

    LIST_EACH (struct service_client, client, &service->clients, link) {
        const struct asker *asker = client->asker;
        const char *user;

        if (client->warn_from == 0 || now < client->warn_from || client == skipped)
            continue;
        user = asker->certificate.holder[0] ? asker->certificate.holder : asker->user;
        add(&list, (struct expiring_client){user, asker->address, client->expires});
    }
    return list;
}

void expiring_clients_fill_status(const struct call *call, Raftkv__V1__MemberStatus *status) {
    struct expiring_clients list;

    if (!callers_may_see_users(call->service, &call->caller.asker))
        return;
    list = find(call->service, call->caller.client);
    if (list.count == 0)
        return;
    status->expiring_clients = xcalloc(list.count, sizeof *status->expiring_clients);
    for (size_t i = 0; i < list.count; i++) {
        Raftkv__V1__ExpiringClient *client = xmalloc(sizeof *client);

        raftkv__v1__expiring_client__init(client);
        client->user = xstrdup(list.items[i].user);
        client->address = xstrdup(list.items[i].address);
        client->expires = list.items[i].expires;
        status->expiring_clients[status->n_expiring_clients++] = client;
    }
}

void expiring_clients_add_statistics(const struct service *service, struct statistics *statistics) {
    const struct expiring_clients list = find(service, NULL);

    for (size_t i = 0; i < list.count; i++)
        statistics_add_pair(statistics, STATISTIC_CLIENT_CERTIFICATE_EXPIRY, list.items[i].user,
                            list.items[i].address, (uint64_t)list.items[i].expires);
}
