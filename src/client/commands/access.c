/* user, role and auth: manage and show users, roles and permissions. */
#include <string.h>

#include "base/memory.h"
#include "client/commands/commands.h"
#include "client/output/text.h"

/* The NAME that follows the action. */
static char *name_of(const struct invocation *invocation) {
    return invocation->arguments->positional[1];
}

/* Works for any kind of change, because they all have the same type of response. */
static int change(struct invocation *invocation, Request *request) {
    _cleanup_(response_free) Response *response = NULL;
    int status = invocation_call(invocation, request, &response);

    if (status == 0)
        output_access_changed(&invocation->output, response->set_role->revision);
    if (status == 0 && request->body_case == RAFTKV__V1__REQUEST__BODY_SET_ROLE &&
        response->set_role->disabled)
        warning("roles are not enforced until you run \"raftkvctl auth enable\".");
    return status;
}

static int look(struct invocation *invocation, Response **ret) {
    Raftkv__V1__AccessRequest body = RAFTKV__V1__ACCESS_REQUEST__INIT;

    return invocation_call(invocation, REQUEST_OF(ACCESS, access, &body), ret);
}

/* ---- roles ---- */

/* Parses a word such as "read:PREFIX". */
static bool read_permission(const char *word, Raftkv__V1__Permission *permission) {
    static const struct {
        const char *name;
        bool read, write;
    } kinds[] = {{"read:", true, false}, {"write:", false, true}, {"read-write:", true, true}};

    raftkv__v1__permission__init(permission);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        size_t length = strlen(kinds[i].name);

        if (strncmp(word, kinds[i].name, length) != 0)
            continue;
        permission->read = kinds[i].read;
        permission->write = kinds[i].write;
        permission->range = xmalloc(sizeof *permission->range);
        raftkv__v1__key_range__init(permission->range);
        permission->range->prefix = bytes_field_of(word + length);
        return true;
    }
    return false;
}

static void warn_of_wildcard(const char *permission) {
    _cleanup_free_ char *shown = text_escape((const uint8_t *)permission, strlen(permission));
    const char *star = strchr(shown, '*');

    if (star)
        warning("\"*\" in \"%s\" is not a wildcard. A permission covers all "
                "keys that start with its prefix; did you mean \"%.*s\"?",
                shown, (int)(star - shown), shown);
}

static int set_role(struct invocation *invocation) {
    char **words = invocation->arguments->positional + 1;
    int count = invocation->arguments->positional_count - 1;
    _cleanup_free_ Raftkv__V1__Permission *permissions =
        xcalloc((size_t)count, sizeof *permissions);
    _cleanup_free_ Raftkv__V1__Permission **list = xcalloc((size_t)count, sizeof *list);
    Raftkv__V1__SetRoleRequest body = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__AccessRole role;
    int status = 0;

    raftkv__v1__access_role__init(&role);
    role.name = name_of(invocation);
    role.permissions = list;
    body.role = &role;
    for (int i = 1; i < count && status == 0; i++) {
        if (strcmp(words[i], "administer") == 0) {
            role.administer = true;
        } else if (read_permission(words[i], &permissions[role.n_permissions])) {
            list[role.n_permissions] = &permissions[role.n_permissions];
            role.n_permissions++;
            warn_of_wildcard(words[i]);
        } else {
            status = fail_usage(invocation,
                                "invalid permission \"%s\"; expected read:PREFIX, write:PREFIX, "
                                "read-write:PREFIX or administer.",
                                words[i]);
        }
    }
    if (status == 0)
        status = change(invocation, REQUEST_OF(SET_ROLE, set_role, &body));
    for (size_t i = 0; i < role.n_permissions; i++)
        free(permissions[i].range);
    return status;
}

static int remove_role(struct invocation *invocation) {
    Raftkv__V1__RemoveRoleRequest body;

    raftkv__v1__remove_role_request__init(&body);
    body.name = name_of(invocation);
    return change(invocation, REQUEST_OF(REMOVE_ROLE, remove_role, &body));
}

static int list_roles(struct invocation *invocation) {
    _cleanup_(response_free) Response *response = NULL;
    int status = look(invocation, &response);

    if (status == 0)
        output_roles(&invocation->output, response->access);
    return status;
}

/* ---- users ---- */

static bool has_role(const Raftkv__V1__AccessResponse *access, const char *name) {
    for (size_t i = 0; i < access->n_roles; i++)
        if (strcmp(access->roles[i]->name, name) == 0)
            return true;
    return false;
}

/* Only a warning, because the first administrator has to be created before the role. The user is
 * already changed, so a failure to list the roles is not reported. */
static void warn_of_unknown_roles(struct invocation *invocation, const Raftkv__V1__User *user) {
    Raftkv__V1__AccessRequest body = RAFTKV__V1__ACCESS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};

    if (transport_call_checked(invocation->transport, REQUEST_OF(ACCESS, access, &body), &response,
                               &failure) != 0)
        return;
    for (size_t i = 0; i < user->n_roles; i++)
        if (!has_role(response->access, user->roles[i]))
            warning("role %s does not exist, and grants nothing until it is "
                    "created.",
                    user->roles[i]);
}

