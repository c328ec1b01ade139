/*
 * settings: decides where and as whom to connect if the command line and the environment do not
 * say, from the configuration files and the nodes of this machine. It implements no command. May
 * use core, dbus and transport.
 */
#pragma once

#include "client/core/invocation.h"
#include "config/client_options.h"

/* Owns the strings that the functions below put into the arguments. Starts zeroed. */
struct settings {
    struct client_options options;
    bool is_of_machine; /* no other configuration was named, so /etc/raftkv applies */
    char *node;
    char *members_file;
    char *endpoints_origin;
    char *node_needing_certificate;
};

/*
 * Reads the configuration files, and sets $RAFTKV_TLS from them. `writes_tls`: the command writes
 * the user's TLS files, which must not go to the machine's directory. Returns an exit status.
 */
int settings_load(struct invocation *invocation, struct settings *settings, bool writes_tls);
/* Fills in the user and the endpoints or bus, after settings_load(). Returns an exit status. */
int settings_apply(struct invocation *invocation, struct settings *settings,
                   struct arguments *arguments, bool needs_tcp);
void client_settings_deinit(struct settings *settings);
