/*
 * With EtcdAccessRules=, users attach keys to each other's leases, renew them and revoke them,
 * while their permissions change, and with crashes, pauses and partitions. In a third of the seeds
 * the members differ in that setting, and must still apply each command alike. The first leases
 * predate access control, and are shared whatever that setting is.
 */
#include <inttypes.h>

#include "admin.h"
#include "model_history.h"
#include "model_leases.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "requests.h"
#include "rights.h"
#include "scenario.h"

enum { VOTERS = 3, USERS = 3, KEYS = 6, VALUE_SIZE = 24, STEPS = 400, TTL_MS = 3600 * 1000 };
enum { LEASES_IN_USE = 3 }; /* requests name only the newest leases */
enum { OPEN_LEASES = 3 };

struct question {
    const struct machine *asked;
    unsigned user;
    uint64_t lease;
    uint64_t operation; /* of a put */
    uint64_t begun;     /* the last revision when the request was sent */
};

static char *const names[USERS + 1] = {"admin", "user1", "user2", "user3"};

static struct {
    unsigned sharing_members;
    /* From the log. User 0 is the administrator, whose ID in commands is 0. */
    uint64_t ids[USERS + 1];
    struct {
        uint64_t revision, keys;
        unsigned user;
    } roles[STEPS + USERS];
    struct {
        uint64_t id;
        unsigned owner;
    } leases[STEPS + OPEN_LEASES];
    size_t role_count, lease_count;

    struct question questions[STEPS];
    size_t question_count;
    bool is_set_up; /* the last step of the setup has succeeded */
} story;

/* ---- the rules ---- */

static unsigned user_named(const char *name) {
    unsigned user = USERS;

    while (user > 0 && strcmp(names[user], name) != 0)
        user--;
    return user;
}

static unsigned user_of(const Raftkv__V1__Command *command) {
    unsigned user = command->user > 0 ? USERS : 0;

    while (user > 0 && story.ids[user] != command->user)
        user--;
    return user;
}

static unsigned owner_of(uint64_t lease) {
    size_t i = 0;

    while (story.leases[i].id != lease)
        i++;
    return story.leases[i].owner;
}

static bool is_open(uint64_t lease) {
    for (size_t i = 0; i < OPEN_LEASES; i++)
        if (story.leases[i].id == lease)
            return true;
    return false;
}

static uint64_t writable_keys(unsigned user, uint64_t revision) {
    for (size_t i = story.role_count; i > 0; i--)
        if (story.roles[i - 1].user == user && story.roles[i - 1].revision <= revision)
            return story.roles[i - 1].keys;
    return 0;
}

static bool may_write_all(unsigned user, uint64_t lease, uint64_t revision) {
    for (unsigned key = 0; key < KEYS; key++)
        if (model_at(key, revision)->lease == lease && !(writable_keys(user, revision) >> key & 1))
            return false;
    return true;
}

static bool may_use_lease(uint64_t index, const Raftkv__V1__Command *command, uint64_t lease) {
    unsigned user = user_of(command);
    bool owns = user == owner_of(lease);

    if (user == 0 || (owns && command->body_case != RAFTKV__V1__COMMAND__BODY_END_LEASE))
        return true;
    return (owns || is_open(lease) || command->shares_leases) &&
           may_write_all(user, lease, index - 1);
}

static void note_role(uint64_t index, const Raftkv__V1__AccessRole *role) {
    const Raftkv__V1__KeyRange *range = role->permissions[0]->range;

    story.roles[story.role_count].revision = index;
    story.roles[story.role_count].user = user_named(role->name);
    story.roles[story.role_count++].keys = model_keys_in(range->prefix, range->from, range->to);
}

static uint64_t lease_of(const Raftkv__V1__Command *command) {
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_END_LEASE)
        return command->end_lease->lease;
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_TRANSACTION)
        return command->transaction->operations[0]->put->lease;
    return 0;
}

