/*
 * The cluster's health is computed from the members' status replies alone. Each reply says whether
 * the member is ready, and at which index its log ended 5 s ago. The check takes the highest such
 * index of the leader and its followers, and reports each member that has not applied it as behind.
 * If the leader itself is behind, writes do not complete.
 */
#include "proto/health.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/settings_text.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/wall_clock.h"
#include "proto/reason.h"
#include "cluster/turn_key.h"
#include "proto/slowness.h"

const char *health_state_name(Raftkv__V1__HealthState state) {
    switch (state) {
    case RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_HEALTHY:
        return "healthy";
    case RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_DEGRADED:
        return "degraded";
    case RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE:
        return "unavailable";
    default:
        return "unknown";
    }
}

void health_add_problem(Raftkv__V1__Health *health, const char *format, ...) {
    va_list arguments;
    char *text;

    va_start(arguments, format);
    check(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    health->problems =
        xrealloc(health->problems, (health->n_problems + 1) * sizeof *health->problems);
    health->problems[health->n_problems++] = text;
}

/* Appends a warning. Takes ownership of `text`. */
static void add_warning(Raftkv__V1__Health *health, char *text) {
    health->warnings =
        xrealloc(health->warnings, (health->n_warnings + 1) * sizeof *health->warnings);
    health->warnings[health->n_warnings++] = text;
}

bool health_has_alarm(const Raftkv__V1__MemberStatus *member, enum alarm alarm) {
    for (size_t i = 0; i < member->n_alarms; i++)
        if (strcmp(member->alarms[i]->name, alarm_name(alarm)) == 0)
            return true;
    return false;
}

bool health_has_unreadable_keys(const Raftkv__V1__MemberStatus *member) {
    /* A node of 0.13.0 sends only the text. */
    return member->keys_unreadable || strcmp(member->not_ready, HEALTH_KEYS_UNREADABLE) == 0;
}

static bool is_voter(const Raftkv__V1__MemberStatus *member) {
    return member->role == RAFTKV__V1__ROLE__ROLE_VOTER;
}

bool health_lacks_space(const Raftkv__V1__StatusResponse *status) {
    size_t voters = 0, full = 0, with_space = 0;

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (!is_voter(member))
            continue;
        voters++;
        if (health_has_alarm(member, ALARM_NO_SPACE))
            full++;
        else if (member->answers)
            with_space++;
    }
    return full > 0 && with_space <= voters / 2;
}

/* A summary of the members' responses. The counts are of voters. */
struct survey {
    const Raftkv__V1__MemberStatus *leader; /* NULL if no leader has answered */
    uint64_t due_index;
    size_t voters, answering, following;
};

static bool follows(const struct survey *survey, const Raftkv__V1__MemberStatus *member) {
    return survey->leader && member->answers && strcmp(member->leader, survey->leader->name) == 0;
}

/* Whether the cluster can rely on the member. The alarms that are not tested here only warn of
 * trouble to come. */
static bool is_sound(const struct survey *survey, const Raftkv__V1__MemberStatus *member) {
    return follows(survey, member) && !member->not_ready[0] &&
           member->applied_index >= survey->due_index &&
           !health_has_alarm(member, ALARM_DATA_DIFFERS) &&
           !health_has_alarm(member, ALARM_FILE_DAMAGED) &&
           !health_has_alarm(member, ALARM_REPAIR_BLOCKED) &&
           !health_has_alarm(member, ALARM_REPAIRING) &&
           !health_has_alarm(member, ALARM_DISK_SLOW) && !health_has_alarm(member, ALARM_NO_SPACE);
}

/* Returns the leader with the highest term, or NULL. A deposed leader may still claim to lead. */
static const Raftkv__V1__MemberStatus *find_leader(const Raftkv__V1__StatusResponse *status) {
    const Raftkv__V1__MemberStatus *leader = NULL;

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (member->answers && member->state == RAFTKV__V1__STATE__STATE_LEADER &&
            (!leader || member->term > leader->term))
            leader = member;
    }
    return leader;
}

static struct survey survey_members(const Raftkv__V1__StatusResponse *status, uint64_t min_index) {
    struct survey survey = {.leader = find_leader(status), .due_index = min_index};

