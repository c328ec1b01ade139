/* health: whether a majority follows a leader, and the node's verdict on the cluster. */
#include <sys/param.h>
#include <time.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/moment.h"
#include "proto/health.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output_health.h"
#include "raftkvctl/output/secrets.h"
#include "raftkvctl/output/text.h"

#define HEALTHY RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_HEALTHY
#define UNAVAILABLE RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE
#define UNKNOWN RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN

enum {
    POLL_MS = 50,
    BRIEF_MS = 500, /* a silent member must not make a load balancer's check time out */
};

/* ---- requests ---- */

static void compare_clocks(const Raftkv__V1__MemberStatus *node) {
    int64_t own = time(NULL), other = (int64_t)(node->clock / 1000);
    _cleanup_free_ char *name = text_cell(node->name);

    if (node->clock != 0 && !health_clock_agrees(node, own))
        warning("This machine's clock shows %s, but that of %s shows %s.",
                moment_format_utc(own).text, name, moment_format_utc(other).text);
}

/* Requests the cluster's health, and replaces *status with the response. Returns NULL if there is
 * no answer in time. */
static Raftkv__V1__Health *ask(struct transport *transport, Response **status) {
    struct failure failure;

    response_free(status);
    (void)transport_get_status(transport, true, status, &failure);
    if (!*status)
        return NULL;
    compare_clocks((*status)->status->self);
    return health_of_status((*status)->status);
}

/* Gets a verdict, or fails with ERROR_TIMEOUT. Unless the output is a terminal, the first request
 * has a short timeout, which is extended by the time that it took to confirm the leader, the time
 * since `start`. Only a success counts then, because a late member may be the one that has disk
 * space. Over D-Bus the node does not know that timeout, and waits longer for a silent member. */
static int ask_briefly(const struct invocation *invocation, uint64_t start, uint64_t deadline,
                       Raftkv__V1__Health **ret, Response **ret_status, struct failure *failure) {
    _cleanup_(health_free) Raftkv__V1__Health *health = NULL;
    uint64_t now = transport_now();

    if (!invocation->output.terminal) {
        transport_set_deadline(invocation->transport,
                               MIN(deadline, now + BRIEF_MS + (now - start)));
        health = ask(invocation->transport, ret_status);
    }
    if (!health || health->state == UNKNOWN || health->state == UNAVAILABLE) {
        health_free(&health);
        transport_set_deadline(invocation->transport, deadline);
        health = ask(invocation->transport, ret_status);
    }
    if (!health || health->state == UNKNOWN)
        return failure_set(failure, ERROR_TIMEOUT,
                           "There is a leader, but it is unknown whether writes succeed: %s.",
                           health && health->n_problems > 0 ? health->problems[0]
                                                            : "the status has not arrived in time");
    *ret = TAKE(health);
    return 0;
}

static uint64_t highest_commit_index(const Raftkv__V1__StatusResponse *status) {
    uint64_t highest = 0;

    for (size_t i = 0; i < status->n_members; i++)
        highest = MAX(highest, status->members[i]->commit_index);
    return highest;
}

/* Whether any member has a problem that may end in a moment, such as not having applied the index
 * `target` yet. */
static bool is_catching_up(const Raftkv__V1__StatusResponse *status, uint64_t target) {
    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (member->answers && (member->applied_index < target || !member->leader[0] ||
                                (member->not_ready[0] &&
                                 (!member->alarm[0] || health_has_alarm(member, ALARM_REPAIRED)))))
            return true;
    }
    return false;
}

/* Requests the cluster's health, and waits until `give_up` for all members to apply what is
 * committed now. That is needed before a member is stopped, and is more than the node's own verdict
 * requires. The results are those of transport_call(). */
static int ask_strictly(struct transport *transport, uint64_t give_up, Raftkv__V1__Health **ret,
                        Response **ret_status, struct failure *failure) {
    for (uint64_t target = 0;; nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL)) {
        _cleanup_(response_free) Response *response = NULL;
        int r = transport_get_status(transport, true, &response, failure);
        bool catching_up;

        if (!response)
            return r;
        target = target ?: highest_commit_index(response->status);
        catching_up = is_catching_up(response->status, target);
        if (catching_up && transport_now() + POLL_MS < give_up)
            continue;
        *ret = health_of_status(response->status);
        if (catching_up && (*ret)->state != UNKNOWN) {
            health_free(ret);
            *ret = health_judge(response->status, target);
        }
        *ret_status = TAKE(response);
        return 0;
    }
}

/* ---- output ---- */

void report_health_warnings(const Raftkv__V1__StatusResponse *status,
                            const Raftkv__V1__Health *health, unsigned topics) {
    _cleanup_(health_free) Raftkv__V1__Health *selected = health_select(status, topics);

    if (health->n_warnings == 0) /* the node may have withheld its verdict */
        return;
    for (size_t i = 0; i < selected->n_warnings; i++) {
        _cleanup_free_ char *text = text_cell(selected->warnings[i]);

        warning("%s.", text);
    }
}

void report_health(const struct invocation *invocation, const Raftkv__V1__StatusResponse *status,
                   const Raftkv__V1__Health *health) {
    _cleanup_free_ char *sentence = health_sentence(health);

    if (invocation->output.terminal && !invocation->output.json)
        return;
    if (health->n_problems > 0)
        notice("%s", sentence);
    /* The other warnings are alarms, which monitoring reports already. */
    report_health_warnings(status, health, HEALTH_DIFFERENCES);
}

/* Prints the result for a cluster that has a leader. Output for scripts says "healthy" whenever
 * the cluster serves, because they rely on that word. */
