#include "client/settings/parent_route.h"

#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/inherited.h"
#include "base/memory.h"
#include "base/saved_endpoints.h"
#include "config/parser.h"
#include "tls/certificates/files.h"
#include "tls/user.h"

enum reason {
    KEPT,
    /* It was meant for another cluster or user. One that the user has exported still applies. */
    UNSUITABLE,
    REPLACED, /* the command's own file has that setting */
};

/* `field` is cleared if its value came from the variable. Returns whether that was removed. */
static bool drop(const char *variable, const char **field, enum reason reason) {
    enum inheritance kind = inheritance_of(variable);

    if (kind == NOT_INHERITED || reason == KEPT ||
        (reason == UNSUITABLE && kind == INHERITED_FROM_USER))
        return false;
    if (*field == getenv(variable))
        *field = NULL;
    unsetenv(variable);
    return true;
}

static enum reason reason_for(const char *own_setting, bool is_unsuitable) {
    if (own_setting)
        return REPLACED;
    return is_unsuitable ? UNSUITABLE : KEPT;
}

/* Whether a value is from an option, or from a variable that was set for this command. */
static bool is_own(const char *value, const char *variable) {
    return value && (value != getenv(variable) || inheritance_of(variable) == NOT_INHERITED);
}

static void drop_tls(struct arguments *arguments, enum reason reason) {
    struct tls_choice *tls = &arguments->tls;

    drop("RAFTKV_TLS", &tls->directory, reason);
    drop(TLS_VARIABLE_AUTHORITY, &tls->authority, reason);
    if (!drop(TLS_VARIABLE_CERTIFICATE, &tls->certificate, reason) || tls->certificate)
        return;
    drop(TLS_VARIABLE_KEY, &tls->key, REPLACED);
    unsetenv(TLS_VARIABLE_KEY_FILE); /* a watch moves the path there */
    tls->key = arguments->key;
}

static bool differs_from_inherited(const char *path, const char *variable) {
    _cleanup_free_ char *absolute = absolute_path(path);
    const char *inherited = environment_value(variable);

    return !inherited || inheritance_of(variable) == NOT_INHERITED ||
           strcmp(absolute, inherited) != 0;
}

/* An inherited login would take precedence over the user of that certificate. */
static bool names_other_certificate(const struct tls_choice *tls, const char *directory_in_file) {
    const char *directory = directory_in_file;
    _cleanup_free_ char *path = NULL;

    if (is_own(tls->directory, "RAFTKV_TLS"))
        directory = tls->directory;
    else if (is_own(tls->certificate, TLS_VARIABLE_CERTIFICATE))
        return differs_from_inherited(tls->certificate, TLS_VARIABLE_CERTIFICATE);
    if (!directory)
        return false;
    path = certificate_path(directory, FILE_CERTIFICATE);
    return access(path, F_OK) == 0 && differs_from_inherited(directory, "RAFTKV_TLS");
}

static void drop_login(struct arguments *arguments, const struct client_options *file,
                       bool is_unsuitable) {
    const char *inherited = inheritance_of("RAFTKV_USER") ? getenv("RAFTKV_USER") : NULL;
    const char *own = is_own(arguments->user, "RAFTKV_USER") ? arguments->user : file->user;
    bool is_other_user = own && (!inherited || strcmp(own, inherited) != 0);

    /* With an empty variable, the parent's files do not select its user again. */
    if (drop("RAFTKV_USER", &arguments->user, reason_for(file->user, is_unsuitable)) && !own &&
        !is_own(arguments->config, "RAFTKV_CONFIG"))
        setenv("RAFTKV_USER", "", true);
    drop("RAFTKV_PASSWORD_FILE", &arguments->password_file,
         reason_for(file->password_file, is_unsuitable || is_other_user));
}

static bool is_same_list(const char *endpoints, const char *other) {
    _cleanup_free_ char *a = NULL, *b = NULL;

    endpoint_list_merge(&a, endpoints);
    endpoint_list_merge(&b, other);
    return a && b && strcmp(a, b) == 0;
}

/* The same list stays inherited, because the parent adds the members that have joined since. */
static bool replaces_endpoints(const char *own) {
    return own && inheritance_of("RAFTKV_ENDPOINTS") != NOT_INHERITED &&
           !is_same_list(own, getenv("RAFTKV_ENDPOINTS"));
}

static void drop_endpoints(struct arguments *arguments) {
    unsetenv("RAFTKV_ENDPOINTS");
    if (!arguments->given[OPTION_ENDPOINTS])
        arguments->endpoints = NULL;
}

static bool is_own_variable(const char *variable) {
    return is_own(environment_value(variable), variable);
}

/* runuser and sudo set $HOME to the account's home, so that value is not the command's choice. */
static bool names_directory_of_user(void) {
    const char *home = environment_value("HOME");
    const struct passwd *account;

    if (environment_value("XDG_CONFIG_HOME"))
        return is_own_variable("XDG_CONFIG_HOME");
    if (!is_own(home, "HOME"))
        return false;
    account = getpwuid(geteuid());
    return !account || strcmp(account->pw_dir, home) != 0;
}

static const char *own_credentials(void) {
    return is_own_variable("CREDENTIALS_DIRECTORY") ? tls_directory_of_unit() : NULL;
}

static bool names_directory_with_file(void) {
    const char *credentials = own_credentials();
    _cleanup_free_ char *of_user = names_directory_of_user() ? client_options_file_of_user() : NULL;
    _cleanup_free_ char *of_unit =
        credentials ? xasprintf("%s/" CONFIG_CLIENT_FILE, credentials) : NULL;

    return (of_user && access(of_user, F_OK) == 0) || (of_unit && access(of_unit, F_OK) == 0);
}

void parent_route_choose_files(struct arguments *arguments) {
    struct tls_choice *tls = &arguments->tls;

    if (!environment_value(INHERITED_VARIABLE) || is_own(arguments->config, "RAFTKV_CONFIG"))
        return;
    if (names_directory_with_file())
        drop("RAFTKV_CONFIG", &arguments->config, REPLACED);
    if (own_credentials() && !is_own(tls->directory, "RAFTKV_TLS") &&
        !is_own(tls->authority, TLS_VARIABLE_AUTHORITY) &&
        !is_own(tls->certificate, TLS_VARIABLE_CERTIFICATE))
        tls->directory = own_credentials();
}

void parent_route_drop_overridden(struct arguments *arguments,
                                  const struct client_options *settings) {
    static const struct client_options none;
    const struct client_options *file;
    bool names_config = is_own(arguments->config, "RAFTKV_CONFIG");
    bool rejects_file, is_other_cluster;

    if (!environment_value(INHERITED_VARIABLE))
        return;
    file = names_config || names_directory_with_file() ? settings : &none;
    rejects_file =
        names_config && strcmp(arguments->config, CONFIG_NONE) == 0 && route_inherits_from_file();
    is_other_cluster =
        rejects_file ||
        (file->endpoints && !endpoint_lists_overlap(file->endpoints, getenv("RAFTKV_ENDPOINTS")));
    drop_login(arguments, file,
               is_other_cluster || names_other_certificate(&arguments->tls, file->tls));
    drop_tls(arguments, reason_for(file->tls, is_other_cluster));
    if (rejects_file || replaces_endpoints(file->endpoints))
        drop_endpoints(arguments);
}
