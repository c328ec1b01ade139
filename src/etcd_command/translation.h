/* Translates the settings into the keys of raftkv.conf. It reads and writes no file. */
#pragma once

#include "config/options.h"
#include "etcd_command/settings.h"

struct translation {
    char *values[KEY_COUNT]; /* NULL: raftkvd's default */
    bool recovers;           /* the other members have to be removed first */
};

/* What is known from the data directory of a node that already belongs to a cluster. */
struct stored_member {
    char peer_address[ADDRESS_MAX + 1]; /* as of the last start or the restore; may be empty */
    /* The node was restored, and has yet to form its cluster with the members named in the
     * restore. */
    bool is_restored;
};

void translation_deinit(struct translation *translation);

/* Translates all settings, after substitute_names(). `stored` is NULL unless the node already
 * belongs to a cluster. */
[[nodiscard]] int translate(struct settings *settings, const struct stored_member *stored,
                            struct translation *translation, struct failure *failure);
/* Returns the translation as the text of a raftkv.conf (malloc'd). */
char *translation_format(const struct translation *translation);

/* These return absolute paths (malloc'd). The first returns --data-dir, and the second returns
 * DataDirectory=, which is a subdirectory of it. */
char *translate_data_dir(const struct settings *settings);
char *translate_data_directory(const struct settings *settings);

/* ---- the parts of translate() ---- */

/* The name, the data directory, the peer address, and how the node finds its cluster. */
[[nodiscard]] int translate_member(struct settings *settings, const struct stored_member *stored,
                                   struct translation *translation, struct failure *failure);
/* The ports and TLS. */
[[nodiscard]] int translate_ports(struct settings *settings, struct translation *translation,
                                  struct failure *failure);
/* Timeouts, limits, the history and the log level. */
[[nodiscard]] int translate_limits(struct settings *settings, struct translation *translation,
                                   struct failure *failure);

/* ---- for those parts ---- */

void translation_set(struct translation *translation, int key, const char *value);
/* Whether raftkv.conf can hold this text. */
bool translation_can_quote(const char *text);
/* Sets a key to arbitrary text, which comes from the setting `name`. Empty text sets nothing. */
[[nodiscard]] int translation_set_text(struct translation *translation, int key, const char *text,
                                       const struct settings *settings, const char *name,
                                       struct failure *failure);
