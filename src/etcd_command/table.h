/* The settings of etcd 3.5 to 3.7, and how raftkv-etcd treats each of them. */
#pragma once

#include <stddef.h>

enum setting_type {
    SETTING_TEXT,
    SETTING_LIST,   /* texts, separated by commas */
    SETTING_CHOICE, /* one of `choices` */
    SETTING_BOOLEAN,
    SETTING_COUNT, /* not negative */
    SETTING_INTEGER,
    SETTING_DURATION,
    SETTING_OBSOLETE, /* needs no value, like a boolean, but accepts any value */
};

enum treatment {
    HONOURED,  /* the translation reads it */
    NO_EFFECT, /* logged if it is given */
    REFUSED,   /* an error, unless it has its default or makes no difference */
};

enum {
    SETTING_TWIN = 1,  /* also has a name that starts with "experimental-" */
    SETTING_BYTES = 2, /* a size */
};

struct setting {
    const char *name;
    const char *preset; /* the default */
    enum setting_type type;
    enum treatment treatment;
    const char *note; /* what the setting is translated to, or why it is not */
    unsigned flags;
    const char *choices; /* separated by "|" */
};

enum { SETTINGS_MAX = 160 };

/* All settings, ordered by their `treatment`. */
extern const struct setting setting_table[];
extern const size_t setting_count;

/* Finds a setting by the name of its flag, or returns NULL. ret_is_twin may be NULL. */
const struct setting *setting_find(const char *name, bool *ret_is_twin);
