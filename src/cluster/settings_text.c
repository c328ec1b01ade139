#include "cluster/settings_text.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/escape.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static void replace_all(char *text, char from, char to) {
    while ((text = strchr(text, from)))
        *text = to;
}

void settings_text_append(char text[static SETTINGS_TEXT_SIZE], struct shared_setting setting) {
    size_t length = strlen(text);

    replace_all(setting.value, ' ', '\t');
    length += (size_t)snprintf(text + length, SETTINGS_TEXT_SIZE - length, "%s%s=%s",
                               length > 0 ? " " : "", setting.key, setting.value);
    check(length < SETTINGS_TEXT_SIZE);
}

static bool parse_word(const char *word, size_t length, struct shared_setting *ret) {
    size_t key_length = strspn(word, ALPHANUMERIC), value_length;

    if (key_length == 0 || key_length >= sizeof ret->key || word[key_length] != '=')
        return false;
    value_length = length - key_length - 1;
    if (value_length >= sizeof ret->value)
        return false;
    snprintf(ret->key, sizeof ret->key, "%.*s", (int)key_length, word);
    snprintf(ret->value, sizeof ret->value, "%.*s", (int)value_length, word + key_length + 1);
    replace_all(ret->value, '\t', ' ');
    return !escape_is_needed(ret->value);
}

bool settings_text_next(const char **text, struct shared_setting *ret) {
    while (**text) {
        const char *word = *text + strspn(*text, " ");
        size_t length = strcspn(word, " ");

        *text = word + length;
        if (parse_word(word, length, ret))
            return true;
    }
    return false;
}

bool settings_text_find(const char *text, const char *key, struct shared_setting *ret) {
    struct shared_setting setting;

    while (settings_text_next(&text, &setting))
        if (strcmp(setting.key, key) == 0) {
            *ret = setting;
            return true;
        }
    return false;
}

const char *shared_setting_describe(const struct shared_setting *setting) {
    return setting->value[0] ? setting->value : "not set";
}
