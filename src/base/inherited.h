/*
 * inherited: tells the variables that raftkvctl has passed to a child from those that the child has
 * set itself. INHERITED_VARIABLE has a checksum of each name and value that was passed, so a
 * variable with another value is the child's own.
 */
#pragma once

#include <stdbool.h>

#define INHERITED_VARIABLE "RAFTKV_INHERITED"

enum inheritance {
    NOT_INHERITED = 0,         /* also if it is not set */
    INHERITED_FROM_USER = 'u', /* raftkvctl found it in its own environment */
    INHERITED_FROM_ROUTE = 'r' /* raftkvctl made it from its options and files */
};

enum inheritance inheritance_of(char *const *environment, const char *name);
/* Whether the variable is set, and not inherited. */
bool variable_is_own(char *const *environment, const char *name);

/* Sets a variable, and adds it to `record`, the next value of INHERITED_VARIABLE. That is malloc'd,
 * or NULL at first. */
void inheritance_pass(char **record, const char *name, const char *value, enum inheritance kind);
