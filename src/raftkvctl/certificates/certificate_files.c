#include "raftkvctl/certificates/certificate_files.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/environment.h"
#include "config/parser.h"
#include "tls/user.h"

#define AUTHORITY "authority" /* the name of the CA's subdirectory */
#define IN_HOME ".config/raftkv"

/* Sets *ret to the directory `given`, or else to `usual`, which is NULL if the account has no home
 * directory. */
static int choose_directory(const char *given, const char *usual, char **ret,
                            struct failure *failure) {
    if (given && *given && strcmp(given, TLS_OF_NOBODY) != 0)
        *ret = xstrdup(given);
    else if (usual)
        *ret = xstrdup(usual);
    else
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Your account has no home directory for your files. Use --directory=.");
    return 0;
}

int certificate_directory_of_user(const char *given, char **ret, struct failure *failure) {
    _cleanup_free_ char *home = home_directory(OWN_ENVIRONMENT);
    _cleanup_free_ char *usual = home ? xasprintf("%s/" IN_HOME, home) : NULL;

    return choose_directory(given, usual, ret, failure);
}

/* Sets *ret to $RAFTKV_TLS, or else to a directory in the caller's own home. A certificate that a
 * set-up command creates for root must not end up in another user's home. */
static int directory_of_caller(char **ret, struct failure *failure) {
    _cleanup_free_ char *usual = path_in_own_home(IN_HOME);

    return choose_directory(getenv("RAFTKV_TLS"), usual, ret, failure);
}

static bool node_file_exists(const char *node, const char *suffix) {
    _cleanup_free_ char *path = xasprintf(CONFIG_DIRECTORY "/%s%s", node, suffix);

    return access(path, F_OK) == 0;
}

static bool has_files(const char *node) {
    return node_file_exists(node, "") || node_file_exists(node, ".conf");
}

bool certificate_name_is_reserved(const char *name) {
    return strcmp(name, AUTHORITY) == 0 || strcmp(name, "client") == 0;
}

int certificate_directory(const struct arguments *arguments, const struct subject *identity,
                          char **ret, struct failure *failure) {
    struct member_identifier identifier;
    char member[MEMBER_NAME_MAX + 1];

    if (arguments->directory) {
        *ret = xstrdup(arguments->directory);
        return 0;
    }
    if (identity->kind == CERTIFICATE_USER && !identity->name)
        return directory_of_caller(ret, failure);
    if (identity->kind == CERTIFICATE_USER)
        return certificate_directory_of_user(getenv("RAFTKV_TLS"), ret, failure);
    if (identity->kind == CERTIFICATE_AUTHORITY) {
        *ret = xstrdup(CONFIG_AUTHORITY_DIRECTORY);
        return 0;
    }
    if (certificate_name_is_reserved(identity->name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           CONFIG_DIRECTORY
                           "/%s is reserved; choose another name or use --directory=.",
                           identity->name);
    check(member_name_of_certificate(identity->name, member)); /* subject_check() has passed */
    identifier = member_name_identifier(member);
    *ret = xasprintf(CONFIG_DIRECTORY "/%s",
                     !has_files(member) && has_files(identifier.text) ? identifier.text : member);
    return 0;
}

int certificate_directory_link(const char *common_name, struct failure *failure) {
    struct member_identifier identifier = member_name_identifier(common_name);
    _cleanup_free_ char *link = xasprintf(CONFIG_DIRECTORY "/%s", identifier.text);
    int r;

    if (!member_name_valid(identifier.text) || !node_file_exists(common_name, "") ||
        node_file_exists(common_name, ".conf") || has_files(identifier.text))
        return 0;
    if (symlink(common_name, link) == 0 || errno == EEXIST)
        return 0;
    r = -errno;
    failure_set(failure, ERROR_INTERNAL, "%s: %s", link, strerror(-r));
    return r;
}

const char *authority_directory(const struct arguments *arguments) {
    return arguments->authority ? arguments->authority : CONFIG_AUTHORITY_DIRECTORY;
}

int owner_take_groups(const struct stat *owned) {
    const struct passwd *user = getpwuid(owned->st_uid);
    gid_t group = user ? user->pw_gid : owned->st_gid;

    if ((user ? initgroups(user->pw_name, group) : setgroups(0, NULL)) < 0)
        return -1;
    return setegid(group);
}
