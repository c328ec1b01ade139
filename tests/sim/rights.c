#include "rights.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "clients.h"
#include "model.h"
#include "requests.h"

#define EDIT(name) RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_##name

/* The administrator's steps, in order. Each is repeated until it succeeds. The last two then
 * alternate. */
enum step { STEP_ADMINISTRATOR, STEP_USER, STEP_CLOSE, STEP_GIVE, STEP_TAKE };

static struct {
    bool active, stopping;
    /* According to the log: a role exists (closed), and the user's role has its permission
     * (given). */
    bool closed, given;
    bool inspects; /* according to the log, the user's role has the permission inspect */
    bool has_role; /* according to the log, the user's role exists */
    bool disabled; /* according to the log, roles are not enforced */
    enum step step;
    struct happening happening;
    struct {
        uint64_t revision;
        bool may_read, may_write;
    } *changes;
    size_t count, capacity;
} all;

/* ---- what the log says ---- */

static bool allowed_at(uint64_t revision, bool writes) {
    size_t i = all.count;

    while (i > 0 && all.changes[i - 1].revision > revision)
        i--;
    return i == 0 || (writes ? all.changes[i - 1].may_write : all.changes[i - 1].may_read);
}

/* Applies a change of users or roles, and returns whether the user may write afterwards. A step
 * whose request has timed out may take effect again after later steps. */
static bool take_change(const Raftkv__V1__Command *command) {
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_SET_ROLE) {
        all.closed = true;
        if (strcmp(command->set_role->name, "user") == 0) {
            all.has_role = true;
            all.given = command->set_role->n_permissions > 0;
            all.inspects = command->set_role->inspect;
        }
    } else if (command->body_case == RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS) {
        if (command->edit_access->permission)
            all.given = command->edit_access->edit == EDIT(GRANT_PERMISSION);
        else
            all.disabled = command->edit_access->edit == EDIT(DISABLE);
    }
    return !all.closed || all.disabled || all.given;
}

bool rights_apply(uint64_t index, const Raftkv__V1__Command *command) {
    uint64_t last = all.count > 0 ? all.changes[all.count - 1].revision : 0;

    if (command->access != 0 && command->access != last)
        return false;
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_REMOVE_USER)
        return false; /* only in removals.c, where no client has a user */
    if (command->body_case != RAFTKV__V1__COMMAND__BODY_SET_ROLE &&
        command->body_case != RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS &&
        command->body_case != RAFTKV__V1__COMMAND__BODY_SET_USER)
        return true;
    if (all.count == all.capacity) {
        all.capacity = all.capacity ? 2 * all.capacity : 64;
        all.changes = xrealloc(all.changes, all.capacity * sizeof *all.changes);
    }
    all.changes[all.count].may_write = take_change(command);
    all.changes[all.count].may_read = all.changes[all.count].may_write || all.inspects;
    all.changes[all.count++].revision = index;
    return false;
}

bool rights_changed_at(uint64_t index) {
    for (size_t i = 0; i < all.count; i++)
        if (all.changes[i].revision == index)
            return true;
    return false;
}

uint64_t rights_last_change(uint64_t index) {
    size_t i = all.count;

    while (i > 0 && all.changes[i - 1].revision > index)
        i--;
    return i > 0 ? all.changes[i - 1].revision : 0;
}

/* ---- answers ---- */

uint64_t rights_minimum_revision(const struct machine *machine) {
    struct member_view view = {0};

    if (machine->node)
        member_get_view(node_member(machine->node), &view);
    return view.access_revision;
}

void rights_check_answer(const struct asker *asker, bool writes, uint64_t revision,
                         uint64_t minimum) {
    must(asker->machine || revision >= minimum,
         "the user was answered from revision %" PRIu64
         " by a node that knew of new roles at %" PRIu64,
         revision, minimum);
    must(asker->machine || allowed_at(revision, writes),
         "the user was answered from revision %" PRIu64 ", without the permission for it",
         revision);
}

