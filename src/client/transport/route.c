#include "client/transport/route.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/saved_endpoints.h"
#include "library/internal.h"

/* Like the environment, this belongs to the process. */
static struct {
    int fd; /* of the file that INHERITED_MEMBERS_VARIABLE names */
    char *endpoints, *members;
} exported = {.fd = -1};

void route_deinit(struct route *route) {
    free(route->node);
    free(route->endpoints);
    free(route->origin);
    password_free(route->login.password);
    free(route->login.trusted);
    client_options_deinit(&route->settings);
    free(route->members_file);
}

/* The path is made absolute, because the child may change its directory. `word` is no path. */
static void export_path(const char *variable, const char *path, const char *word) {
    _cleanup_free_ char *absolute = path ? absolute_path(path) : NULL;

    if (path)
        setenv(variable, strcmp(path, word) == 0 ? word : absolute, true);
}

/* A pipe has no real path, and the child could not read it again. */
static void export_config(const char *config) {
    _cleanup_free_ char *real = config ? realpath(config, NULL) : NULL;

    if (config)
        export_path("RAFTKV_CONFIG", real ? config : CONFIG_NONE, CONFIG_NONE);
}

static void export_tls(const struct tls_choice *tls) {
    /* Under its earlier name, a child can override the key with either. */
    const char *key_variable =
        environment_value(TLS_VARIABLE_KEY_FILE) ? TLS_VARIABLE_KEY_FILE : TLS_VARIABLE_KEY;

    if (!tls->directory)
        unsetenv("RAFTKV_TLS");
    export_path("RAFTKV_TLS", tls->directory, TLS_OF_NOBODY);
    export_path(TLS_VARIABLE_AUTHORITY, tls->authority, "");
    export_path(TLS_VARIABLE_CERTIFICATE, tls->certificate, "");
    if (tls->certificate)
        export_path(key_variable, tls->key, "");
}

/* Replaces the file at once, so that no child reads half of it. */
static void write_members(const char *members) {
    _cleanup_close_ int fd = memfd_create("members", MFD_CLOEXEC);

    if (fd < 0 || fchmod(fd, 0400) < 0 ||
        dprintf(fd, INHERITED_MEMBERS_FORMAT, exported.endpoints, members) < 0)
        return;
    exported.fd =
        exported.fd < 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : dup3(fd, exported.fd, O_CLOEXEC);
    free(exported.members);
    exported.members = xstrdup(members);
}

static void export_endpoints(const char *endpoints) {
    _cleanup_free_ char *path = NULL;

    free(exported.endpoints);
    exported.endpoints = xstrdup(endpoints);
    for (char *space = exported.endpoints; (space = strchr(space, ' '));)
        *space = ',';
    setenv("RAFTKV_ENDPOINTS", exported.endpoints, true);
    write_members("");
    path = xasprintf("/proc/%d/fd/%d", (int)getpid(), exported.fd);
    setenv(INHERITED_MEMBERS_VARIABLE, path, true);
}

void route_export(const struct route *route) {
    if (route->bus)
        return;
    export_config(route->config);
    export_tls(&route->login.tls);
    /* Without a certificate in a file, the child may prefer D-Bus. */
    if (!route->is_local || !route->login.certify)
        export_endpoints(route->endpoints);
    if (route->login.user)
        setenv("RAFTKV_USER", route->login.user, true);
    export_path("RAFTKV_PASSWORD_FILE", route->password_file, "-");
}

void route_export_members(const struct raftkv_client *client) {
    const char *members = client_known_members(client);

    if (members && exported.fd >= 0 && strcmp(members, exported.members) != 0)
        write_members(members);
}
