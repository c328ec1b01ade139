/*
 * The shared settings of a node, as they travel in its status, in invitations and in backups:
 * KEY=VALUE, with one space between two. An empty value means that the key is not set.
 */
#pragma once

#include <stdbool.h>

/* With the NUL. Released programs leave about 900 bytes of a backup's header for new fields. */
enum { SETTINGS_TEXT_SIZE = 768 };
enum { SETTING_PART_SIZE = 48 };

/* Both consist of letters and digits only, so they are safe to print and to write to a file. */
struct shared_setting {
    char key[SETTING_PART_SIZE], value[SETTING_PART_SIZE];
};

/* Copies the next well-formed setting, and advances past it. Returns false at the end. */
bool settings_text_next(const char **text, struct shared_setting *ret);
bool settings_text_find(const char *text, const char *key, struct shared_setting *ret);
/* The value for a message. */
const char *shared_setting_describe(const struct shared_setting *setting);