static void output_led(const struct output *output,
                       const Raftkv__V1__VerifyLeaderResponse *response,
                       const Raftkv__V1__Health *health) {
    _cleanup_free_ char *leader = text_cell(response->leader);
    struct json_object *object;

    if (output->json) {
        object = json_object_new_object();
        json_add_boolean(object, "healthy", true);
        json_add_string(object, "leader", response->leader);
        json_add_number(object, "term", response->term);
        json_add_health(object, health);
        json_print(output, object);
        return;
    }
    fprintf(output->file, "%s: a majority follows %s\n",
            output->terminal ? health_state_name(health->state) : "healthy", leader);
    if (output->terminal)
        output_health(output, health);
}

/* Prints the JSON result for an unhealthy cluster. `error` is the name of the error, or NULL if no
 * node could be reached. `health` may be NULL. */
static void output_unhealthy(const struct output *output, const char *error, const char *message,
                             const Raftkv__V1__Health *health) {
    _cleanup_free_ char *shown = secrets_conceal(message);
    struct json_object *object;

    if (!output->json)
        return; /* the caller reports it on standard error */
    object = json_object_new_object();
    json_add_boolean(object, "healthy", false);
    json_object_object_add(object, "error", error ? json_object_new_string(error) : NULL);
    json_add_string(object, "message", shown);
    json_add_health(object, health);
    json_print(output, object);
}

/* Returns the verdict after the leader could not be confirmed, with the error `r`. The state is
 * "unknown" if the node is not a member, or if the request only timed out, as on a slow network.
 * Neither case shows that the cluster is down. */
static Raftkv__V1__Health *judge_unconfirmed(struct transport *transport, int r) {
    _cleanup_(response_free) Response *status = NULL;
    Raftkv__V1__Health *health = NULL;
    bool is_down;

    if (r > 0) {
        transport_set_deadline(transport, transport_now() + BRIEF_MS);
        health = ask(transport, &status);
    }
    if (health && health->state == UNKNOWN)
        return health;
    is_down = health ? health->state == UNAVAILABLE : r != ERROR_TIMEOUT;
    health_free(&health);
    health = xmalloc(sizeof *health);
    raftkv__v1__health__init(health);
    health->state = is_down ? UNAVAILABLE : UNKNOWN;
    health_add_problem(health, r < 0     ? "no node can be reached"
                               : is_down ? "no majority confirms a leader"
                                         : "no leader was confirmed in time");
    return health;
}

/* Reports that a request has failed with the error `r`, and returns an exit status. Some errors,
 * such as a wrong password, allow no verdict on the cluster's health. */
static int report_unanswered(struct invocation *invocation, int r, bool has_leader,
                             const struct failure *failure) {
    _cleanup_(health_free) Raftkv__V1__Health *health = NULL;

    if (!has_leader && invocation->output.json &&
        (r < 0 || r == ERROR_NO_LEADER || r == ERROR_TIMEOUT || r == ERROR_UNAVAILABLE))
        health = judge_unconfirmed(invocation->transport, r);
    output_unhealthy(&invocation->output, r < 0 ? NULL : error_name(failure->code),
                     failure->message, health);
    /* Over D-Bus, a missing leader shows as a timeout, because the node waits for a leader longer
     * than this command does. */
    if (!has_leader && r == ERROR_TIMEOUT)
        invocation->failure.advice =
            xstrdup("raftkvctl: hint: See \"raftkvctl status\". " SEE_RECOVERY "\n");
    return fail_call(invocation, r, NULL, failure);
}

static int report_unsafe(struct invocation *invocation, const Raftkv__V1__Health *health) {
    _cleanup_free_ char *message =
        health->state == HEALTHY
            ? xstrdup("The cluster is healthy, but tolerates no failure: it needs three voters "
                      "before one can be stopped.")
            : health_sentence(health);

    output_unhealthy(&invocation->output, error_name(ERROR_UNAVAILABLE), message, health);
    return fail_code(invocation, ERROR_UNAVAILABLE, "%s", message);
}

int run_health(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL, *status = NULL;
    _cleanup_(health_free) Raftkv__V1__Health *health = NULL;
    uint32_t timeout_ms = arguments->timeout_given ? arguments->timeout_ms : HEALTH_TIMEOUT_MS;
    uint64_t start = transport_now(), deadline;
    struct failure failure = {0};
    int r;

    if (!arguments->timeout_given)
        transport_set_deadline(invocation->transport, start + HEALTH_TIMEOUT_MS);
    progress_set_waiting(true);
    r = transport_call_checked(invocation->transport,
                               REQUEST_OF(VERIFY_LEADER, verify_leader, &body), &response,
                               &failure);
    /* On a slow line, the connection may have used up the default timeout. */
    deadline = (arguments->timeout_given ? start : transport_now()) + timeout_ms;
    if (r == 0 && arguments->strict)
        r = ask_strictly(invocation->transport, start + timeout_ms / 2, &health, &status, &failure);
    else if (r == 0)
        r = ask_briefly(invocation, start, deadline, &health, &status, &failure);
    progress_end();
    if (r != 0)
        return report_unanswered(invocation, r, response != NULL, &failure);
    check(health);
    if (!invocation->output.terminal && !invocation->output.json)
        report_health_warnings(status->status, health, HEALTH_EXPIRING_CLIENTS);
    if (health->state == UNAVAILABLE ||
        (arguments->strict && (health->state != HEALTHY || health->tolerated_failures == 0)))
        return report_unsafe(invocation, health);
    output_led(&invocation->output, response->verify_leader, health);
    fflush(invocation->output.file);
    report_health(invocation, status->status, health);
    return 0;
}
