/*
 * api/etcd: etcd's v3 services as an adapter onto the request path
 * (docs/internals/interfaces.md#the-etcd-adapter). It translates messages and errors, and never
 * stores data or decides who may do what. It may use base, proto, metrics, format, http, api/rpc,
 * service, offline/export and libuv.
 */
#pragma once

#include <uv.h>

#include "api/etcd/core/settings.h"
#include "api/rpc/rpc.h"
#include "service/condition.h"

struct etcd;

/* Creates the adapter, and adds all of etcd's methods to `rpc`, and its pages to `http`. */
struct etcd *etcd_new(uv_loop_t *loop, struct service *service, struct rpc_server *rpc,
                      struct http_server *http);
/* Adds /version and /health to a further server. */
void etcd_add_pages(struct etcd *etcd, struct http_server *http);

/* Replaces the settings. They apply to the calls that start afterwards. */
void etcd_configure(struct etcd *etcd, const struct etcd_settings *settings);
/* Whether the links between members use TLS, which decides the scheme of their peer URLs. */
void etcd_set_peer_tls(struct etcd *etcd, bool peer_tls);
/* Updates the adapter with the node's current condition. Call it at the end of each iteration of
 * the event loop. */
void etcd_follow(struct etcd *etcd, struct node_condition condition);

/* Adds the member's ID and the versions, and selects etcd's names for the metrics. */
void etcd_add_statistics(const struct etcd *etcd, struct statistics *statistics);
/* Serves /health on another server, which must be closed before the service. */
void etcd_add_health_page(struct http_server *http, struct service *service);

struct http_stream;
typedef void (*etcd_probe_page)(struct service *service, struct http_stream *stream);
/* Calls `respond`, unless the client has gone. If the leader may be changing, first waits for the
 * next one, for up to a second. */
void etcd_probe_after_handover(struct service *service, struct http_stream *stream,
                               etcd_probe_page respond);

/* Closes the adapter after all calls have ended. The loop frees the memory. Takes NULL; returns
 * NULL. */
struct etcd *etcd_free(struct etcd *etcd);
