/*
 * The client connections of all interfaces, for `raftkvctl clients`. An interface embeds a
 * service_client in each connection, and passes it with requests and watchers. The service keeps
 * the counters in it.
 */
#pragma once

#include "cluster/client_certificate.h"
#include "base/list.h"
#include "service/service.h"

/* The facts about a connection that only its interface knows. */
struct client_description {
    const char *interface; /* "TCP", "etcd" or "D-Bus"; static */
    char address[80];
    uint64_t received, sent; /* bytes */
    struct asker asker;
};

/* Called to list the connections or to log a slow request. Must not call the service. */
typedef void (*client_describe)(struct service_client *client, struct client_description *ret);

struct client_window {
    uint64_t requests, work;
};

/* A reference to an entry in one of the tables of load.h. The reference is stale once the entry's
 * generation differs from `generation`. */
struct load_reference {
    struct user_load *entry; /* may be NULL */
    uint64_t generation;
};

/* The texts about a revoked certificate: the first is for the journal, the second for the
 * client. */
#define REVOKED_CLIENT_REASON "the certificate of the other side has been revoked"
#define CERTIFICATE_REVOKED \
    "The client's certificate has been revoked. Ask an administrator for a new invitation."

struct service_client {
    /* Called if the client's certificate is revoked later; set it before
     * service_client_certified(). It should end the connection, so that the client reconnects with
     * its current files. It may close this client, but no other. */
    void (*on_revoked)(struct service_client *client);
    bool is_revoked; /* the service refuses its requests */

    /* The rest is private to the service. */
    const struct asker *asker;  /* from service_client_certified(); may be NULL */
    int64_t expires, warn_from; /* as in struct client_certificate */
    struct list link;
    uint64_t id;
    struct tenant *tenant; /* may be NULL */
    client_describe describe;
    struct asker *latest; /* may be NULL */
    uint64_t opened;      /* host time */
    uint64_t requests;
    uint64_t window;               /* host time at which the current window of the rate began */
    struct client_window current;  /* the window that began at `window` */
    struct client_window previous; /* the window before `current` */
    struct load_reference load, machine_load; /* see load_of_client() */
    struct list leases;                       /* see lease/holders.h */
    uint32_t lease_count, watches;
    struct client_machine *machine; /* see invite/machines.h; may be NULL */
};

/* Registers a new connection. Unless `latest` is NULL, the service stores the caller of the latest
 * request there. */
void service_client_open(struct service *service, struct service_client *client,
                         client_describe describe, struct asker *latest);
/* Records the client's certificate. Call it once before the first request, when `asker` has the
 * user of the certificate. `asker` must last as long as the client. */
void service_client_certified(struct service *service, struct service_client *client,
                              const struct asker *asker, struct client_certificate certificate);
/* Unregisters the connection. Call it after cancelling the client's calls and freeing its watchers,
 * and before service_free(). */
void service_client_close(struct service *service, struct service_client *client);

/* ---- for the service ---- */

/* Advances the client's windows, so that client->current is the window that contains the host time
 * `now`. */
void client_advance_window(struct service_client *client, uint64_t now);
void client_count_request(struct service_client *client, const struct asker *asker, uint64_t now);
/* Requests per minute, measured over the last 5 to 10 seconds. */
uint64_t client_rate(struct service_client *client, uint64_t now);
