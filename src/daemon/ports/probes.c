#include "daemon/ports/probes.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "service/cluster/readiness.h"

enum { TEXT_MAX = 512 }; /* of a response with a line for each check */

/* In the order in which /readyz looks for the reason to report. */
static const struct check {
    const char *path; /* /PROBE/NAME */
    service_check *run;
    /* Only its own page fails. A non-voter serves all requests, unlike a learner of etcd. */
    bool advisory;
} checks[] = {
    {"/livez/serializable_read", service_why_not_live, false},
    {"/readyz/data_corruption", service_why_corrupt, false},
    {"/readyz/linearizable_read", service_why_not_serving, false},
    {"/readyz/serializable_read", service_why_not_readable, false},
    {"/readyz/non_learner", service_why_not_voter, true},
};

static const char *name_of(const struct check *check) {
    return strrchr(check->path, '/') + 1;
}

static bool asks_for_one_check(const struct http_stream *stream) {
    return strchr(http_request_path(stream) + 1, '/') != NULL;
}

static bool asks_for(const struct http_stream *stream, const struct check *check) {
    const char *path = http_request_path(stream);

    return strncmp(check->path, path, strlen(path)) == 0 &&
           (asks_for_one_check(stream) || !http_query_has(stream, "exclude", name_of(check)));
}

/* `unconfirmed` is NULL, or the reason why the leader could not be confirmed. */
static void respond(const struct service *service, struct http_stream *stream,
                    const char *unconfirmed) {
    const char *first_reason = NULL;
    bool single = asks_for_one_check(stream), verbose = http_query_has(stream, "verbose", NULL);
    char lines[TEXT_MAX] = "", text[TEXT_MAX + sizeof "ok\n"];

    for (const struct check *check = checks; check < checks + sizeof checks / sizeof *checks;
         check++) {
        size_t used = strlen(lines);
        const char *reason;

        if (!asks_for(stream, check))
            continue;
        reason = check->run(service);
        if (!reason && check->run == service_why_not_serving)
            reason = unconfirmed;
        if (reason && check->advisory && !single)
            continue;
        first_reason = first_reason ?: reason;
        snprintf(lines + used, sizeof lines - used, "[%c]%s %s%s\n", reason ? '-' : '+',
                 name_of(check), reason ? "failed: " : "ok", reason ?: "");
    }
    if (!first_reason)
        snprintf(text, sizeof text, "%sok\n", verbose ? lines : "");
    else if (verbose || single)
        snprintf(text, sizeof text, "%s", lines);
    else
        snprintf(text, sizeof text, "%s\n", first_reason);
    http_respond_text(stream, first_reason ? 503 : 200, text);
}

/* A request that waits for the leader. */
struct probe {
    struct service *service;
    struct http_stream *stream;
    struct call *call;
};

static void probe_aborted(void *data) {
    struct probe *probe = data;

    service_cancel(probe->service, probe->call);
    free(probe);
}

static void probe_answered(void *data, const Raftkv__V1__Response *response) {
    struct probe *probe = data;

    respond(probe->service, probe->stream, service_why_not_confirmed(response));
    free(probe);
}

static bool needs_leader(const struct service *service, const struct http_stream *stream) {
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++)
        if (checks[i].run == service_why_not_serving && asks_for(stream, &checks[i]))
            return service_leader_may_hang(service) && !service_why_not_serving(service);
    return false;
}

static void serve_probe(void *data, struct http_stream *stream) {
    static const struct http_stream_events events = {.aborted = probe_aborted};
    struct service_caller caller = {
        .door = "probe", .asker = {.machine = true}, .reply = probe_answered};
    struct probe *probe;
    struct call *call;

    if (!needs_leader(data, stream)) {
        respond(data, stream, NULL);
        return;
    }
    caller.data = probe = xmalloc(sizeof *probe);
    *probe = (struct probe){.service = data, .stream = stream};
    http_stream_attach(stream, &events, probe);
    call = service_confirm_leader(data, &caller);
    if (call) /* otherwise the probe is already answered and freed */
        probe->call = call;
}

void probes_add_pages(struct http_server *server, struct service *service) {
    http_server_add_page(server, "/livez", serve_probe, service);
    http_server_add_page(server, "/readyz", serve_probe, service);
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++)
        http_server_add_page(server, checks[i].path, serve_probe, service);
}
