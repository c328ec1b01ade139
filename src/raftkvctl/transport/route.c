#include "raftkvctl/transport/route.h"

#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/inherited.h"
#include "cluster/saved_endpoints.h"
#include "library/internal.h"

/* The value of INHERITED_VARIABLE starts with this if the endpoints come from a client.conf. */
#define FROM_FILE "file:"

/* What has been passed on to child processes. It is global, because the environment is too. */
static struct {
    int fd; /* the descriptor of the file that INHERITED_MEMBERS_VARIABLE names */
    char *endpoints, *members;
} exported = {.fd = -1};

void route_deinit(struct route *route) {
    free(route->cluster);
    free(route->node);
    free(route->endpoints);
    free(route->origin);
    free(route->doubt);
    password_free(route->login.password);
    free(route->login.trusted);
    client_options_deinit(&route->settings);
    named_cluster_deinit(&route->named);
    free(route->members_file);
    free(route->unused_file);
    free(route->dropped);
}

static enum inheritance source_of(const char *variable, const char *value) {
    const char *found = getenv(variable);

    if (!found || strcmp(found, value) != 0)
        return INHERITED_FROM_ROUTE;
    return inheritance_of(OWN_ENVIRONMENT, variable) ?: INHERITED_FROM_USER;
}

static void export_text(char **record, const char *variable, const char *value) {
    if (value)
        inheritance_pass(record, variable, value, source_of(variable, value));
}

/* Exports a path as an absolute one, because the child may change its directory. If `path` equals
 * `word`, a special value such as "-", it is exported unchanged. */
static void export_path(char **record, const char *variable, const char *path, const char *word) {
    _cleanup_free_ char *absolute = path ? absolute_path(path) : NULL;

    if (path)
        inheritance_pass(record, variable, strcmp(path, word) == 0 ? word : absolute,
                         source_of(variable, path));
}

/* Exports the path of the configuration file. If that file is a pipe, exports "none" instead,
 * because the child could not read the pipe again. */
static void export_config(char **record, const char *config) {
    _cleanup_free_ char *real = config ? realpath(config, NULL) : NULL;

    if (config)
        export_path(record, "RAFTKV_CONFIG", real ? config : CONFIG_NONE, CONFIG_NONE);
}

static void export_tls(char **record, const struct tls_choice *tls) {
    /* Export the private key's path as $RAFTKV_KEY, unless $RAFTKV_KEY_FILE is already set.
     * $RAFTKV_KEY_FILE takes precedence, so a child can override $RAFTKV_KEY by setting either. */
    const char *key_variable =
        environment_value(TLS_VARIABLE_KEY_FILE) ? TLS_VARIABLE_KEY_FILE : TLS_VARIABLE_KEY;

    if (!tls->directory)
        unsetenv("RAFTKV_TLS");
    export_path(record, "RAFTKV_TLS", tls->directory, TLS_OF_NOBODY);
    export_path(record, TLS_VARIABLE_AUTHORITY, tls->authority, "");
    export_path(record, TLS_VARIABLE_CERTIFICATE, tls->certificate, "");
    if (tls->certificate)
        export_path(record, key_variable, tls->key, "");
}

/* Replaces the in-memory file of members atomically, so that no child reads half of it. */
static void write_members(const char *members) {
    _cleanup_close_ int fd = memfd_create("members", MFD_CLOEXEC);

    if (fd < 0 || fchmod(fd, 0400) < 0 ||
        dprintf(fd, INHERITED_MEMBERS_FORMAT, exported.endpoints, members,
                cluster_ids_format(&login_replaced_memory()->known).text) < 0)
        return;
    exported.fd =
        exported.fd < 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : dup3(fd, exported.fd, O_CLOEXEC);
    free(exported.members);
    exported.members = xstrdup(members);
}

static void export_endpoints(char **record, const char *endpoints) {
    _cleanup_free_ char *path = NULL;

    free(exported.endpoints);
    exported.endpoints = xstrdup(endpoints);
    for (char *space = exported.endpoints; (space = strchr(space, ' '));)
        *space = ',';
    export_text(record, "RAFTKV_ENDPOINTS", exported.endpoints);
    write_members("");
    path = xasprintf("/proc/%d/fd/%d", (int)getpid(), exported.fd);
    setenv(INHERITED_MEMBERS_VARIABLE, path, true);
}

bool route_inherits_from_file(char *const *environment) {
    const char *record = environment_value_in(environment, INHERITED_VARIABLE);

    return record && strstr(record, FROM_FILE) &&
           inheritance_of(environment, "RAFTKV_ENDPOINTS") != NOT_INHERITED;
}

static bool is_from_file(const struct route *route) {
    return route->endpoints_file ||
           (route_inherits_from_file(OWN_ENVIRONMENT) &&
            endpoint_lists_overlap(route->endpoints, getenv("RAFTKV_ENDPOINTS")));
}

/* Records the variables that select the user's directories, without changing their values. The
 * record lets a child raftkvctl see that a script has changed one of them. */
static void export_directories(char **record) {
    static const char *const variables[] = {"HOME", "XDG_CONFIG_HOME", "CREDENTIALS_DIRECTORY"};

    for (size_t i = 0; i < countof(variables); i++)
        export_text(record, variables[i], environment_value(variables[i]));
}

void route_export(const struct route *route) {
    _cleanup_free_ char *record = NULL, *dropped = route->dropped ? xstrdup(route->dropped) : NULL;

    for (char *rest = dropped; rest;)
        unsetenv(strsep(&rest, " "));
    if (route->selects_no_user)
        setenv("RAFTKV_USER", "", true);
    if (!route->cluster)
        unsetenv(CLUSTER_VARIABLE);
    if (route->bus)
        return;
    record = xstrdup(is_from_file(route) ? FROM_FILE : "");
    export_directories(&record);
    export_text(&record, CLUSTER_VARIABLE, route->cluster);
    export_config(&record, route->config);
    export_tls(&record, &route->login.tls);
    /* Do not export the local node's endpoints if this command uses a temporary certificate. The
     * child then has no certificate file, and may prefer D-Bus. */
    if (!route->is_local || !route->login.certify)
        export_endpoints(&record, route->endpoints);
    export_text(&record, "RAFTKV_USER", route->login.user);
    export_path(&record, "RAFTKV_PASSWORD_FILE", route->password_file, "-");
    setenv(INHERITED_VARIABLE, record, true);
}

void route_export_members(const struct raftkv_client *client) {
    const char *members = client_known_members(client);

    if (members && exported.fd >= 0 && strcmp(members, exported.members) != 0)
        write_members(members);
}
