/* The command line of raftkvctl: options, then a command with its own options and arguments. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/moment.h"
#include "config/named_clusters.h"
#include "raftkvctl/transport/route.h"

#define ENDPOINT_DEFAULT "127.0.0.1:4711"

enum { ENDPOINT_DEFAULT_PORT = 4711 };

enum option_id {
#define OPTION(id, ...) id,
#include "raftkvctl/core/option_table.h"
    OPTION_COUNT
};

/* A list of options ends with OPTION_COUNT. NULL is an empty list. */
#define OPTIONS(...) ((const enum option_id[]){__VA_ARGS__, OPTION_COUNT})
bool options_contain(const enum option_id *list, enum option_id id);

/* A global option can stand before and after any command. */
static inline bool option_is_global(enum option_id id) {
    return id < OPTION_FILE;
}

struct invocation;
struct arguments;

/* The sections of the help, in order. */
enum command_group {
    GROUP_SETUP,
    GROUP_KEYS,
    GROUP_LEASES,
    GROUP_ACCESS,
    GROUP_MEMBERS,
    GROUP_MONITORING,
    GROUP_BACKUP,
    GROUP_MAINTENANCE,
    GROUP_COUNT
};

enum command_flag {
    COMMAND_LOCAL = 1 << 0,         /* it is given no connection to a node */
    COMMAND_TLS_FILES = 1 << 1,     /* it manages TLS files, whose directory client.conf may set */
    COMMAND_ANY_MEMBER = 1 << 2,    /* another member can stand in for the local node */
    COMMAND_KEEPS_RUNNING = 1 << 3, /* it must outlast the nodes that it starts with */
    COMMAND_NEEDS_TCP = 1 << 4,
    COMMAND_RARE = 1 << 5,        /* it is listed by "help more" */
    COMMAND_OWN_CLUSTER = 1 << 6, /* it changes this machine's cluster, and can reach no other */
    COMMAND_OWN_FILES = 1 << 7,   /* it deletes this machine's node, or else the caller's files */
    COMMAND_TAKES_VALUE = 1 << 8, /* its second argument is a value, which may be secret */
    COMMAND_DEPLOYS = 1 << 9,     /* it installs what it reads on this machine */
    COMMAND_HASHES = 1 << 10,     /* it computes the versions of directories, with OpenSSL */
    COMMAND_PAGED = 1 << 11,      /* it only prints, and its output may be long */
    COMMAND_NAMES_CLUSTER = 1 << 15, /* --cluster= is the name of a cluster that it adds */
};

/*
 * A row of the table that drives parsing, routing and help. An action has a name of two words, such
 * as "lease grant". The actions follow a row for their first word, which has only texts and a group.
 */
struct command {
    const char *name;
    const char *arguments; /* as help shows them */
    const char *summary;   /* for the list of commands */
    const char *details;   /* sentences for its own help */
    const enum option_id *options; /* its own */
    int arguments_min, arguments_max;
    /* Returns the exit status. NULL: the command has actions. */
    int (*run)(struct invocation *invocation, const struct arguments *arguments);
    enum command_group group;
    unsigned flags;
    const char *examples;          /* shell command lines, separated by newlines */
    const enum option_id *refused; /* global options that it cannot honour */
    const enum option_id *ignored; /* options that only get a warning */
    /* With this option, it has these flags instead. */
    struct {
        enum option_id option;
        unsigned flags;
    } variant;
};

/* The second word of the name, or NULL if the row is not an action. */
const char *command_action(const struct command *command);

#define ACTION_EACH(action, command)                    \
    for (const struct command *(action) = (command) + 1; \
         !(command)->run && command_action(action); (action)++)

/* The values of an option that may be repeated. They point into argv. */
struct word_list {
    const char **words;
    size_t count;
};

/* Where a setting of the connection comes from. A file applies only if it is unset. */
enum setting_source {
    SETTING_UNSET,
    SETTING_BY_PARENT, /* a variable from the raftkvctl that has started this one */
    SETTING_BY_VARIABLE,
    SETTING_BY_OPTION,
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the table decides the order */
struct arguments {
    const struct command *command; /* NULL: --help or --version without a command */
    unsigned flags;                /* of the command, or of its variant */
    char **positional;             /* the words after the command and action; ends with NULL */
    int positional_count;
    int command_at; /* the index of the first one after "--", or positional_count */

    /* One field for each option. A variable that stands for an option sets the same field. */
#define OPTION(id, type, field, ...) type field;
#include "raftkvctl/core/option_table.h"
    bool given[OPTION_COUNT]; /* the options on the command line */
    bool timeout_given;
    struct tls_choice tls; /* --cacert, --cert, --key, their variables, and $RAFTKV_TLS */
    char *const *environment; /* from which the variables were read */
    struct {
        enum setting_source config, user, password_file, directory, authority, certificate;
    } set_by;
    bool selects_no_user; /* $RAFTKV_USER is empty */
    struct named_cluster named; /* the files of `cluster`; set by named_route_select() */

    /* Set by points_resolve(). */
    uint64_t revision;      /* of `read_at`; 0: the latest */
    uint64_t from_revision; /* of `watch_from`; 0: from now on */
};

/* Reads argv and the environment, but no files. Returns 0, or -EINVAL after printing an error. */
int command_arguments_parse(struct arguments *arguments, int argc, char **argv,
                            const struct command *commands);
/* Its last step: completes the options from the variables, and records the sources. */
void arguments_read_variables(struct arguments *arguments, char *const *environment);
void arguments_deinit(struct arguments *arguments);

/* The name of an option, without the dashes. */
const char *option_name(enum option_id id);

/* Lists the options of a command for the help. NULL: the global options. */
void options_print(FILE *file, const struct command *command);
/* Whether any option of the list is on the command line. */
bool arguments_have_any(const struct arguments *arguments, const enum option_id *list);

/* Reads a time as --timeout= takes it, seconds or numbers with units. Returns milliseconds, or 0
 * when the text is neither. */
uint64_t time_parse(const char *text);
/* Returns 0 unless the text is a positive decimal integer. */
uint64_t number_parse(const char *text);

/* NULL: there is none of this name. The table ends with a NULL name. */
const struct command *command_find(const struct command *commands, const char *name);
const struct command *command_find_action(const struct command *command, const char *word);

/* ---- unknown_command.c ---- */

/* Prints the error for a name that was not found. `action` is the next word, or NULL. -EINVAL. */
int command_report_unknown(const struct command *commands, const char *name, const char *action);
/* Prints the error for a missing or unknown action. Returns -EINVAL. */
int command_report_actions(const struct command *command);
/* If only etcdctl has this command, prints an error that names the equivalent and returns true. */
bool etcdctl_name_report(const char *command, const char *action);
