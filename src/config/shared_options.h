/*
 * Handles the keys that option_keys[] marks as shared. A node reports their values for two
 * purposes: to compare the settings of members, and to copy the values into a new node's file. A
 * node still takes its own settings only from its files.
 */
#pragma once

#include <stdint.h>

#include "cluster/settings_text.h"

struct options;

void shared_options_format(const struct options *options, char ret[static SETTINGS_TEXT_SIZE]);

/* What a cluster passes on to a new node. */
struct inheritance {
    const char *settings; /* untrusted text from shared_options_format(); may be NULL */
    const char *release;  /* the version that has written `settings`; NULL if unknown */
    uint64_t lifetime_ms; /* the lifetime of certificates; overrides `settings` unless 0 */
    bool omits_tls;       /* `settings` must not change the section [TLS] */
    bool only_compares;   /* only report the differences, and copy nothing */
};

/* The strings are malloc'd, or NULL if they would be empty. */
struct inherited_options {
    char *lines;     /* the lines to append to the node's file, with section headers */
    char *copied;    /* for a message: the settings in `lines` */
    char *differing; /* for a message: the cluster's settings that the node will not have */
};

/* Chooses the cluster's settings to copy to a new node: those that the node's files do not mention,
 * and that are valid together with those files. */
void shared_options_inherit(const char *name, const char *file,
                            const struct inheritance *inheritance, struct inherited_options *ret);
void inherited_options_deinit(struct inherited_options *inherited);
