#include "daemon/probes.h"

#include <stdio.h>
#include <string.h>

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

static void serve_probe(void *data, struct http_stream *stream) {
    const char *path = http_request_path(stream), *first_reason = NULL;
    bool single = strrchr(path, '/') != path, verbose = http_query_has(stream, "verbose", NULL);
    char lines[TEXT_MAX] = "", text[TEXT_MAX + sizeof "ok\n"];

    for (const struct check *check = checks; check < checks + sizeof checks / sizeof *checks;
         check++) {
        size_t used = strlen(lines);
        const char *reason;

        if (strncmp(check->path, path, strlen(path)) != 0 ||
            (!single && http_query_has(stream, "exclude", name_of(check))))
            continue;
        reason = check->run(data);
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

void probes_add_pages(struct http_server *server, struct service *service) {
    http_server_add_page(server, "/livez", serve_probe, service);
    http_server_add_page(server, "/readyz", serve_probe, service);
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++)
        http_server_add_page(server, checks[i].path, serve_probe, service);
}
