/*
 * The keys that option_keys[] marks as shared. A node reports their values, so that members can be
 * compared, and so that a new node's file can get the same. Files remain their only source.
 */
#pragma once

#include <stdint.h>

#include "base/cluster/settings_text.h"

struct options;

void shared_options_format(const struct options *options, char ret[static SETTINGS_TEXT_SIZE]);

/* What a cluster passes on to a new node. */
struct inheritance {
    const char *settings; /* from shared_options_format(), but untrusted; may be NULL */
    uint64_t lifetime_ms; /* of certificates; unless 0, it overrides `settings` */
    bool omits_tls;       /* `settings` must not change the section [TLS] */
    bool only_compares;   /* nothing is copied */
};

/* The strings are malloc'd, or NULL if they would be empty. */
struct inherited_options {
    char *lines;     /* to append to the node's file, with their sections */
    char *copied;    /* the same settings, for a message */
    char *differing; /* for a message: the cluster's settings that the node will not have */
};

/* Chooses the cluster's settings to copy to a new node: those that the node's files do not mention,
 * and that are valid together with those files. */
void shared_options_inherit(const char *name, const char *file,
                            const struct inheritance *inheritance, struct inherited_options *ret);
void inherited_options_deinit(struct inherited_options *inherited);