void rights_check_refusal(const struct asker *asker, bool writes, const Raftkv__V1__Error *error,
                          uint64_t revision) {
    if (error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED &&
        error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAUTHENTICATED)
        return;
    while (revision < model_last() && allowed_at(revision, writes))
        revision++;
    must(!asker->machine && !allowed_at(revision, writes),
         "a request was refused that is allowed: %s", error->message);
}

/* ---- the administrator ---- */

struct asker rights_asker(unsigned client) {
    struct asker asker = {.machine = !all.active || client % 2 == 0};

    if (!asker.machine)
        strcpy(asker.user, "user");
    return asker;
}

static Raftkv__V1__Request *set_user(char *name, uint32_t account, char *role) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;

    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    user.name = name;
    user.account = account;
    user.roles = &role;
    user.n_roles = 1;
    set.user = &user;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_USER;
    request.set_user = &set;
    return requests_copy(&request);
}

/* Builds a request that sets a role. With `allowed`, the role may read and write all keys.
 * Otherwise it sometimes has the permission inspect, and so may only read. */
static Raftkv__V1__Request *set_role(char *name, bool administer, bool allowed) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetRoleRequest set = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__Permission permission = RAFTKV__V1__PERMISSION__INIT, *permissions = &permission;
    Raftkv__V1__AccessRole role;

    raftkv__v1__access_role__init(&role);
    role.name = name;
    role.administer = administer;
    role.inspect = !administer && !allowed && chance_one_in(3);
    permission.read = permission.write = true;
    role.permissions = &permissions;
    role.n_permissions = allowed;
    set.role = &role;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_ROLE;
    request.set_role = &set;
    return requests_copy(&request);
}

/* Builds a request that gives or denies the user access, either by editing the role's permission or
 * by switching access control off or on. */
static Raftkv__V1__Request *edit_access(bool allowed) {
    Raftkv__V1__Permission permission = RAFTKV__V1__PERMISSION__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__EditAccessRequest edit;

    raftkv__v1__edit_access_request__init(&edit);
    if (allowed ? chance_one_in(3) : all.disabled) {
        edit.edit = allowed ? EDIT(DISABLE) : EDIT(ENABLE);
    } else {
        permission.read = permission.write = true;
        edit.edit = allowed ? EDIT(GRANT_PERMISSION) : EDIT(REVOKE_PERMISSION);
        edit.role = "user";
        edit.permission = &permission;
    }
    request.body_case = RAFTKV__V1__REQUEST__BODY_EDIT_ACCESS;
    request.edit_access = &edit;
    return requests_copy(&request);
}

static Raftkv__V1__Request *make_request(void) {
    switch (all.step) {
    case STEP_ADMINISTRATOR:
        return set_user("admin", 1, "admin");
    case STEP_USER:
        return set_user("user", 2, "user");
    case STEP_CLOSE:
        return set_role("admin", true, false);
    default:
        if (all.has_role && (all.disabled || chance_one_in(2)))
            return edit_access(all.step == STEP_GIVE);
        return set_role("user", false, all.step == STEP_GIVE);
    }
}

static void next(struct happening *happening);

/* `response` is NULL if the node has crashed. */
static void told(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    if (response && !response->error)
        all.step = all.step == STEP_TAKE ? STEP_GIVE : all.step + 1;
    if (!all.stopping)
        world_after(chance_latency(MS, 2 * SECOND), &all.happening, next);
}

static void next(struct happening *happening) {
    struct machine *machine = clients_choose_machine();

    if (all.stopping)
        return;
    if (machine)
        clients_ask(machine, make_request(), chance_latency(50 * MS, 5 * SECOND), told, NULL);
    else
        world_after(SECOND, happening, next);
}

void rights_start(uint64_t seed) {
    all.active = seed % 4 == 0;
    if (all.active)
        world_after(SECOND, &all.happening, next);
}

void rights_stop(void) {
    all.stopping = true;
}
