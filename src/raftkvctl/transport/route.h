/* route: where a command connects, and as whom. route_resolve() in routing decides that once. */
#pragma once

#include "config/named_clusters.h"
#include "raftkvctl/transport/login.h"

#define CONFIG_NONE "none" /* the value of --config= that selects no file */
/* The value of route.origin if this machine's node was removed from its cluster. That explains why
 * no node answers or admits root, so the usual hints are not printed. */
#define ORIGIN_REMOVED                                                                             \
    "The node of this machine was removed from its cluster. To delete its files, run \"raftkvctl " \
    "leave\"."

/* Where a command connects, and as whom. The const strings point into `settings`, argv or the
 * environment. The other strings are malloc'd. */
struct route {
    char *cluster;   /* the user's name for the cluster, as in --cluster=; or NULL */
    const char *bus; /* NULL: over TCP */
    char *node;      /* the name of the node on `bus` */
    char *endpoints; /* separated by commas or spaces */
    /* A sentence that tells the user where the endpoints come from. It is printed if no endpoint
     * answers. May be NULL. */
    char *origin;
    /* A sentence that explains why the choice of node or credentials may be wrong, if it was based
     * on the files of this machine's nodes. It is printed after any failure to connect or log in.
     * May be NULL. */
    char *doubt;
    bool is_local; /* the endpoints were found in the configuration of this machine's node */

    struct login login;
    const char *password_file;

    const char *config; /* the configuration file, in the form that --config= takes */
    struct client_options settings;
    struct named_cluster named; /* only for a route that outlives its arguments */
    /* raftkvctl saves the members' current addresses either in a client.conf (`endpoints_file`) or
     * in a file named "members" (`members_file`); see cluster/saved_endpoints.h. At most one of the
     * two paths is set. */
    const char *endpoints_file;
    char *members_file;
    /* The path of an ignored client.conf in the TLS directory, if its endpoints differ from those
     * in use. raftkvctl points the user to that file if no node can be reached. */
    char *unused_file;

    /* Names of environment variables, separated by spaces, which route_export() unsets. A parent
     * raftkvctl has set them, but this command has settings of its own that take their place. */
    char *dropped;
    bool selects_no_user;
};

void route_deinit(struct route *route);

/* Exports the endpoints and credentials of a TCP route as environment variables. A child process
 * that uses raftkvctl or libraftkv then connects to the same cluster as the same user. */
void route_export(const struct route *route);
/* Passes the addresses of the members that `client` knows to child processes, including children
 * that are already running. Call route_export() first. */
void route_export_members(const struct raftkv_client *client);
/* Returns whether RAFTKV_ENDPOINTS in `environment` was set by a parent raftkvctl that had read the
 * endpoints from a client.conf. */
bool route_inherits_from_file(char *const *environment);
