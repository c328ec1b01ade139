/*
 * task: one run of a set-up command, such as init or join, and the steps that it reports.
 *
 * Functions that take a task return 0, a positive enum error_code, or a negative errno. For both
 * kinds of error, task->failure has a message for the user.
 */
#pragma once

#include "raftkvctl/certificates/certificate_files.h"
#include "raftkvctl/core/invocation.h"
#include "raftkvctl/setup/client_units.h"
#include "raftkvctl/setup/hazards.h"

/* The first line of a configuration file that a command has written. */
#define CREATED_BY "# Created by \"raftkvctl "

struct task {
    struct invocation *invocation;
    const struct arguments *arguments;
    struct failure failure;
    const char *kind; /* "node" or "user" */
    char *name;
    struct json_object *steps;
    struct json_object *tokens; /* the invitation tokens, by node name; may be NULL */
    /* A command line, such as "raftkvd NAME", that the user must start by hand before the task can
     * finish; NULL if there is none. */
    char *awaits;
    enum setup_command command;
    bool defaults_to_loopback; /* without --address= */
    unsigned default_port; /* the client port if --port= is not given; 0: ENDPOINT_DEFAULT_PORT */
    char *subjects[HAZARD_COUNT];
    hazard_set announced;
    /* All risks (hazards.h) that were found when task_refuse() stopped the command, including mere
     * warnings. task_end() lists them. Empty if the command was not refused. */
    hazard_set refused;
    bool has_changed;      /* the task has changed something; task_report() sets this */
    int64_t admin_revoked; /* in a restore: User.revoked_until of admin in the backup */
    int64_t node_revoked;  /* in a restore: the time up to which the node's name may be revoked */
    int lock;
    /* Names of systemd units, from dependents_find(). The task disables or restarts the
     * `dependents`. It only tells the user about the `other_clients`. */
    struct string_list dependents, other_clients;
};

void task_init(struct task *task, struct invocation *invocation, enum setup_command command);
/* Ends the command: reports its result `r` (0 or an error), and frees the task's resources. Returns
 * the exit status. */
[[nodiscard]] int task_end(struct task *task, int r);

/* Sets the text that replaces {} in the message about a risk (hazards.h), such as a member's name
 * or a path. */
void hazard_set_subject(struct task *task, enum hazard hazard, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns an error if any of `hazards` forbids the command to continue, and 0 otherwise. After such
 * an error, task_end() lists all of the hazards. */
[[nodiscard]] int task_refuse(struct task *task, hazard_set hazards);
/* Returns an error if one of these risks (hazards.h) forbids the command, as task_refuse() does.
 * Otherwise it prints a warning for each risk that the user has not been told of yet, and returns
 * 0. */
[[nodiscard]] int task_check(struct task *task, hazard_set hazards);

/* Tells the user, in one sentence, about a step that is done. Also sets task->has_changed. */
void task_report(struct task *task, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Asks the user whether to continue, unless --yes was given. Returns -ECANCELED if the user
 * declines. */
[[nodiscard]] int task_ask(struct task *task);
/* Checks that task_ask() will work, which needs --yes or a terminal. Returns an exit status. */
[[nodiscard]] int task_require_terminal(struct invocation *invocation, const char *command);
/* Reports that a system call has failed for a path. Returns -errno. */
[[nodiscard]] int task_fail_errno(struct task *task, const char *path);
/* Returns the deadline for a step that starts now. */
uint64_t task_deadline(const struct task *task);

/* Creates the directory if necessary, and locks it against other set-up commands until task_end().
 * Returns ERROR_BUSY if another command holds the lock. */
[[nodiscard]] int task_lock(struct task *task, const char *directory, enum certificate_kind kind);
/* Loads a text file. *ret is malloc'd, or NULL if the file does not exist. */
[[nodiscard]] int task_read(struct task *task, const char *path, char **ret);
/* Creates or replaces a configuration file atomically. The file gets a first line that names the
 * running command (see CREATED_BY), followed by `settings`. */
[[nodiscard]] int task_write_configuration(struct task *task, const char *directory,
                                           const char *name, const char *settings);