    /* Only members that follow the leader count. The log of any other may end in entries that will
     * be discarded. */
    for (size_t i = 0; i < status->n_members; i++)
        if (follows(&survey, status->members[i]) &&
            status->members[i]->due_index > survey.due_index)
            survey.due_index = status->members[i]->due_index;
    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (!is_voter(member))
            continue;
        survey.voters++;
        survey.answering += member->answers != 0;
        survey.following += follows(&survey, member);
    }
    return survey;
}

/* The cause and progress of a repair that has not finished, or NULL. */
static const char *repair_of(const Raftkv__V1__MemberStatus *member) {
    for (size_t i = 0; i < member->n_alarms; i++)
        if (strcmp(member->alarms[i]->name, alarm_name(ALARM_REPAIRING)) == 0 ||
            strcmp(member->alarms[i]->name, alarm_name(ALARM_REPAIR_BLOCKED)) == 0)
            return member->alarms[i]->message;
    return NULL;
}

Raftkv__V1__Health *health_withhold(const Raftkv__V1__MemberStatus *self, const char *standing) {
    Raftkv__V1__Health *health = xmalloc(sizeof *health);

    raftkv__v1__health__init(health);
    if (repair_of(self))
        health_add_problem(health, "%s is %s, so ask another member about the cluster (%s)",
                           self->name, standing, repair_of(self));
    else
        health_add_problem(health, "%s is %s, so ask a member about the cluster", self->name,
                           standing);
    return health;
}

/* Whether `from` has a link to `to`. */
static bool has_link(const Raftkv__V1__MemberStatus *from, const Raftkv__V1__MemberStatus *to) {
    for (size_t i = 0; i < from->n_unlinked; i++)
        if (from->unlinked[i] == to->id)
            return false;
    return true;
}

static bool is_late(const Raftkv__V1__MemberStatus *member) {
    /* A node of 0.13.0 sends only the text. */
    return !member->answers &&
           (member->is_late || strcmp(member->error, HEALTH_ANSWER_IS_LATE) == 0);
}

/* Whether `leader` may be leading: at least one member is known to follow it, and the voters that
 * do not answer could complete its majority. */
static bool may_lead(const Raftkv__V1__StatusResponse *status, const struct survey *survey,
                     const Raftkv__V1__MemberStatus *leader) {
    bool has_own_links = leader->answers && strcmp(leader->name, status->self->name) != 0;
    bool is_followed = false;
    size_t votes = 0;

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (!member->answers) {
            votes +=
                is_voter(member) && (has_own_links ? has_link(leader, member) : is_late(member));
        } else if (strcmp(member->leader, leader->name) == 0) {
            is_followed = true;
            votes += is_voter(member);
        }
    }
    return is_followed && votes > survey->voters / 2;
}

/* Whether too many answers are missing to tell if a leader has a majority. On a slow network,
 * answers may be missing although the cluster works. */
static bool is_undecided(const Raftkv__V1__StatusResponse *status, const struct survey *survey) {
    if (survey->leader)
        return survey->following <= survey->voters / 2 && may_lead(status, survey, survey->leader);
    for (size_t i = 0; i < status->n_members; i++)
        if (is_late(status->members[i]) && may_lead(status, survey, status->members[i]))
            return true;
    return false;
}

bool health_awaits_leader(const Raftkv__V1__StatusResponse *status) {
    const struct survey survey = survey_members(status, 0);

    return survey.answering > survey.voters / 2 && survey.following <= survey.voters / 2;
}

/* Adds the reason why writes fail, if they do. */
static void add_outage(Raftkv__V1__Health *health, const Raftkv__V1__StatusResponse *status,
                       const struct survey *survey) {
    size_t majority = survey->voters / 2 + 1;

    if (survey->voters == 0 && status->self->cluster_id == 0)
        health_add_problem(health, "%s is not a member of a cluster", status->self->name);
    else if (survey->voters > 0 && survey->answering < majority)
        health_add_problem(health,
                           "%zu of %zu voters answer, so there is no majority: writes fail, and "
                           "only stale reads succeed",
                           survey->answering, survey->voters);
    else if (!survey->leader)
        health_add_problem(health, "there is no leader");
    else if (survey->following < majority)
        health_add_problem(health, "only %zu of %zu voters follow the leader", survey->following,
                           survey->voters);
    else if (survey->leader->applied_index < survey->due_index)
        health_add_problem(health, "writes do not complete");
    else if (health_lacks_space(status))
        health_add_problem(health, "writes are refused, because too few voters have disk space");
    else if (health_has_alarm(survey->leader, ALARM_QUOTA_REACHED))
        health_add_problem(health, "writes are refused, because the data has reached its quota");
}

