#include "tls/user.h"

#include <string.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/inherited.h"
#include "base/memory.h"

#define OF_MACHINE "/etc/raftkv/client"

static bool has_authority(const char *directory) {
    _cleanup_free_ char *path = xasprintf("%s/ca.crt", directory);

    return path_exists(path);
}

static int load(const char *directory, struct tls_credentials **ret, struct failure *failure) {
    _cleanup_free_ char *authority = xasprintf("%s/ca.crt", directory);
    _cleanup_free_ char *certificate = xasprintf("%s/tls.crt", directory);
    _cleanup_free_ char *key = xasprintf("%s/tls.key", directory);
    _cleanup_free_ char *crl = xasprintf("%s/ca.crl", directory);
    struct tls_files files = {.authority = authority, .crls = {path_exists(crl) ? crl : NULL}};

    /* A key without a certificate is still waiting to be signed, and is ignored. */
    if (path_exists(certificate)) {
        files.certificate = certificate;
        files.key = key;
    }
    return tls_credentials_load(ret, &files, failure);
}

bool tls_choice_is_made(const struct tls_choice *choice) {
    return choice->directory || choice->authority || choice->certificate;
}

static bool names_files(const struct tls_choice *choice) {
    return !choice->directory && tls_choice_is_made(choice);
}

static const char *named_key(void) {
    const char *file = environment_value(TLS_VARIABLE_KEY_FILE);

    /* With a certificate, a watch has moved the path to the other variable. */
    if (file || (getenv("RAFTKV_EVENT") && !environment_value(TLS_VARIABLE_CERTIFICATE)))
        return file;
    return environment_value(TLS_VARIABLE_KEY);
}

static bool is_own_variable(const char *name) {
    return environment_value(name) && inheritance_of(name) == NOT_INHERITED;
}

/* The directory overrides named files, unless only the directory is inherited from raftkvctl. */
static const char *named_directory(void) {
    if (inheritance_of("RAFTKV_TLS") != NOT_INHERITED &&
        (is_own_variable(TLS_VARIABLE_AUTHORITY) || is_own_variable(TLS_VARIABLE_CERTIFICATE)))
        return NULL;
    return environment_value("RAFTKV_TLS");
}

struct tls_choice tls_choice_of_environment(void) {
    return (struct tls_choice){.directory = named_directory(),
                               .authority = environment_value(TLS_VARIABLE_AUTHORITY),
                               .certificate = environment_value(TLS_VARIABLE_CERTIFICATE),
                               .key = named_key()};
}

static int load_named(const struct tls_choice *choice, struct tls_credentials **ret,
                      struct failure *failure) {
    const struct tls_files files = {.certificate = choice->certificate,
                                    .key = choice->key,
                                    .authority = choice->authority,
                                    .policy = &TLS_CLIENT_POLICY};

    if (!files.certificate != !files.key)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "$" TLS_VARIABLE_CERTIFICATE " and $" TLS_VARIABLE_KEY_FILE
                           " must be set together.");
    return tls_credentials_load(ret, &files, failure);
}

const char *tls_directory_of_unit(void) {
    const char *directory = environment_value("CREDENTIALS_DIRECTORY");

    /* The variable may be inherited from a unit whose credentials this process cannot see. */
    return directory && access(directory, X_OK) == 0 && has_authority(directory) ? directory : NULL;
}

char *tls_home(void) {
    return environment_value("HOME") || !has_authority(OF_MACHINE) ? home_directory() : NULL;
}

char *tls_directory_in_home(void) {
    _cleanup_free_ char *home = tls_home();
    _cleanup_free_ char *own = home ? xasprintf("%s/.config/raftkv", home) : NULL;

    /* A service that drops privileges often keeps a $HOME that it cannot enter. A directory that
     * is known to exist but is unreadable remains an error. */
    return own && access(own, F_OK) == 0 && has_authority(own) ? TAKE(own) : NULL;
}

char *tls_directory_of_user(const struct tls_choice *choice) {
    const struct tls_choice chosen = choice ? *choice : tls_choice_of_environment();
    const char *given = chosen.directory ?: tls_directory_of_unit();
    char *own;

    if (names_files(&chosen))
        return NULL;
    if (given)
        return strcmp(given, TLS_OF_NOBODY) == 0 ? NULL : xstrdup(given);
    own = tls_directory_in_home();
    if (own)
        return own;
    return has_authority(OF_MACHINE) ? xstrdup(OF_MACHINE) : NULL;
}

int tls_credentials_of_user(const struct tls_choice *choice, struct tls_credentials **ret,
                            struct failure *failure) {
    const struct tls_choice chosen = choice ? *choice : tls_choice_of_environment();
    _cleanup_free_ char *directory = tls_directory_of_user(&chosen);

    *ret = NULL;
    if (names_files(&chosen))
        return load_named(&chosen, ret, failure);
    return directory ? load(directory, ret, failure) : 0;
}
