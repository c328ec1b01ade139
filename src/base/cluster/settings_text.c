#include "base/cluster/settings_text.h"

#include <stdio.h>
#include <string.h>

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static bool parse_word(const char *word, size_t length, struct shared_setting *ret) {
    size_t key_length = strspn(word, ALPHANUMERIC), value_length;

    if (key_length == 0 || key_length >= sizeof ret->key || word[key_length] != '=')
        return false;
    value_length = strspn(word + key_length + 1, ALPHANUMERIC);
    if (value_length >= sizeof ret->value || key_length + 1 + value_length != length)
        return false;
    snprintf(ret->key, sizeof ret->key, "%.*s", (int)key_length, word);
    snprintf(ret->value, sizeof ret->value, "%.*s", (int)value_length, word + key_length + 1);
    return true;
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
