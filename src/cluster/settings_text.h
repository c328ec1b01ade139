/*
 * The text form of a node's shared settings, which is used in its status, in invitations and in
 * backups. It is a list of KEY=VALUE words, separated by single spaces. An empty value means that
 * the key is not set. A space within a value is encoded as a tab.
 *
 * A receiver skips all settings if the text exceeds SETTINGS_TEXT_SIZE.
 */
#pragma once

/* The size includes the NUL. The text must fit into a backup's header, where released programs
 * leave about 900 bytes for new fields. */
enum { SETTINGS_TEXT_SIZE = 768 };
enum { SETTING_KEY_SIZE = 48, SETTING_VALUE_SIZE = 181 };

/* The key consists of letters and digits, and the value is one line of printable UTF-8. */
struct shared_setting {
    char key[SETTING_KEY_SIZE], value[SETTING_VALUE_SIZE];
};

/* Appends a setting to the text, which must have room for it. */
void settings_text_append(char text[static SETTINGS_TEXT_SIZE], struct shared_setting setting);
/* Copies the next well-formed setting, and advances past it. Returns false at the end. */
bool settings_text_next(const char **text, struct shared_setting *ret);
bool settings_text_find(const char *text, const char *key, struct shared_setting *ret);
/* Returns the setting's value for use in a message, or "not set" if it is empty. */
const char *shared_setting_describe(const struct shared_setting *setting);
