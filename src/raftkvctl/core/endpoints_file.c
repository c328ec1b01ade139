#include "raftkvctl/core/endpoints_file.h"

#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/saved_endpoints.h"
#include "library/internal.h"
#include "raftkvctl/core/invocation.h"
#include "tls/certificates/files.h"

/* Asks for the members, and returns the new text of the route's file of endpoints (malloc'd).
 * Returns NULL if the file needs no change, or if the request fails. */
static char *ask_for_change(const struct route *route, struct transport *transport, bool stale) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ char *members = NULL;
    struct failure ignored;

    body.stale = stale;
    if (transport_call_checked(transport, REQUEST_OF(MEMBERS, members, &body), &response,
                               &ignored) != 0)
        return NULL;
    members = members_list_addresses(response->members);
    if (!members)
        return NULL;
    return route->members_file ? saved_members_revise(route->members_file, members)
                               : saved_endpoints_revise(route->endpoints_file, members, false);
}

/* Whether the caller owns the file, and can replace it without locking out other readers. The
 * replacement gets the caller's group, which matters if only the group may read the file. */
static bool can_replace(const struct stat *status) {
    bool group_matters = (status->st_mode & S_IRGRP) && !(status->st_mode & S_IROTH);

    return status->st_uid == geteuid() && (!group_matters || status->st_gid == getegid());
}

/* Returns the path at which to write the file (malloc'd), or NULL if the caller must not write it.
 * This function is for a client.conf, and members_target() does the same for a members file. */
static char *endpoints_target(const char *path, mode_t *ret_mode) {
    _cleanup_free_ char *saved = path ? saved_endpoints_read(path) : NULL;
    struct stat status;

    if (!saved || stat(path, &status) < 0 || !can_replace(&status))
        return NULL;
    *ret_mode = status.st_mode & ACCESSPERMS;
    return realpath(path, NULL);
}

static char *members_target(const char *path) {
    _cleanup_free_ char *copy = xstrdup(path);
    const char *directory = dirname(copy);
    struct stat status;

    if (stat(directory, &status) < 0 || status.st_uid != geteuid() || access(directory, W_OK) < 0)
        return NULL;
    return xstrdup(path);
}

/* Replaces the file `target` with `text`. Modifies the string `target`, by cutting it at its last
 * slash. */
static int write_target(char *target, mode_t mode, char *text, struct failure *failure) {
    char *slash = strrchr(target, '/');

    *slash = '\0';
    return file_replace(*target ? target : "/", slash + 1, mode,
                        &(struct buffer){.data = (uint8_t *)text, .size = strlen(text)}, failure);
}

int endpoints_file_update(const struct route *route, struct transport *transport, bool trust_node,
                          struct failure *failure) {
    mode_t mode = 0644;
    _cleanup_free_ char *reported = NULL, *text = NULL;
    _cleanup_free_ char *target = route->members_file
                                      ? members_target(route->members_file)
                                      : endpoints_target(route->endpoints_file, &mode);

    if (!target)
        return 0;
    if (trust_node)
        reported = ask_for_change(route, transport, true);
    if (reported || !trust_node)
        text = ask_for_change(route, transport, false);
    return text ? write_target(target, mode, text, failure) : 0;
}

int endpoints_file_change_cluster(const char *path, const char *members, bool *ret_changed,
                                  struct failure *failure) {
    mode_t mode = 0;
    _cleanup_free_ char *target = endpoints_target(path, &mode);
    _cleanup_free_ char *text =
        target && members ? saved_endpoints_revise(path, members, true) : NULL;

    *ret_changed = text;
    return text ? write_target(target, mode, text, failure) : 0;
}

int members_file_save(const char *directory, const char *members, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_MEMBERS_FILE, directory);
    _cleanup_free_ char *text = saved_members_revise(path, members);

    if (!text)
        return 0;
    return file_replace(directory, SAVED_MEMBERS_FILE, 0644,
                        &(struct buffer){.data = (uint8_t *)text, .size = strlen(text)}, failure);
}
