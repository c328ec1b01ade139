#include "client/certificates/certificate_files.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "config/parser.h"
#include "tls/user.h"

#define AUTHORITY "authority" /* a folder in it */

static int directory_of_user(char **ret, struct failure *failure) {
    const char *given = getenv("RAFTKV_TLS"), *home = getenv("HOME");

    if (given && *given && strcmp(given, TLS_OF_NOBODY) != 0)
        *ret = xstrdup(given);
    else if (home && *home)
        *ret = xasprintf("%s/.config/raftkv", home);
    else
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "Neither $RAFTKV_TLS nor $HOME names a directory for your files. Use --directory=.");
    return 0;
}

int certificate_directory(const struct arguments *arguments, const struct identity *identity,
                          char **ret, struct failure *failure) {
    char member[MEMBER_NAME_MAX + 1];

    if (arguments->directory) {
        *ret = xstrdup(arguments->directory);
        return 0;
    }
    if (identity->kind == CERTIFICATE_USER)
        return directory_of_user(ret, failure);
    if (identity->kind == CERTIFICATE_AUTHORITY) {
        *ret = xstrdup(CONFIG_DIRECTORY "/" AUTHORITY);
        return 0;
    }
    /* These directories belong to the CA and to the clients of this machine. */
    if (strcmp(identity->name, AUTHORITY) == 0 || strcmp(identity->name, "client") == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           CONFIG_DIRECTORY
                           "/%s is reserved; choose another name or use --directory=.",
                           identity->name);
    check(member_name_of_host(identity->name, member)); /* identity_check() has passed */
    *ret = xasprintf(CONFIG_DIRECTORY "/%s", member);
    return 0;
}

const char *authority_directory(const struct arguments *arguments) {
    return arguments->authority ? arguments->authority : CONFIG_DIRECTORY "/" AUTHORITY;
}
