#include "raftkvctl/output/secrets.h"

#include <regex.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cluster/invitation_token.h"
#include "base/check.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "base/token.h"

/* The shortest part of a secret that is concealed. A shorter match may be an ordinary word, or the
 * prefix that all tokens share. */
enum { MATCH_MIN = 16 };

static char *const *command_words;

void secrets_init(char **argv) {
    command_words = argv;
    /* The kernel shows the strings themselves, not what the array points to. */
    for (; *argv; argv++) {
        char *shown = *argv;

        if (!strcasestr(shown, INVITATION_TOKEN_PREFIX))
            continue;
        *argv = xstrdup(shown);
        explicit_bzero(shown, strlen(shown));
    }
}

static bool is_secret(const char *text) {
    return strchr(text, '\n') || text[strspn(text, "[ ")] == '{' || strstr(text, "-----BEGIN") ||
           strstr(text, TOKEN_PREFIX) || strstr(text, INVITATION_TOKEN_PREFIX);
}

/* Returns how many characters at the start of `text` match the secret. A question mark matches any
 * character, because some messages use it in place of unprintable ones. */
static size_t common_length(const char *text, const char *secret) {
    size_t length = 0;

    while (secret[length] && (text[length] == secret[length] || text[length] == '?'))
        length++;
    return length;
}

static void conceal(char **message, const char *secret) {
    _cleanup_(buffer_deinit) struct buffer result = BUFFER_NULL;
    _cleanup_free_ char *escaped = NULL;

    if (!is_secret(secret))
        return;
    escaped = text_escape((const uint8_t *)secret, strlen(secret));
    for (const char *at = *message; *at;) {
        size_t length = MAX(common_length(at, secret), common_length(at, escaped));

        if (length < MATCH_MIN) {
            buffer_append(&result, at++, 1);
            continue;
        }
        buffer_append_text(&result, "(not shown)");
        at += length;
    }
    buffer_append(&result, "", 1);
    free(*message);
    *message = xstrdup((const char *)result.data);
}

/* If `word` has the form NAME=VALUE and starts with `prefix`, conceals VALUE in the message. */
static void conceal_value(char **message, const char *word, const char *prefix) {
    const char *equals = strchr(word, '=');

    if (equals && starts_with(word, prefix))
        conceal(message, equals + 1);
}

char *secrets_conceal(const char *message) {
    char *result = xstrdup(message);

    for (char *const *word = command_words; word && *word; word++) {
        conceal(&result, *word);
        conceal_value(&result, *word, "--");
    }
    for (char **variable = environ; *variable; variable++)
        conceal_value(&result, *variable, "RAFTKV_");
    return result;
}

/* The first group of each is the secret. They apply to single lines, and ignore case. */
static const char *const secret_patterns[] = {
    "(" TOKEN_PREFIX "[[:alnum:]]*)",
    "(" INVITATION_TOKEN_PREFIX "[[:alnum:]_]*)",
    ":([[:xdigit:]]{32,})", /* a login token of the etcd port */
    "(-----BEGIN.*)",
    "://([^/@ ]*)@",
    "InitialClusterToken=(([^., ]|[.,][^ ]).*)", /* unless a sentence only names the key */
};

static void redact_line(const regex_t *pattern, const char *line, struct buffer *result) {
    regmatch_t found[2];

    for (; regexec(pattern, line, countof(found), found, 0) == 0; line += found[1].rm_eo) {
        buffer_append(result, line, (size_t)found[1].rm_so);
        buffer_append_text(result, "(not shown)");
    }
    buffer_append_text(result, line);
}

char *secrets_redact(const char *text) {
    char *current = xstrdup(text);

    for (size_t i = 0; i < countof(secret_patterns); i++) {
        struct buffer result = BUFFER_NULL;
        regex_t pattern;

        check(regcomp(&pattern, secret_patterns[i], REG_EXTENDED | REG_ICASE) == 0);
        for (char *rest = current; rest;) {
            redact_line(&pattern, strsep(&rest, "\n"), &result);
            buffer_append(&result, rest ? "\n" : "", 1);
        }
        regfree(&pattern);
        free(current);
        current = (char *)result.data;
    }
    return current;
}
