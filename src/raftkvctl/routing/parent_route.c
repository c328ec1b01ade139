#include "raftkvctl/routing/parent_route.h"

#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/inherited.h"
#include "base/memory.h"
#include "cluster/saved_endpoints.h"
#include "base/text_join.h"
#include "config/parser.h"
#include "tls/certificates/files.h"
#include "tls/user.h"

enum reason {
    KEPT,
    /* The parent's value was meant for another cluster or user, and is dropped. If the user has
     * exported the value, it is kept nonetheless. */
    UNSUITABLE,
    REPLACED, /* the command's own configuration file overrides the parent's value */
};

struct child {
    struct arguments *arguments;
    struct route *route;
};

/* Drops the inherited environment `variable` if `reason` requires it, and returns whether it did.
 * Dropping adds the name to route->dropped, and clears *value if that value came from the
 * parent. */
static bool drop(struct child child, const char *variable, const char **value,
                 enum setting_source *source, enum reason reason) {
    enum inheritance kind = inheritance_of(child.arguments->environment, variable);

    if (kind == NOT_INHERITED || reason == KEPT ||
        (reason == UNSUITABLE && kind == INHERITED_FROM_USER))
        return false;
    if (*source == SETTING_BY_PARENT) {
        *value = NULL;
        *source = SETTING_UNSET;
    }
    text_join(&child.route->dropped, " ", variable);
    return true;
}

static enum reason reason_for(const char *own_setting, bool is_unsuitable) {
    if (own_setting)
        return REPLACED;
    return is_unsuitable ? UNSUITABLE : KEPT;
}

static bool is_own(enum setting_source source) {
    return source >= SETTING_BY_VARIABLE;
}

/* Returns the variable's value if the parent has set it, and otherwise NULL. */
static const char *inherited_value(const struct arguments *arguments, const char *variable) {
    char *const *environment = arguments->environment;

    return inheritance_of(environment, variable) ? environment_find(environment, variable) : NULL;
}

static void drop_tls(struct child child, enum reason reason) {
    struct arguments *arguments = child.arguments;
    struct tls_choice *tls = &arguments->tls;

    drop(child, "RAFTKV_TLS", &tls->directory, &arguments->set_by.directory, reason);
    drop(child, TLS_VARIABLE_AUTHORITY, &tls->authority, &arguments->set_by.authority, reason);
    if (!drop(child, TLS_VARIABLE_CERTIFICATE, &tls->certificate, &arguments->set_by.certificate,
              reason) ||
        tls->certificate)
        return;
    if (inherited_value(arguments, TLS_VARIABLE_KEY))
        text_join(&child.route->dropped, " ", TLS_VARIABLE_KEY);
    /* A parent "raftkvctl watch" passes the private key's path in this variable. */
    text_join(&child.route->dropped, " ", TLS_VARIABLE_KEY_FILE);
    tls->key = arguments->key;
}

static bool differs_from_inherited(const struct arguments *arguments, const char *path,
                                   const char *variable) {
    _cleanup_free_ char *absolute = absolute_path(path);
    const char *inherited = inherited_value(arguments, variable);

    return !inherited || strcmp(absolute, inherited) != 0;
}

/* Whether the command's own settings name a certificate other than the inherited one. An inherited
 * login must then be dropped, or it would take precedence over that certificate's user. */
static bool names_other_certificate(const struct arguments *arguments,
                                    const char *directory_in_file) {
    const char *directory = directory_in_file;
    _cleanup_free_ char *path = NULL;

    if (is_own(arguments->set_by.directory))
        directory = arguments->tls.directory;
    else if (is_own(arguments->set_by.certificate))
        return differs_from_inherited(arguments, arguments->tls.certificate,
                                      TLS_VARIABLE_CERTIFICATE);
    if (!directory)
        return false;
    path = certificate_path(directory, FILE_CERTIFICATE);
    return access(path, F_OK) == 0 && differs_from_inherited(arguments, directory, "RAFTKV_TLS");
}

static void drop_login(struct child child, const struct client_options *file, bool is_unsuitable) {
    struct arguments *arguments = child.arguments;
    const char *inherited = inherited_value(arguments, "RAFTKV_USER");
    const char *own = is_own(arguments->set_by.user) ? arguments->user : file->user;
    bool is_other_user = own && (!inherited || strcmp(own, inherited) != 0);

    /* If the inherited user is dropped, the configuration files inherited from the parent must not
     * select that user again. */
    if (drop(child, "RAFTKV_USER", &arguments->user, &arguments->set_by.user,
             reason_for(file->user, is_unsuitable)))
        arguments->selects_no_user = !own && !is_own(arguments->set_by.config);
    drop(child, "RAFTKV_PASSWORD_FILE", &arguments->password_file, &arguments->set_by.password_file,
         reason_for(file->password_file, is_unsuitable || is_other_user));
}

