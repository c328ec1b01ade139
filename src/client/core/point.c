#include "client/core/point.h"

#include <inttypes.h>

#include "base/memory.h"

static void show_revision(FILE *errors, int64_t time, uint64_t revision) {
    fprintf(errors, "raftkvctl: At %s, the data was at revision %" PRIu64 ".\n",
            moment_format(time).text, revision);
}

void point_show_archived(FILE *errors, struct point point, uint64_t time, uint64_t revision) {
    if (point.revision > 0)
        return;
    progress_end();
    show_revision(errors, (int64_t)time, revision);
}

int point_resolve(struct invocation *invocation, struct point point, uint64_t *ret_revision) {
    Raftkv__V1__RevisionTimeRequest body = RAFTKV__V1__REVISION_TIME_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    int status;

    if (point.time == 0) {
        *ret_revision = point.revision;
        return 0;
    }
    body.time = (uint64_t)point.time;
    body.stale = invocation->arguments->stale;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REVISION_TIME;
    request.revision_time = &body;
    status = invocation_call(invocation, &request, &response);
    if (status != 0)
        return status;
    *ret_revision = response->revision_time->revision;
    show_revision(invocation->errors, point.time, *ret_revision);
    return 0;
}

int points_resolve(struct invocation *invocation, struct arguments *arguments) {
    int status = point_resolve(invocation, arguments->read_at, &arguments->revision);

    if (status == 0)
        status = point_resolve(invocation, arguments->watch_from, &arguments->from_revision);
    if (status == 0 && arguments->watch_from.time > 0)
        arguments->from_revision++; /* the changes up to that revision were made earlier */
    return status;
}