/* A finished repair and data near its quota are only warnings, because they must not hold up a
 * rolling restart. Any other alarm is a problem. */
static void add_alarm(Raftkv__V1__Health *health, const char *name,
                      const Raftkv__V1__Alarm *alarm) {
    if (strcmp(alarm->name, alarm_name(ALARM_REPAIRED)) == 0)
        add_warning(health, xasprintf("%s was repaired (%s)", name, alarm->message));
    else if (strcmp(alarm->name, alarm_name(ALARM_QUOTA_NEAR)) == 0)
        add_warning(health,
                    xasprintf("%s has the alarm %s (%s)", name, alarm->name, alarm->message));
    else
        health_add_problem(health, "%s has the alarm %s (%s)", name, alarm->name, alarm->message);
}

static void add_member_problems(Raftkv__V1__Health *health, const struct survey *survey,
                                const Raftkv__V1__MemberStatus *member) {
    if (!member->answers) {
        health_add_problem(health, "%s does not answer (%s)", member->name, member->error);
        return;
    }
    for (size_t i = 0; i < member->n_alarms; i++)
        add_alarm(health, member->name, member->alarms[i]);
    if (member->n_alarms == 0 && member->alarm[0])
        health_add_problem(health, "%s has the alarm %s", member->name, member->alarm);
    if (!survey->leader || health_has_alarm(member, ALARM_REPAIRING))
        return;
    if (member->applied_index < survey->due_index)
        health_add_problem(health, "%s is behind (at revision %" PRIu64 " of %" PRIu64 ")",
                           member->name, member->applied_index, survey->due_index);
    if (!follows(survey, member))
        health_add_problem(health, "%s has no contact with the leader", member->name);
    else if (member->not_ready[0] && !health_has_alarm(member, ALARM_DATA_DIFFERS) &&
             !health_has_unreadable_keys(member))
        health_add_problem(health, "%s is not ready (%s)", member->name, member->not_ready);
}

/* Reports the voters that `from` cannot reach. Members without contact to the leader are skipped,
 * because they have been reported already. */
static void add_link_problems(Raftkv__V1__Health *health, const Raftkv__V1__StatusResponse *status,
                              const struct survey *survey, const Raftkv__V1__MemberStatus *from) {
    if (!is_voter(from) || !follows(survey, from))
        return;
    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *to = status->members[i];

        if (is_voter(to) && follows(survey, to) && !has_link(from, to))
            health_add_problem(health, "%s cannot reach %s", from->name, to->name);
    }
}

/* Returns the member's value of the shared setting `key`, or the summary of its CRLs if `key` is
 * NULL. Returns NULL if the member reports no value, for example because it has not answered. */
static const char *reported_value(const Raftkv__V1__MemberStatus *member, const char *key,
                                  struct shared_setting *buffer) {
    if (!key)
        return member->local_revocations[0] ? member->local_revocations : NULL;
    if (strlen(member->settings) >= SETTINGS_TEXT_SIZE ||
        !settings_text_find(member->settings, key, buffer))
        return NULL;
    return shared_setting_describe(buffer);
}

/* Lists the members with their reported_value() (malloc'd), or returns NULL if all agree. */
static char *list_if_different(const Raftkv__V1__StatusResponse *status, const char *key) {
    _cleanup_free_ char *list = NULL, *first = NULL;
    bool differs = false;

    for (size_t i = 0; i < status->n_members; i++) {
        struct shared_setting buffer;
        const char *value = reported_value(status->members[i], key, &buffer);
        char *before = list;

        if (!value)
            continue;
        first = first ?: xstrdup(value);
        differs |= strcmp(value, first) != 0;
        list = xasprintf("%s%s%s: %s", before ?: "", before ? ", " : "", status->members[i]->name,
                         value);
        free(before);
    }
    return differs ? TAKE(list) : NULL;
}

/* Returns the settings of the first member that reports any, or "". The keys in that text are the
 * ones that are compared among the members. */
