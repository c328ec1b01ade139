/*
 * inherited: lets a child process of raftkvctl find out whether an environment variable came from
 * raftkvctl, or was set by the child itself. INHERITED_VARIABLE holds a checksum of the name and
 * value of each variable that raftkvctl has passed. A variable that matches none of these checksums
 * is the child's own.
 */
#pragma once

#define INHERITED_VARIABLE "RAFTKV_INHERITED"

enum inheritance {
    NOT_INHERITED = 0,         /* also if it is not set */
    INHERITED_FROM_USER = 'u', /* raftkvctl found it in its own environment */
    INHERITED_FROM_ROUTE = 'r' /* raftkvctl made it from its options and files */
};

enum inheritance inheritance_of(char *const *environment, const char *name);
/* Whether the variable is set, and not inherited. */
bool variable_is_own(char *const *environment, const char *name);

/* Sets an environment variable, and appends its entry to *record, which collects the next value of
 * INHERITED_VARIABLE. *record is a malloc'd string, or NULL before the first call. */
void inheritance_pass(char **record, const char *name, const char *value, enum inheritance kind);
