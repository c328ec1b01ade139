#include "base/store_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int store_text_get(const char *text, const char *key, char *ret, size_t size) {
    size_t key_size = strlen(key);

    for (const char *line = text; *line;) {
        size_t length = strcspn(line, "\n");

        if (length > key_size && strncmp(line, key, key_size) == 0 && line[key_size] == '=') {
            length -= key_size + 1;
            if (length >= size)
                return -EBADMSG;
            memcpy(ret, line + key_size + 1, length);
            ret[length] = '\0';
            return 0;
        }
        line += length;
        if (*line)
            line++;
    }
    return -EBADMSG;
}

int store_text_get_number(const char *text, const char *key, uint64_t *ret) {
    char value[24];
    char *end;
    uint64_t number;
    int r = store_text_get(text, key, value, sizeof value);

    if (r < 0)
        return r;
    if (value[0] < '0' || value[0] > '9')
        return -EBADMSG;
    errno = 0;
    number = strtoull(value, &end, 10);
    if (errno != 0 || *end)
        return -EBADMSG;
    *ret = number;
    return 0;
}

int store_text_get_cluster_id(const char *identity, uint64_t *ret) {
    return store_text_get_number(identity, "cluster", ret);
}
