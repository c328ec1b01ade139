/*
 * marker: the file "unfinished", which lets an interrupted set-up command be repeated.
 *
 * A command creates the marker in the directory of the node or user before any other file, and
 * removes it last. A repeated command therefore knows that the files there are its own.
 *
 * The marker holds the command's name and the new private key. The key must survive an
 * interruption, because a used invitation token works again only with the same key. It cannot be
 * saved as tls.key yet, because a node refuses to start with a key but no certificate.
 */
#pragma once

#include "raftkvctl/setup/task.h"

#define MARKER_FILE "unfinished"

struct marker {
    char *directory;
    enum setup_command left_by; /* the interrupted command that created the file, or SETUP_NONE */
    /* The new private key of the node or user. NULL if there is no marker file, or if the file
     * belongs to a different command. */
    EVP_PKEY *key;
    char *notes; /* lines that the command needs when it is repeated; may be NULL */
};

bool marker_exists(const char *directory);
/* Reads the marker in `directory`. A missing marker is no error. Call marker_deinit()
 * afterwards. */
[[nodiscard]] int marker_load(struct task *task, const char *directory, struct marker *marker);
/* Creates the marker with a new private key, unless this command has already created it. */
[[nodiscard]] int marker_create(struct task *task, struct marker *marker,
                                enum certificate_kind kind);
/* Writes an existing marker again, with its current notes. */
[[nodiscard]] int marker_save(struct task *task, const struct marker *marker);
/* Whether the private key in the marker file has been written to tls.key. Until then, the node
 * cannot start with its new files. So if the result is false, any data that the node has was
 * written before the set-up command began. */
bool marker_key_is_installed(const struct marker *marker);
/* Removes the marker. The directory of a node is removed too, if it is then empty. */
[[nodiscard]] int marker_remove(struct task *task, struct marker *marker,
                                enum certificate_kind kind);
void marker_deinit(struct marker *marker);
