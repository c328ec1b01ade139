/* user, role and auth: manage and show users, roles and permissions. */
#include <stdcountof.h>
#include <string.h>

#include "base/memory.h"
#include "proto/access_list.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"

/* Sends a change of users or roles, and prints the result. All such requests have the same type of
 * response. */
static int change(struct invocation *invocation, Request *request) {
    _cleanup_(response_free) Response *response = NULL;
    int status = invocation_call(invocation, request, &response);

    if (status == 0)
        output_access_changed(&invocation->output, response->set_role->revision);
    if (status == 0 && request->body_case == RAFTKV__V1__REQUEST__BODY_SET_ROLE &&
        response->set_role->disabled) {
        _cleanup_free_ char *enable = suggestion("auth enable", "");

        warning("roles are not enforced until you run \"%s\".", enable);
    }
    return status;
}

static int look(struct invocation *invocation, Response **ret) {
    Raftkv__V1__AccessRequest body = access_request_for_all();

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
    for (size_t i = 0; i < countof(kinds); i++) {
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

/* Returns an exit status. A prefix with "*" would replace the role's permissions with one that
 * covers none of the keys that were meant. */
static int refuse_wildcard(struct invocation *invocation, const char *permission) {
    _cleanup_free_ char *shown = text_escape((const uint8_t *)permission, strlen(permission));
    const char *star = strchr(shown, '*');

    if (!star || invocation->arguments->force)
        return 0;
    return fail_usage(invocation,
                      "\"*\" in \"%s\" is not a wildcard. A permission covers all keys that start "
                      "with its prefix; did you mean \"%.*s\"? If the keys contain \"*\", add "
                      "--force.",
                      shown, (int)(star - shown), shown);
}

int run_role_set(struct invocation *invocation, const struct arguments *arguments) {
    char **words = arguments->positional;
    int count = arguments->positional_count;
    _cleanup_free_ Raftkv__V1__Permission *permissions =
        xcalloc((size_t)count, sizeof *permissions);
    _cleanup_free_ Raftkv__V1__Permission **list = xcalloc((size_t)count, sizeof *list);
    Raftkv__V1__SetRoleRequest body = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__AccessRole role;
    int status = 0;

    raftkv__v1__access_role__init(&role);
    role.name = arguments->positional[0];
    role.permissions = list;
    body.role = &role;
    for (int i = 1; i < count && status == 0; i++) {
        if (strcmp(words[i], "administer") == 0) {
            role.administer = true;
        } else if (strcmp(words[i], "inspect") == 0) {
            role.inspect = true;
        } else if (read_permission(words[i], &permissions[role.n_permissions])) {
            list[role.n_permissions] = &permissions[role.n_permissions];
            role.n_permissions++;
        } else {
            status = fail_usage(invocation,
                                "invalid permission \"%s\"; expected read:PREFIX, write:PREFIX, "
                                "read-write:PREFIX, inspect or administer.",
                                words[i]);
        }
    }
    for (int i = 1; i < count && status == 0; i++)
        status = refuse_wildcard(invocation, words[i]);
    if (status == 0)
        status = change(invocation, REQUEST_OF(SET_ROLE, set_role, &body));
    for (size_t i = 0; i < role.n_permissions; i++)
        free(permissions[i].range);
    return status;
}

int run_role_remove(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__RemoveRoleRequest body;

    raftkv__v1__remove_role_request__init(&body);
    body.name = arguments->positional[0];
    return change(invocation, REQUEST_OF(REMOVE_ROLE, remove_role, &body));
}

int run_role_list(struct invocation *invocation, const struct arguments *) {
    _cleanup_(response_free) Response *response = NULL;
    int status = look(invocation, &response);

    if (status == 0)
        output_roles(&invocation->output, response->access);
    return status;
}

/* ---- users ---- */

static int check_user_name(struct invocation *invocation, const char *name) {
    struct failure failure;

    if (login_check_user_name(name, "--file", &failure) != 0)
        return fail_usage(invocation, "%s", failure.message);
    return 0;
}

/* Returns an exit status. While access control is off, an unknown role is only a warning, because
 * the first administrator has to be created before its role. */
static int check_role(struct invocation *invocation, const char *role) {
    Raftkv__V1__AccessRequest body = access_request_for("", role);
    _cleanup_(response_free) Response *response = NULL;
    int status = invocation_call(invocation, REQUEST_OF(ACCESS, access, &body), &response);
    _cleanup_free_ char *shown = text_escape((const uint8_t *)role, strlen(role)), *list = NULL;
    struct failure failure;

    if (status != 0 || role_find(response->access, role))
        return status;
    if (!roles_are_enforced(response->access)) {
        warning("role %s does not exist, and grants nothing until it is created.", shown);
        return 0;
    }
    list = suggestion("role list", "");
    failure_set(&failure, ERROR_NOT_FOUND,
                "The role %s does not exist, so nothing was changed. \"%s\" shows the roles.",
                shown, list);
    return fail_with(invocation, &failure);
}

int run_user_set(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__SetUserRequest body;
    Raftkv__V1__User user;

    if (check_user_name(invocation, arguments->positional[0]) != 0)
        return EXIT_STATUS_USAGE;
    raftkv__v1__set_user_request__init(&body);
    raftkv__v1__user__init(&user);
    user.name = arguments->positional[0];
    user.roles = arguments->positional + 1;
    user.n_roles = (size_t)arguments->positional_count - 1;
    user.account = arguments->account;
    body.user = &user;
    for (size_t i = 0; i < user.n_roles; i++) {
        int status = check_role(invocation, user.roles[i]);

        if (status != 0)
            return status;
    }
    return change(invocation, REQUEST_OF(SET_USER, set_user, &body));
}

/* Sets the user's password, and frees `password`. With `is_generated`, also prints it. */
static int send_password(struct invocation *invocation, char *password, bool is_generated) {
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__SetUserRequest body;
    Raftkv__V1__User user;
    int status;

    raftkv__v1__set_user_request__init(&body);
    raftkv__v1__user__init(&user);
    user.name = invocation->arguments->positional[0];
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

int run_user_password(struct invocation *invocation, const struct arguments *arguments) {
    struct failure failure;
    char *password;

    if (check_user_name(invocation, arguments->positional[0]) != 0)
        return EXIT_STATUS_USAGE;
    password = password_read_new(arguments->file, arguments->positional[0], "--file", &failure);
    if (!password)
        return fail_local(invocation, "%s", failure.message);
    /* Time at the password prompt does not count toward the timeout. */
    invocation_restart_timeout(invocation);
    return send_password(invocation, password, false);
}

int run_user_token(struct invocation *invocation, const struct arguments *arguments) {
    if (check_user_name(invocation, arguments->positional[0]) != 0)
        return EXIT_STATUS_USAGE;
    return send_password(invocation, password_generate(), true);
}

int run_user_remove(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__RemoveUserRequest body;

    if (check_user_name(invocation, arguments->positional[0]) != 0)
        return EXIT_STATUS_USAGE;
    raftkv__v1__remove_user_request__init(&body);
    body.name = arguments->positional[0];
    return change(invocation, REQUEST_OF(REMOVE_USER, remove_user, &body));
}

int run_user_list(struct invocation *invocation, const struct arguments *) {
    _cleanup_(response_free) Response *response = NULL;
    int status = look(invocation, &response);

    if (status == 0)
        output_users(&invocation->output, response->access);
    return status;
}

/* ---- access control as a whole ---- */

static int switch_auth(struct invocation *invocation, Raftkv__V1__AccessEdit edit) {
    Raftkv__V1__EditAccessRequest body;

    raftkv__v1__edit_access_request__init(&body);
    body.edit = edit;
    return change(invocation, REQUEST_OF(EDIT_ACCESS, edit_access, &body));
}

int run_auth_disable(struct invocation *invocation, const struct arguments *) {
    return switch_auth(invocation, RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_DISABLE);
}

int run_auth_enable(struct invocation *invocation, const struct arguments *) {
    return switch_auth(invocation, RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_ENABLE);
}

int run_auth_status(struct invocation *invocation, const struct arguments *) {
    Raftkv__V1__AccessRequest body = access_request_for("", "");
    _cleanup_(response_free) Response *response = NULL;
    int status = invocation_call(invocation, REQUEST_OF(ACCESS, access, &body), &response);
    bool enabled;

    if (status != 0)
        return status;
    enabled = roles_are_enforced(response->access);
    if (invocation->output.json)
        fprintf(invocation->output.file, "{\"enabled\":%s}\n", enabled ? "true" : "false");
    else
        fputs(enabled ? "enabled\n" : "disabled\n", invocation->output.file);
    return 0;
}
