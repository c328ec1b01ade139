#include "service/core/clients.h"

#include "service/core/core.h"

enum {
    WINDOW_MS = 5000,
    SPAN_MIN_MS = 1000, /* keeps a new connection's first request from giving a huge rate */
    MINUTE_MS = 60 * 1000,
};

void service_client_open(struct service *service, struct service_client *client,
                         client_describe describe, struct asker *latest) {
    uint64_t now = service->host->now(service->host);

    *client = (struct service_client){
        .describe = describe, .latest = latest, .opened = now, .window = now};
    client->id = ++service->tenants.last_connection;
    list_init(&client->leases);
    list_append(&service->clients, &client->link);
}

void service_client_close(struct service *service, struct service_client *client) {
    FEATURES_CALL(service, client_closed, client);
    tenant_release(&service->tenants, TAKE(client->tenant));
    load_forget_client(client);
    list_remove(&client->link);
}

void client_advance_window(struct service_client *client, uint64_t now) {
    uint64_t passed = (now - client->window) / WINDOW_MS;

    if (passed == 0)
        return;
    client->previous = passed == 1 ? client->current : (struct client_window){0};
    client->current = (struct client_window){0};
    client->window += passed * WINDOW_MS;
}

void client_count_request(struct service_client *client, const struct asker *asker, uint64_t now) {
    client_advance_window(client, now);
    if (client->latest)
        *client->latest = *asker;
    client->requests++;
    client->current.requests++;
}

uint64_t client_rate(struct service_client *client, uint64_t now) {
    uint64_t span;

    client_advance_window(client, now);
    span = now - client->window + (client->window > client->opened ? WINDOW_MS : 0);
    return (client->previous.requests + client->current.requests) * MINUTE_MS /
           (span > SPAN_MIN_MS ? span : SPAN_MIN_MS);
}
