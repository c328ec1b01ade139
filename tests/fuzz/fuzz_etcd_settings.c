/*
 * etcd's flags, variables and YAML file, and their translation. A refusal has a reason. The
 * resulting raftkv.conf has only the keys that the translation has set, and its paths are read back
 * unchanged. It requires certificates wherever etcd's settings do.
 *
 * Input: 1 byte (bit 0: YAML, bit 1: the node is a member), then the file, or lines that are
 * arguments or, if they start with "ETCD_", variables.
 */
#include <syslog.h>

#include "etcd_command/sources.h"
#include "etcd_command/substitute.h"
#include "etcd_command/translation.h"
#include "fuzz.h"
#include "tls/tls.h"

enum { WORDS_MAX = 64 };

static int parse_words(struct settings *settings, char *text, struct failure *failure) {
    char *arguments[WORDS_MAX + 1] = {0}, *variables[WORDS_MAX + 1] = {0};
    size_t arguments_count = 0, variables_count = 0;
    enum action action;
    int r;

    for (char *word; arguments_count + variables_count < WORDS_MAX && (word = strsep(&text, "\n"));)
        if (strncmp(word, "ETCD_", 5) != 0)
            arguments[arguments_count++] = word;
        else if (strncmp(word, "ETCD_CONFIG_FILE=", 17) != 0)
            variables[variables_count++] = word;
    r = flags_parse(settings, arguments, &action, failure);
    if (r == 0) /* the input must not name a file to read */
        r = settings_set(settings, "config-file", "", "", failure);
    return r != 0 ? r : sources_complete(settings, variables, failure);
}

static void report(void *data, int priority, const char *file, unsigned line, const char *message) {
    (void)data;
    fuzz_trace("%s:%u: %s (%d)\n", file, line, message, priority);
}

static void check_origin(void *data, const struct option_key *key, const struct options *options,
                         const char *file, unsigned line) {
    const struct translation *translation = data;
    const char *written = translation->values[key - option_keys];
    char buffer[OPTION_VALUE_MAX];

    (void)line;
    check(!file == !written);
    if (written && (key->type == OPTION_PATH || key->type == OPTION_TEXT))
        check(strcmp(written, option_value(options, key, buffer)) == 0);
}

static void check_configuration(const struct settings *settings, struct translation *translation) {
    static struct options options;
    const char *directory = fuzz_directory();
    _cleanup_free_ char *text = translation_format(translation);
    _cleanup_free_ char *path = xasprintf("%s/node.conf", directory);

    fuzz_write_file(directory, "node.conf", text, strlen(text));
    if (options_load_from(&options, NULL, path, report, translation, check_origin) != 0)
        return;
    if (strstr(options.listen_etcd, "https://") && (settings_number(settings, "client-cert-auth") ||
                                                    settings_has(settings, "trusted-ca-file")))
        check(options.client_certificates == TLS_REQUIRES_CERTIFICATE &&
              (options.etcd_certificate[0] || options.self_signed_etcd));
    if (strstr(options.listen_peers, "https://") && !options.self_signed_peers &&
        settings_number(settings, "peer-client-cert-auth"))
        check(options.peer_certificates == TLS_REQUIRES_CERTIFICATE && options.tls_certificate[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct stored_member stored = {.peer_address = "old:2"};
    _cleanup_(settings_deinit) struct settings settings = {0};
    _cleanup_(translation_deinit) struct translation translation = {0};
    struct input input = {data, size};
    uint8_t kind = take_byte(&input);
    _cleanup_free_ char *text = kind & 1 ? NULL : take_text(&input, input.size);
    struct failure failure = {0};
    int r = text ? parse_words(&settings, text, &failure)
                 : yaml_settings_parse(&settings, "etcd.yaml",
                                       (struct bytes){input.data, input.size}, &failure);

    substitute_names(&settings);
    if (r == 0)
        r = translate(&settings, kind & 2 ? &stored : NULL, &translation, &failure);
    if (r == 0)
        check_configuration(&settings, &translation);
    else
        check(r == ERROR_INVALID_ARGUMENT && failure.message[0]);
    return 0;
}