static const char *first_settings(const Raftkv__V1__StatusResponse *status) {
    for (size_t i = 0; i < status->n_members; i++) {
        const char *settings = status->members[i]->settings;

        if (settings[0] && strlen(settings) < SETTINGS_TEXT_SIZE)
            return settings;
    }
    return "";
}

/* Reports CRLs and shared settings in which the members differ. A differing setting is only a
 * warning. If it were a problem, it would hold up the rolling restart that changes the setting, or
 * the upgrade that first reveals the difference. */
static void add_differences(Raftkv__V1__Health *health, const Raftkv__V1__StatusResponse *status) {
    _cleanup_free_ char *crls = list_if_different(status, NULL);
    struct shared_setting setting;

    if (crls)
        health_add_problem(health,
                           HEALTH_SETTINGS_DIFFER
                           "CRLs (%s); a revoked certificate may still work on some of them",
                           crls);
    for (const char *rest = first_settings(status); settings_text_next(&rest, &setting);) {
        _cleanup_free_ char *values = list_if_different(status, setting.key);

        if (values)
            add_warning(health, xasprintf(HEALTH_SETTINGS_DIFFER "values of %s= (%s)", setting.key,
                                          values));
    }
}

size_t health_count_differences(const Raftkv__V1__StatusResponse *status) {
    Raftkv__V1__Health *health = health_select(status, HEALTH_DIFFERENCES);
    const size_t count = health->n_problems + health->n_warnings;

    raftkv__v1__health__free_unpacked(health, NULL);
    return count;
}

static int64_t seconds_of(const Raftkv__V1__MemberStatus *member) {
    return (int64_t)(member->clock / 1000);
}

/* The margin includes the time that an answer may take. */
bool health_clock_agrees(const Raftkv__V1__MemberStatus *member, int64_t time) {
    enum { MARGIN_S = 60 };

    return imaxabs(seconds_of(member) - time) <= MARGIN_S;
}

static bool clocks_agree(const Raftkv__V1__MemberStatus *a, const Raftkv__V1__MemberStatus *b) {
    return health_clock_agrees(a, seconds_of(b));
}

/* Returns the member with whose clock the most members agree, or NULL if no clock can be right. */
static const Raftkv__V1__MemberStatus *find_usual_clock(const Raftkv__V1__StatusResponse *status) {
    const Raftkv__V1__MemberStatus *usual = NULL;
    size_t most = 0;

    for (size_t i = 0; i < status->n_members; i++) {
        size_t agreeing = 0;

        for (size_t j = 0; j < status->n_members; j++)
            agreeing += clocks_agree(status->members[i], status->members[j]);
        if (agreeing > most && seconds_of(status->members[i]) >= WALL_CLOCK_EARLIEST) {
            usual = status->members[i];
            most = agreeing;
        }
    }
    return usual;
}

static void add_clock_problems(Raftkv__V1__Health *health,
                               const Raftkv__V1__StatusResponse *status) {
    const Raftkv__V1__MemberStatus *usual = find_usual_clock(status);

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        if (member->clock == 0 || (usual && clocks_agree(member, usual)))
            continue;
        if (usual)
            health_add_problem(health, "the clock of %s shows %s, but that of %s shows %s",
                               member->name, moment_format_utc(seconds_of(member)).text,
                               usual->name, moment_format_utc(seconds_of(usual)).text);
        else
            health_add_problem(health, "the clock of %s shows %s, which is wrong", member->name,
                               moment_format_utc(seconds_of(member)).text);
    }
}

/* Returns how many votes `candidate` could get from sound voters, including its own vote. */
static size_t count_votes(const Raftkv__V1__StatusResponse *status, const struct survey *survey,
                          const Raftkv__V1__MemberStatus *candidate) {
    size_t votes = 0;

    if (!is_voter(candidate) || !is_sound(survey, candidate))
        return 0;
    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *voter = status->members[i];

        votes += is_voter(voter) && is_sound(survey, voter) && has_link(candidate, voter) &&
                 has_link(voter, candidate);
    }
    return votes;
}

/* Whether the cluster survives the loss of any `failures` voters. A voter counts as a candidate if
 * it could get a majority with `failures` votes to spare. With more than `failures` candidates, at
 * least one of them survives and can lead. */