static int set_user(struct invocation *invocation) {
    Raftkv__V1__SetUserRequest body;
    Raftkv__V1__User user;
    int status;

    raftkv__v1__set_user_request__init(&body);
    raftkv__v1__user__init(&user);
    user.name = name_of(invocation);
    user.roles = invocation->arguments->positional + 2;
    user.n_roles = (size_t)invocation->arguments->positional_count - 2;
    user.account = invocation->arguments->account;
    body.user = &user;
    status = change(invocation, REQUEST_OF(SET_USER, set_user, &body));
    if (status == 0 && user.n_roles > 0)
        warn_of_unknown_roles(invocation, &user);
    return status;
}

/* Frees the password. A generated one is printed. */
static int send_password(struct invocation *invocation, char *password, bool is_generated) {
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__SetUserRequest body;
    Raftkv__V1__User user;
    int status;

    raftkv__v1__set_user_request__init(&body);
    raftkv__v1__user__init(&user);
    user.name = name_of(invocation);
    body.user = &user;
    body.password = password;
    body.only_password = true;
    status = invocation_call(invocation, REQUEST_OF(SET_USER, set_user, &body), &response);
    if (status == 0 && is_generated)
        output_token(&invocation->output, password, response->set_user->revision);
    else if (status == 0)
        output_access_changed(&invocation->output, response->set_user->revision);
    password_free(password);
    return status;
}

static int set_password(struct invocation *invocation) {
    struct failure failure;
    char *password =
        password_read_new(invocation->arguments->file, name_of(invocation), "--file", &failure);

    if (!password)
        return fail_local(invocation, "%s", failure.message);
    /* Time at the password prompt does not count toward the timeout. */
    invocation_restart_timeout(invocation);
    return send_password(invocation, password, false);
}

static int set_token(struct invocation *invocation) {
    return send_password(invocation, password_generate(), true);
}

static int remove_user(struct invocation *invocation) {
    Raftkv__V1__RemoveUserRequest body;

    raftkv__v1__remove_user_request__init(&body);
    body.name = name_of(invocation);
    return change(invocation, REQUEST_OF(REMOVE_USER, remove_user, &body));
}

static int list_users(struct invocation *invocation) {
    _cleanup_(response_free) Response *response = NULL;
    int status = look(invocation, &response);

    if (status == 0)
        output_users(&invocation->output, response->access);
    return status;
}

/* ---- access control as a whole ---- */

static int switch_auth(struct invocation *invocation) {
    Raftkv__V1__EditAccessRequest body;

    raftkv__v1__edit_access_request__init(&body);
    body.edit = strcmp(invocation->arguments->positional[0], "disable") == 0
                    ? RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_DISABLE
                    : RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_ENABLE;
    return change(invocation, REQUEST_OF(EDIT_ACCESS, edit_access, &body));
}

static int show_auth(struct invocation *invocation) {
    _cleanup_(response_free) Response *response = NULL;
    int status = look(invocation, &response);
    bool enabled;

    if (status != 0)
        return status;
    enabled = response->access->n_roles > 0 && !response->access->disabled;
    if (invocation->output.json)
        fprintf(invocation->output.file, "{\"enabled\":%s}\n", enabled ? "true" : "false");
    else
        fputs(enabled ? "enabled\n" : "disabled\n", invocation->output.file);
    return 0;
}

/* ---- actions ---- */

struct action {
    const char *name, *arguments;
    int count_min, count_max; /* of the arguments */
    /* Returns an exit status. */
    int (*run)(struct invocation *invocation);
};

static int run(struct invocation *invocation, const struct arguments *arguments,
               const struct action *action, const char *allowed) {
    int count = arguments->positional_count - 1;

    while (action->name && strcmp(action->name, arguments->positional[0]) != 0)
        action++;
    if (!action->name)
        return fail_usage(invocation, "%s", allowed);
    if (count < action->count_min || count > action->count_max)
        return fail_usage(invocation, "Usage: raftkvctl %s %s%s%s", arguments->command->name,
                          action->name, *action->arguments ? " " : "", action->arguments);
    return action->run(invocation);
}

int run_auth(struct invocation *invocation, const struct arguments *arguments) {
    static const struct action actions[] = {
        {"enable", "", 0, 0, switch_auth},
        {"disable", "", 0, 0, switch_auth},
        {"status", "", 0, 0, show_auth},
        {.name = NULL},
    };

    return run(invocation, arguments, actions, "auth takes enable, disable or status.");
}

int run_role(struct invocation *invocation, const struct arguments *arguments) {
    static const struct action actions[] = {
        {"set", "NAME PERMISSION...", 2, 65, set_role},
        {"remove", "NAME", 1, 1, remove_role},
        {"list", "", 0, 0, list_roles},
        {.name = NULL},
    };

    return run(invocation, arguments, actions,
               "role takes set NAME PERMISSION..., remove NAME, or list.");
}

int run_user(struct invocation *invocation, const struct arguments *arguments) {
    static const struct action actions[] = {
        {"set", "NAME [ROLE...]", 1, 33, set_user},
        {"password", "NAME", 1, 1, set_password},
        {"token", "NAME", 1, 1, set_token},
        {"remove", "NAME", 1, 1, remove_user},
        {"list", "", 0, 0, list_users},
        {.name = NULL},
    };
    struct failure failure;

    if (arguments->positional_count > 1 &&
        login_check_user_name(arguments->positional[1], "--file", &failure) != 0)
        return fail_usage(invocation, "%s", failure.message);
    return run(invocation, arguments, actions,
               "user takes set NAME [ROLE...], password NAME, token NAME, remove NAME, or list.");
}