static bool is_same_list(const char *endpoints, const char *other) {
    _cleanup_free_ char *a = NULL, *b = NULL;

    endpoint_list_merge(&a, endpoints);
    endpoint_list_merge(&b, other);
    return a && b && strcmp(a, b) == 0;
}

/* Whether the command's own endpoints differ from the inherited ones. If they are the same, the
 * inherited ones are kept, because the parent adds the members that have joined since. */
static bool replaces_endpoints(const struct arguments *arguments, const char *own) {
    const char *inherited = inherited_value(arguments, "RAFTKV_ENDPOINTS");

    return own && inherited && !is_same_list(own, inherited);
}

static void drop_endpoints(struct child child) {
    text_join(&child.route->dropped, " ", "RAFTKV_ENDPOINTS");
    if (!child.arguments->given[OPTION_ENDPOINTS])
        child.arguments->endpoints = NULL;
}

/* Whether the script has chosen its own $XDG_CONFIG_HOME or $HOME. The account's home directory
 * does not count as a choice, because runuser and sudo set $HOME to that. */
static bool names_directory_of_user(char *const *environment) {
    const char *home = environment_value_in(environment, "HOME");
    const struct passwd *account;

    if (environment_value_in(environment, "XDG_CONFIG_HOME"))
        return variable_is_own(environment, "XDG_CONFIG_HOME");
    if (!home || !variable_is_own(environment, "HOME"))
        return false;
    account = getpwuid(geteuid());
    return !account || strcmp(account->pw_dir, home) != 0;
}

static const char *own_credentials(char *const *environment) {
    return variable_is_own(environment, "CREDENTIALS_DIRECTORY")
               ? tls_directory_of_unit(environment)
               : NULL;
}

static bool names_directory_with_file(char *const *environment) {
    const char *credentials = own_credentials(environment);
    _cleanup_free_ char *of_user =
        names_directory_of_user(environment) ? client_options_file_of_user(environment) : NULL;
    _cleanup_free_ char *of_unit =
        credentials ? xasprintf("%s/" CONFIG_CLIENT_FILE, credentials) : NULL;

    return (of_user && access(of_user, F_OK) == 0) || (of_unit && access(of_unit, F_OK) == 0);
}

void parent_route_choose_files(struct arguments *arguments, struct route *route) {
    char *const *environment = arguments->environment;

    if (!environment_value_in(environment, INHERITED_VARIABLE) || is_own(arguments->set_by.config))
        return;
    if (names_directory_with_file(environment))
        drop((struct child){arguments, route}, "RAFTKV_CONFIG", &arguments->config,
             &arguments->set_by.config, REPLACED);
    if (own_credentials(environment) && !is_own(arguments->set_by.directory) &&
        !is_own(arguments->set_by.authority) && !is_own(arguments->set_by.certificate)) {
        arguments->tls.directory = own_credentials(environment);
        arguments->set_by.directory = SETTING_BY_VARIABLE;
    }
}

void parent_route_drop_overridden(struct arguments *arguments, struct route *route) {
    static const struct client_options none;
    const struct child child = {arguments, route};
    char *const *environment = arguments->environment;
    const struct client_options *file;
    bool names_config = is_own(arguments->set_by.config);
    bool rejects_file, is_other_cluster;

    if (!environment_value_in(environment, INHERITED_VARIABLE))
        return;
    file = names_config || names_directory_with_file(environment) ? &route->settings : &none;
    rejects_file = names_config && strcmp(arguments->config, CONFIG_NONE) == 0 &&
                   route_inherits_from_file(environment);
    is_other_cluster = rejects_file ||
                       (file->endpoints &&
                        !endpoint_lists_overlap(file->endpoints,
                                                environment_find(environment, "RAFTKV_ENDPOINTS")));
    drop_login(child, file, is_other_cluster || names_other_certificate(arguments, file->tls));
    drop_tls(child, reason_for(file->tls, is_other_cluster));
    if (rejects_file || replaces_endpoints(arguments, file->endpoints))
        drop_endpoints(child);
}