static void note_command(uint64_t index, const Raftkv__V1__Command *command) {
    must(command->user == 0 || command->shares_leases || story.sharing_members < VOTERS,
         "entry %" PRIu64 " ignores EtcdAccessRules=", index);
    must(!command->shares_leases || story.sharing_members > 0 || is_open(lease_of(command)),
         "entry %" PRIu64 " shares leases without EtcdAccessRules=", index);
    if (model_changes(index).granted_lease) {
        story.leases[story.lease_count].id = model_changes(index).granted_lease;
        story.leases[story.lease_count++].owner = user_of(command);
    } else if (!rights_changed_at(index)) {
        return;
    } else if (command->body_case == RAFTKV__V1__COMMAND__BODY_SET_USER) {
        story.ids[user_named(command->set_user->user->name)] = index;
    } else if (!command->set_role->administer) {
        note_role(index, command->set_role);
    }
}

void scenario_check(void) {
}

/* ---- responses ---- */

/* Checks a renewal's outcome. Renewals are not in the log, so the outcome only has to be right at
 * some revision during the request. */
static void check_renewal(const struct question *question, bool renewed) {
    uint64_t ended = model_lease(question->lease)->ended;
    bool owns = question->user == owner_of(question->lease);
    bool shares = is_open(question->lease) ||
                  (renewed ? story.sharing_members > 0 : story.sharing_members == VOTERS);

    for (uint64_t revision = question->begun; revision <= model_last(); revision++)
        if (renewed == ((ended == 0 || revision < ended) && (owns || shares) &&
                        may_write_all(question->user, question->lease, revision)))
            return;
    world_fail("%s was wrongly %s to renew lease %" PRIu64, names[question->user],
               renewed ? "allowed" : "forbidden", question->lease);
}

static void check_write(const struct question *question, const Raftkv__V1__Response *response) {
    bool applied = model_operation(question->operation) > 0;

    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_REVOKE_LEASE)
        must(model_changes(response->revoke_lease->revision).ended_lease == question->lease,
             "%s was wrongly allowed to revoke lease %" PRIu64, names[question->user],
             question->lease);
    else if (question->operation > 0 && !response->error)
        must(applied, "%s was wrongly allowed to attach a key to lease %" PRIu64,
             names[question->user], question->lease);
    else if (question->operation > 0 &&
             response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND)
        must(!applied, "%s was wrongly forbidden to attach a key to lease %" PRIu64,
             names[question->user], question->lease);
}

static void answered(void *data, const Raftkv__V1__Response *response) {
    const struct question *question = data;

    if (question->asked->ghost)
        return; /* no client receives what a crashed node sends while it is freed */
    remark("%s, lease %" PRIu64 ": %s", names[question->user], question->lease,
           response->error ? response->error->message : "done");
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES)
        check_renewal(question, response->renew_leases->n_ended == 0);
    else
        check_write(question, response);
}

/* ---- requests ---- */

static struct question *new_question(unsigned user) {
    struct question *question = &story.questions[story.question_count++];

    question->user = user;
    question->begun = model_last();
    if (story.lease_count >= LEASES_IN_USE)
        question->lease = story.leases[story.lease_count - chance_between(1, LEASES_IN_USE)].id;
    return question;
}

static void ask(struct machine *machine, struct question *question, Raftkv__V1__Request *request) {
    struct service_caller caller = {.door = "", .reply = answered, .data = question};

    question->asked = machine;
    strcpy(caller.asker.user, names[question->user]);
    service_handle_for(node_service(machine->node), request, &caller);
    machine_turn(machine);
}

static void ask_as_user(void) {
    struct machine *machine = admin_any_member();
    struct question *question = new_question((unsigned)chance_between(1, USERS));
    uint64_t kind = chance_below(12);
    Raftkv__V1__Request *request;

    if (!machine)
        return;
    if (question->lease == 0 || kind == 0) {
        request = requests_grant_lease(TTL_MS, 0);
    } else if (kind == 1) {
        request = requests_revoke_lease(question->lease);
    } else if (kind < 6) {
        request = requests_renew_lease(question->lease);
    } else {
        question->operation = story.question_count;
        request = requests_put(question->operation, (unsigned)chance_below(KEYS), VALUE_SIZE);
        requests_add_lease(request, question->lease);
    }
    ask(machine, question, request);
}

