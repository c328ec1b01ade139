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
    struct tls_files files = {.authority = authority,
                              .found_crls = {path_exists(crl) ? crl : NULL}};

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

static const char *named_key(char *const *environment) {
    const char *file = environment_value_in(environment, TLS_VARIABLE_KEY_FILE);

    /* In a command that a watch runs, RAFTKV_KEY names the changed key of the store, not a TLS key.
     * If there is a certificate, the watch has moved the TLS key's path to
     * TLS_VARIABLE_KEY_FILE. */
    if (file || (environment_find(environment, "RAFTKV_EVENT") &&
                 !environment_value_in(environment, TLS_VARIABLE_CERTIFICATE)))
        return file;
    return environment_value_in(environment, TLS_VARIABLE_KEY);
}

/* Returns the directory in $RAFTKV_TLS, or NULL. Normally it overrides the variables that name
 * individual files. It is ignored if it was inherited from raftkvctl while those variables were
 * not. */
static const char *named_directory(char *const *environment) {
    if (inheritance_of(environment, "RAFTKV_TLS") != NOT_INHERITED &&
        (variable_is_own(environment, TLS_VARIABLE_AUTHORITY) ||
         variable_is_own(environment, TLS_VARIABLE_CERTIFICATE)))
        return NULL;
    return environment_value_in(environment, "RAFTKV_TLS");
}

struct tls_choice tls_choice_of_environment(char *const *environment) {
    return (struct tls_choice){
        .directory = named_directory(environment),
        .authority = environment_value_in(environment, TLS_VARIABLE_AUTHORITY),
        .certificate = environment_value_in(environment, TLS_VARIABLE_CERTIFICATE),
        .key = named_key(environment),
        .environment = environment};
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

const char *tls_directory_of_unit(char *const *environment) {
    const char *directory = environment_value_in(environment, "CREDENTIALS_DIRECTORY");

    /* The variable may be inherited from a unit whose credentials this process cannot see. */
    return directory && access(directory, X_OK) == 0 && has_authority(directory) ? directory : NULL;
}

char *tls_home(char *const *environment) {
    return environment_value_in(environment, "HOME") || !has_authority(OF_MACHINE)
               ? home_directory(environment)
               : NULL;
}

char *tls_directory_in_home(char *const *environment) {
    _cleanup_free_ char *home = tls_home(environment);
    _cleanup_free_ char *own = home ? xasprintf("%s/.config/raftkv", home) : NULL;

    /* A service that drops privileges often keeps a $HOME that it cannot enter. A directory that
     * is known to exist but is unreadable remains an error. */
    return own && access(own, F_OK) == 0 && has_authority(own) ? TAKE(own) : NULL;
}

char *tls_directory_of_user(const struct tls_choice *choice) {
    const struct tls_choice chosen = choice ? *choice : tls_choice_of_environment(OWN_ENVIRONMENT);
    const char *given = chosen.directory ?: tls_directory_of_unit(chosen.environment);
    char *own;

    if (names_files(&chosen))
        return NULL;
    if (given)
        return strcmp(given, TLS_OF_NOBODY) == 0 ? NULL : xstrdup(given);
    own = tls_directory_in_home(chosen.environment);
    if (own)
        return own;
    return has_authority(OF_MACHINE) ? xstrdup(OF_MACHINE) : NULL;
}

int tls_credentials_of_user(const struct tls_choice *choice, struct tls_credentials **ret,
                            struct failure *failure) {
    const struct tls_choice chosen = choice ? *choice : tls_choice_of_environment(OWN_ENVIRONMENT);
    _cleanup_free_ char *directory = tls_directory_of_user(&chosen);

    *ret = NULL;
    if (names_files(&chosen))
        return load_named(&chosen, ret, failure);
    return directory ? load(directory, ret, failure) : 0;
}