static bool tolerates(const Raftkv__V1__StatusResponse *status, const struct survey *survey,
                      size_t failures) {
    size_t majority = survey->voters / 2 + 1, candidates = 0;

    for (size_t i = 0; i < status->n_members; i++)
        candidates += count_votes(status, survey, status->members[i]) >= majority + failures;
    return candidates > failures;
}

struct health_of_voters health_judge_voters(const Raftkv__V1__StatusResponse *status) {
    const struct survey survey = survey_members(status, 0);
    const Raftkv__V1__MemberStatus *self = status->self;
    struct health_of_voters voters = {(unsigned)survey.voters, is_sound(&survey, self), true, true};

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *other = status->members[i];

        if (!is_voter(other) || other->id == self->id)
            continue;
        if (!is_sound(&survey, other)) {
            voters.others_are_well = false;
            continue;
        }
        voters.self_is_linked &= has_link(self, other) && has_link(other, self);
        for (size_t j = 0; j < status->n_members; j++)
            if (is_voter(status->members[j]) && status->members[j]->id != self->id)
                voters.others_are_well &= has_link(other, status->members[j]);
    }
    return voters;
}

/* It is no problem, because the holder may be waiting for a healthy cluster to give the turn back.
 */
static void add_stuck_turn(Raftkv__V1__Health *health, const Raftkv__V1__StatusResponse *status) {
    for (size_t i = 0; i < status->n_members; i++) {
        if (!status->members[i]->stuck_turn[0])
            continue;
        add_warning(health,
                    xasprintf(HEALTH_TURN_IS_STUCK
                              "%s has had it for over an hour; unless "
                              "that machine is still restarting, run \"raftkvctl delete " TURN_KEY
                              "\"",
                              status->members[i]->stuck_turn));
        return;
    }
}

/* These are no problems, because the cluster must stay able to restart its members. */
static void add_expiring_clients(Raftkv__V1__Health *health,
                                 const Raftkv__V1__MemberStatus *member) {
    for (size_t i = 0; i < member->n_expiring_clients; i++) {
        const Raftkv__V1__ExpiringClient *client = member->expiring_clients[i];

        add_warning(health,
                    xasprintf("user %s at %s is connected to %s with a certificate that %s at %s; "
                              "restart that program with a renewed certificate",
                              client->user, client->address, member->name,
                              client->expires <= seconds_of(member) ? "expired" : "expires",
                              moment_format_utc(client->expires).text));
    }
}

Raftkv__V1__Health *health_select(const Raftkv__V1__StatusResponse *status, unsigned topics) {
    Raftkv__V1__Health *health = xmalloc(sizeof *health);

    raftkv__v1__health__init(health);
    if (topics & HEALTH_DIFFERENCES)
        add_differences(health, status);
    if (topics & HEALTH_STUCK_TURN)
        add_stuck_turn(health, status);
    for (size_t i = 0; topics & HEALTH_EXPIRING_CLIENTS && i < status->n_members; i++)
        add_expiring_clients(health, status->members[i]);
    return health;
}

Raftkv__V1__Health *health_judge(const Raftkv__V1__StatusResponse *status, uint64_t min_index) {
    const struct survey survey = survey_members(status, min_index);
    Raftkv__V1__Health *health = xmalloc(sizeof *health);
    bool undecided = is_undecided(status, &survey), unavailable;

    raftkv__v1__health__init(health);
    if (undecided)
        health_add_problem(health, "too few answers have reached %s to tell whether writes succeed",
                           status->self->name);
    else
        add_outage(health, status, &survey);
    unavailable = health->n_problems > 0;
    add_clock_problems(health, status);
    for (size_t i = 0; i < status->n_members; i++) {
        add_member_problems(health, &survey, status->members[i]);
        add_link_problems(health, status, &survey, status->members[i]);
        add_expiring_clients(health, status->members[i]);
    }
    add_differences(health, status);
    add_stuck_turn(health, status);
    if (!unavailable && survey.leader)
        health->slowness = slowness_explain(status, survey.leader) ?: health->slowness;
    if (undecided)
        health->state = RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN;
    else if (unavailable)
        health->state = RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE;
    else if (health->n_problems > 0)
        health->state = RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_DEGRADED;
    else
        health->state = RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_HEALTHY;
    while (!unavailable && tolerates(status, &survey, health->tolerated_failures + 1))
        health->tolerated_failures++;
    return health;
}
