/* The pages /version and /health, and gRPC's health service. None of them needs a user. */
#include <stdcountof.h>
#include <stdio.h>

#include "api/etcd/admin/admin.h"
#include "api/etcd/etcd.h"
#include "proto/health.h"
#include "service/cluster/leader_probe.h"
#include "service/condition.h"

#define NO_LEADER "RAFT NO LEADER"

static void respond_json(struct http_stream *stream, unsigned status, const char *text) {
    http_respond(stream, status, "application/json",
                 (struct bytes){(const uint8_t *)text, strlen(text)});
}

static void serve_version(void *, struct http_stream *stream) {
    respond_json(stream, 200,
                 "{\"etcdserver\":\"" ETCD_VERSION "\",\"etcdcluster\":\"" ETCD_CLUSTER_VERSION
                 "\",\"storage\":\"" ETCD_CLUSTER_VERSION "\"}");
}

/* An empty reason means that the member is healthy. */
static void respond_health(struct http_stream *stream, const char *reason) {
    char text[160];

    snprintf(text, sizeof text, "{\"health\":\"%s\",\"reason\":\"%s\"}", *reason ? "false" : "true",
             reason);
    respond_json(stream, *reason ? 503 : 200, text);
}

/* Responds in the form in which etcd reports a failed read. `failure` is NULL on success. */
static void respond_check(struct http_stream *stream, const char *failure) {
    char reason[96] = "";

    if (failure)
        snprintf(reason, sizeof reason, "RANGE ERROR:%s", failure);
    respond_health(stream, reason);
}

/* A request for a page that waits for the leader. */
struct probe {
    struct http_stream *stream; /* NULL: the client is gone */
    struct service *service;
    etcd_probe_page respond; /* for etcd_probe_after_handover() */
};

static void probe_aborted(void *data) {
    ((struct probe *)data)->stream = NULL;
}

/* `reply` must free the probe. */
static struct service_caller start_probe(struct probe probe, service_reply reply) {
    static const struct http_stream_events events = {.aborted = probe_aborted};
    struct probe *copy = xmemdup(&probe, sizeof probe);

    http_stream_attach(probe.stream, &events, copy);
    return (struct service_caller){.door = ETCD_DOOR, .reply = reply, .data = copy};
}

static void handover_ended(void *data, const Raftkv__V1__Response *) {
    struct probe *probe = data;

    if (probe->stream)
        probe->respond(probe->service, probe->stream);
    free(probe);
}

void etcd_probe_after_handover(struct service *service, struct http_stream *stream,
                               etcd_probe_page respond) {
    struct service_caller caller;

    if (!service_may_be_in_handover(service)) {
        respond(service, stream);
        return;
    }
    caller = start_probe((struct probe){stream, service, respond}, handover_ended);
    service_await_handover(service, &caller);
}

static void probe_answered(void *data, const Raftkv__V1__Response *response) {
    struct probe *probe = data;

    if (probe->stream && response->error &&
        response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NO_LEADER)
        respond_health(probe->stream, NO_LEADER);
    else if (probe->stream)
        respond_check(probe->stream, service_why_not_confirmed(response));
    free(probe);
}

static void confirm_leader(struct service *service, struct http_stream *stream) {
    const struct service_caller caller =
        start_probe((struct probe){.stream = stream}, probe_answered);

    service_confirm_leader(service, &caller);
}

static bool fails_for(const struct http_stream *stream, const Raftkv__V1__MemberStatus *status,
                      Etcd__AlarmType alarm) {
    return etcd_has_alarm(status, alarm) &&
           !http_query_has(stream, "exclude", etcd_alarm_name(alarm));
}

static bool asks_for_liveness(const struct http_stream *stream) {
    return http_query_has(stream, "serializable", "true");
}

static void check_health(struct service *service, struct http_stream *stream) {
    Raftkv__V1__MemberStatus *status = service_local_status(service);
    const char *not_serving = service_refuses(service, USE_PROBE_LINEARIZABLE);
    bool is_liveness_probe = asks_for_liveness(stream);

    /* A damaged file of keys does not fail a liveness probe. A failed probe would get the member
     * killed, and the member might not start again. */
    if (fails_for(stream, status, ETCD__ALARM_TYPE__CORRUPT) &&
        !(is_liveness_probe && health_has_unreadable_keys(status)))
        respond_health(stream, "ALARM CORRUPT");
    else if (fails_for(stream, status, ETCD__ALARM_TYPE__NOSPACE))
        respond_health(stream, "ALARM NOSPACE");
    else if (is_liveness_probe)
        respond_check(stream, service_refuses(service, USE_PROBE_LIVE));
    else if (!status->leader[0])
        respond_health(stream, NO_LEADER);
    else if (not_serving)
        respond_check(stream, not_serving);
    else
        confirm_leader(service, stream);
    raftkv__v1__member_status__free_unpacked(status, NULL);
}

static void serve_health(void *service, struct http_stream *stream) {
    if (asks_for_liveness(stream))
        check_health(service, stream);
    else
        etcd_probe_after_handover(service, stream, check_health);
}

/* As in etcd, gRPC's health check reports only that the port is serving. Any service name other
 * than "" is unknown. */
static void handle_check(struct etcd_call *call) {
    Etcd__HealthCheckResponse reply = ETCD__HEALTH_CHECK_RESPONSE__INIT;
    const Etcd__HealthCheckRequest *request = call->request;

    reply.status = request->service[0]
                       ? ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN
                       : ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    if (rpc_method(call->rpc)->kind == RPC_SERVER_STREAM)
        rpc_send(call->rpc, &reply.base);
    else if (request->service[0])
        etcd_fail(call, RPC_NOT_FOUND, "unknown service");
    else
        etcd_reply(call, &reply.base);
}

static const struct rpc_method methods[] = {
    ETCD_UNARY("/grpc.health.v1.Health/Check", health_check_request, handle_check, NULL),
    ETCD_SERVER_STREAM("/grpc.health.v1.Health/Watch", health_check_request, handle_check, NULL),
};

void etcd_add_health_page(struct http_server *http, struct service *service) {
    http_server_add_page(http, "/health", serve_health, service);
}

void etcd_add_pages(struct etcd *etcd, struct http_server *http) {
    http_server_add_page(http, "/version", serve_version, etcd);
    etcd_add_health_page(http, etcd->service);
}

void etcd_add_health(struct etcd *etcd, struct rpc_server *server) {
    rpc_server_add(server, methods, countof(methods), etcd);
}
