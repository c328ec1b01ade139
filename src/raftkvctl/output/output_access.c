/* How raftkvctl shows users and roles. */
#include <inttypes.h>

#include "base/memory.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output.h"
#include "raftkvctl/output/text.h"

void output_access_changed(const struct output *output, uint64_t revision) {
    struct json_object *object = json_object_new_object();

    json_add_number(object, "revision", revision);
    json_print_or_text(output, object, "revision %" PRIu64 "\n", revision);
}

void output_token(const struct output *output, const char *token, uint64_t revision) {
    struct json_object *object = json_object_new_object();

    json_add_string(object, "token", token);
    json_add_number(object, "revision", revision);
    json_print_or_text(output, object, "%s\n", token);
}

static void add_word(struct buffer *line, const char *word) {
    buffer_append(line, " ", line->size > 0);
    buffer_append_text(line, word);
}

char *output_names_cell(char *const *names, size_t count) {
    struct buffer line = BUFFER_NULL;

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *name = text_cell(names[i]);

        add_word(&line, name);
    }
    if (count == 0)
        add_word(&line, "-");
    return buffer_finish_text(&line);
}

/* ---- roles ---- */

static struct json_object *json_permission(const Raftkv__V1__Permission *permission) {
    const Raftkv__V1__KeyRange all = RAFTKV__V1__KEY_RANGE__INIT;
    const Raftkv__V1__KeyRange *range = permission->range ? permission->range : &all;
    struct json_object *object = json_from_fields(permission, "read", "write");

    json_add_fields(object, range, "prefix");
    if (range->from.len > 0)
        json_add_fields(object, range, "from");
    if (range->to.len > 0)
        json_add_fields(object, range, "to");
    return object;
}

static struct json_object *json_role(const Raftkv__V1__AccessRole *role) {
    struct json_object *object = json_from_fields(role, "name", "administer");
    struct json_object *list = json_add_array(object, "permissions");

    for (size_t i = 0; i < role->n_permissions; i++)
        json_object_array_add(list, json_permission(role->permissions[i]));
    if (role->inspect)
        json_add_fields(object, role, "inspect");
    return object;
}

/* Formats a permission in the syntax of "role set". That syntax has no ranges, so the bounds of a
 * range are appended as [FROM..TO]. */
static char *permission_word(const Raftkv__V1__Permission *permission) {
    const Raftkv__V1__KeyRange all = RAFTKV__V1__KEY_RANGE__INIT;
    const Raftkv__V1__KeyRange *range = permission->range ? permission->range : &all;
    _cleanup_free_ char *prefix = text_escape(range->prefix.data, range->prefix.len);
    _cleanup_free_ char *from = text_escape(range->from.data, range->from.len);
    _cleanup_free_ char *to = text_escape(range->to.data, range->to.len);

    return xasprintf("%s:%s%s%s%s%s%s",
                     !permission->write  ? "read"
                     : !permission->read ? "write"
                                         : "read-write",
                     prefix, *from || *to ? "[" : "", from, *from || *to ? ".." : "", to,
                     *from || *to ? "]" : "");
}

static char *join_permissions(const Raftkv__V1__AccessRole *role) {
    struct buffer line = BUFFER_NULL;

    if (role->administer)
        add_word(&line, "administer");
    if (role->inspect)
        add_word(&line, "inspect");
    for (size_t i = 0; i < role->n_permissions; i++) {
        _cleanup_free_ char *word = permission_word(role->permissions[i]);

        add_word(&line, word);
    }
    if (line.size == 0)
        add_word(&line, "-");
    return buffer_finish_text(&line);
}

void output_roles(const struct output *output, const Raftkv__V1__AccessResponse *access) {
    static const char *const headers[] = {"ROLE", "PERMISSIONS", NULL};
    struct table *table;

    if (output->json) {
        struct json_object *object = json_object_new_object();
        struct json_object *list = json_add_array(object, "roles");

        for (size_t i = 0; i < access->n_roles; i++)
            json_object_array_add(list, json_role(access->roles[i]));
        json_print(output, object);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < access->n_roles; i++) {
        table_add(table, text_cell(access->roles[i]->name));
        table_add(table, join_permissions(access->roles[i]));
    }
    table_print(table, output->file, output->color);
    table_free(table);
}

/* ---- users ---- */

static struct json_object *json_user(const Raftkv__V1__User *user) {
    return json_from_fields(user, "name", "roles", "account", "has_password");
}

void output_users(const struct output *output, const Raftkv__V1__AccessResponse *access) {
    static const char *const headers[] = {"USER", "ROLES", "ACCOUNT", "PASSWORD", NULL};
    struct table *table;

    if (output->json) {
        struct json_object *object = json_object_new_object();
        struct json_object *list = json_add_array(object, "users");

        for (size_t i = 0; i < access->n_users; i++)
            json_object_array_add(list, json_user(access->users[i]));
        json_print(output, object);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < access->n_users; i++) {
        const Raftkv__V1__User *user = access->users[i];

        table_add(table, text_cell(user->name));
        table_add(table, output_names_cell(user->roles, user->n_roles));
        if (user->account > 0)
            table_add_format(table, "%" PRIu32, user->account);
        else
            table_add_format(table, "-");
        table_add_format(table, user->has_password ? "yes" : "no");
    }
    table_print(table, output->file, output->color);
    table_free(table);
}

void output_who_am_i(const struct output *output, const Raftkv__V1__WhoAmIResponse *response) {
    const char *const headers[] = {"USER", "ROLES", "ADMINISTERS",
                                   cluster_name() ? "CLUSTER" : NULL, NULL};
    struct table *table;

    if (output->json) {
        struct json_object *object =
            json_from_fields(response, "user", "roles", "administers", "open");

        if (cluster_name())
            json_add_string(object, "cluster", cluster_name());
        json_print(output, object);
        return;
    }
    table = table_new(headers);
    table_add(table, text_cell(response->user));
    table_add(table, output_names_cell(response->roles, response->n_roles));
    table_add_format(table, response->administers ? "yes" : "no");
    if (cluster_name())
        table_add(table, text_cell(cluster_name()));
    table_print(table, output->file, output->color);
    table_free(table);
    if (response->open)
        fputs("There are no roles in force, so everyone may do everything.\n", output->file);
}
