/* Stands in for the service's table of clients, so that the RPC server can run without a node. */
#include "service/core/clients.h"

void service_client_open(struct service *service, struct service_client *client,
                         client_describe describe, struct asker *latest) {
    (void)service, (void)client, (void)describe;
    (void)latest;
}

void service_client_certified(struct service *service, struct service_client *client,
                              const struct asker *asker, struct client_certificate certificate) {
    (void)service;
    (void)client;
    (void)asker;
    (void)certificate;
}

void service_client_close(struct service *service, struct service_client *client) {
    (void)service, (void)client;
}
