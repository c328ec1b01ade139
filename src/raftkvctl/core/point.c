#include "raftkvctl/core/point.h"

#include <inttypes.h>
#include <sys/param.h>
#include <time.h>

#include "backup/origin.h"
#include "base/memory.h"

enum { SKEW_SEC = 2 }; /* clocks that differ by no more than this agree */

static void show_revision(int64_t time, uint64_t revision) {
    notice("At %s, the data was at revision %" PRIu64 ".", moment_format(time).text, revision);
}

void point_show_archived(struct point point, uint64_t time, uint64_t revision) {
    if (point.revision > 0)
        return;
    progress_end();
    show_revision((int64_t)time, revision);
}

int point_show_origin(struct invocation *invocation, const struct backup_source *source,
                      bool compares) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const struct origin origin = origin_of_source(source);
    _cleanup_free_ char *sentence = origin_describe(origin);
    struct failure failure = {0};
    uint64_t own;
    int r;

    progress_end();
    notice("%s", sentence);
    if (!compares || origin.cluster_id == 0)
        return 0;
    body.stale = true;
    r = invocation_try(invocation, REQUEST_OF(MEMBERS, members, &body), &response, &failure);
    /* Without a connection, the command's next request would only wait once more. */
    if (r != 0)
        return fail_call(invocation, r, response, &failure);
    own = response->error ? 0 : response->members->cluster_id;
    if (own != 0 && own != origin.cluster_id)
        notice("That is another cluster than this one, which is %016" PRIx64 ".", own);
    return 0;
}

/* Asks for the revision at the time `at`, or for the latest one if `at` is 0. Sets *ret_skew to the
 * seconds by which the leader's clock is ahead of this machine's. That is 0 if the clocks agree. */
static int ask(struct invocation *invocation, int64_t at, Response **ret, int64_t *ret_skew,
               struct failure *failure) {
    Raftkv__V1__RevisionTimeRequest body = RAFTKV__V1__REVISION_TIME_REQUEST__INIT;
    const int64_t sent = time(NULL);
    int64_t now;
    int r;

    body.time = (uint64_t)at;
    body.stale = invocation->arguments->stale;
    r = invocation_try(invocation, REQUEST_OF(REVISION_TIME, revision_time, &body), ret, failure);
    now = r == 0 && !(*ret)->error ? (int64_t)MIN((*ret)->revision_time->now, INT64_MAX / 2) : 0;
    *ret_skew = 0;
    if (now > 0 && (now < sent - SKEW_SEC || now > time(NULL) + SKEW_SEC))
        *ret_skew = now - time(NULL);
    return r;
}

static int refuse_time(struct invocation *invocation, const char *reason, uint64_t revision) {
    return fail_code(
        invocation, ERROR_INVALID_ARGUMENT,
        "The time is not certain, because %s. Name a revision instead. By the recorded "
        "times, it is %" PRIu64 ".",
        reason, revision);
}

static int refuse_skew(struct invocation *invocation, int64_t skew, uint64_t revision) {
    _cleanup_free_ char *reason = xasprintf("the leader's clock is %jd s %s this machine's",
                                            imaxabs(skew), skew > 0 ? "ahead of" : "behind");

    return refuse_time(invocation, reason, revision);
}

/* The cluster's clock and this machine's may differ, and either may be wrong. So a time is accepted
 * only if it gives the same revision on both clocks. */
int point_resolve(struct invocation *invocation, struct point point, uint64_t *ret_revision) {
    _cleanup_(response_free) Response *response = NULL, *shifted = NULL;
    struct failure failure = {0};
    int64_t skew, ignored;
    uint64_t revision;
    int r, status;

    if (point.time == 0) {
        *ret_revision = point.revision;
        return 0;
    }
    r = ask(invocation, point.time, &response, &skew, &failure);
    status = fail_call(invocation, r, response, &failure);
    if (status != 0)
        return status;
    revision = response->revision_time->revision;
    if (skew != 0 &&
        (ask(invocation, MAX(point.time + skew, 1), &shifted, &ignored, &failure) != 0 ||
         shifted->error || shifted->revision_time->revision != revision))
        return refuse_skew(invocation, skew, revision);
    show_revision(point.time, revision);
    *ret_revision = revision;
    return 0;
}

int point_confirm_archived(struct invocation *invocation, struct point point,
                           const struct archive_point *found) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int64_t skew;

    if (point.time == 0)
        return 0;
    if (found->doubtful_time)
        return refuse_time(invocation, "the cluster's clock was set afterwards",
                           found->position.revision);
    /* Ignore errors, because a cluster records no time before its first write. */
    (void)ask(invocation, 0, &response, &skew, &failure);
    return skew != 0 ? refuse_skew(invocation, skew, found->position.revision) : 0;
}

int points_resolve(struct invocation *invocation, struct arguments *arguments) {
    int status = point_resolve(invocation, arguments->read_at, &arguments->revision);

    if (status == 0)
        status = point_resolve(invocation, arguments->watch_from, &arguments->from_revision);
    if (status == 0 && arguments->watch_from.time > 0)
        /* Start after the resolved revision, whose changes were made before the given time. */
        arguments->from_revision++;
    return status;
}
