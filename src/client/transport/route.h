/* route: where a command connects, and as whom. route_resolve() in settings decides that once. */
#pragma once

#include "client/transport/login.h"
#include "config/client_options.h"

#define CONFIG_NONE "none" /* for --config= */
/* An origin that explains by itself why nothing listens. */
#define ORIGIN_REMOVED                                                                             \
    "The node of this machine was removed from its cluster. To delete its files, run \"raftkvctl " \
    "leave\"."

/* Constant strings point into `settings`, argv or the environment. The others are malloc'd. */
struct route {
    const char *bus; /* NULL: over TCP */
    char *node;      /* on that bus */
    char *endpoints; /* separated by commas or spaces */
    char *origin;    /* a sentence for the case that none answers; may be NULL */
    bool is_local;   /* the endpoints were found in the configuration of this machine's node */

    struct login login;
    const char *password_file;

    const char *config; /* as --config= */
    struct client_options settings;
    /* At most one of these is set, and is kept current; see base/saved_endpoints.h. */
    const char *endpoints_file;
    char *members_file;
    char *unused_file; /* a client.conf beside the TLS files, with other endpoints */

    /* For route_export(): the inherited variables that do not apply, separated by spaces. */
    char *dropped;
    bool selects_no_user;
};

void route_deinit(struct route *route);

/* Sets the environment, so that raftkvctl and libraftkv take the same route in a child process. */
void route_export(const struct route *route);
/* After route_export(): passes on the members that this client knows, also to running children. */
void route_export_members(const struct raftkv_client *client);
/* In a child: whether its inherited endpoints were read from a client.conf. */
bool route_inherits_from_file(char *const *environment);