static void note_success(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    story.is_set_up = !response->error;
}

static void ask_as_administrator(Raftkv__V1__Request *request) {
    story.is_set_up = false;
    if (oracle_leader())
        scenario_ask(oracle_leader(), request, note_success);
}

/* Each user has a role of the same name, with a range that overlaps those of the others. */
static void set_role(unsigned user) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetRoleRequest set = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__Permission permission = RAFTKV__V1__PERMISSION__INIT, *permissions = &permission;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    Raftkv__V1__AccessRole role;
    char from[8], to[8];

    range.from = bytes_field(from, model_key((unsigned)chance_below(KEYS / 2), from, sizeof from));
    range.to = bytes_field(to, model_key(KEYS - (unsigned)chance_below(KEYS / 2), to, sizeof to));
    permission.range = &range;
    permission.write = true;
    raftkv__v1__access_role__init(&role);
    role.name = names[user];
    role.administer = user == 0;
    role.permissions = &permissions;
    role.n_permissions = 1;
    set.role = &role;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_ROLE;
    request.set_role = &set;
    ask_as_administrator(&request);
}

/* Changes the user's role and then renews a lease. The renewal arrives while the leader is still
 * checking the leases against the new role. */
static void set_role_and_renew(unsigned user) {
    struct question *question;

    set_role(user);
    for (unsigned i = 0; i < 200 && !story.is_set_up; i++)
        scenario_pass(MS);
    question = new_question(user);
    for (size_t i = 0; i < story.lease_count; i++)
        if (story.leases[i].owner == user && model_lease(story.leases[i].id)->ended == 0 &&
            !may_write_all(user, story.leases[i].id, question->begun))
            question->lease = story.leases[i].id;
    if (question->lease > 0 && oracle_leader())
        ask(oracle_leader(), question, requests_renew_lease(question->lease));
}

static void create_user(unsigned number) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;
    char *role = names[number];

    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    user.name = names[number];
    user.account = 1 + number;
    user.roles = &role;
    user.n_roles = 1;
    set.user = &user;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_USER;
    request.set_user = &set;
    ask_as_administrator(&request);
}

/* ---- one seed ---- */

static bool is_set_up(void) {
    return story.is_set_up;
}

static void form_cluster(void) {
    bool differ = chance_one_in(3);

    machine_count = VOTERS;
    for (unsigned i = 1; i <= VOTERS; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].snapshot_entries = chance_between(5, 50);
        machines[i].trailing_entries = chance_between(1, 10);
        machines[i].etcd_access_rules = !differ || chance_one_in(2);
        if (chance_one_in(2))
            machines[i].lanes[LANE_STATE].latency_high = 50 * MS;
        story.sharing_members += machines[i].etcd_access_rules;
    }
    scenario_start_those_due();
    admin_start(VOTERS, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
}

void scenario_run(void) {
    model_set_lease_rules(
        &(struct model_lease_rules){.may_use = may_use_lease, .applied = note_command});
    form_cluster();
    for (unsigned i = 0; i < OPEN_LEASES; i++)
        scenario_complete(requests_grant_lease(TTL_MS, 0));
    for (unsigned user = 0; user <= USERS; user++) {
        create_user(user);
        scenario_wait_for(is_set_up, 10, "a user cannot be created");
        set_role(user);
        scenario_wait_for(is_set_up, 10, "a role cannot be created");
    }
    for (unsigned step = 0; step < STEPS; step++) {
        scenario_start_those_due();
        if (chance_one_in(50))
            scenario_inject_fault();
        if (chance_one_in(12))
            set_role_and_renew((unsigned)chance_between(1, USERS));
        else
            ask_as_user();
        scenario_pass(chance_latency(MS / 10, 300 * MS));
    }
    scenario_heal();
    scenario_wait_for(oracle_agree, 120, "the members do not agree");
    for (unsigned i = 1; i <= VOTERS; i++)
        if (machines[i].node)
            model_history_check_versions(&machines[i]);
}
