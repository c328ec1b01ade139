#include "raftkvctl/transport/login.h"

#include <string.h>
#include <unistd.h>

#include "base/token.h"
#include "library/internal.h"

struct replaced_memory *login_replaced_memory(void) {
    static struct replaced_memory memory;

    return &memory;
}

int login_new_client(const struct login *login, const char *endpoints, struct raftkv_client **ret,
                     struct failure *failure) {
    int r = raftkv_client_new(ret, endpoints);

    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s.", strerror(-r));
        return r;
    }
    raftkv_client_set_follow_members(*ret, login && login->follows_members);
    client_set_replaced_memory(*ret,
                               login && login->accepts_replaced ? NULL : login_replaced_memory());
    if (!login)
        return 0;
    raftkv_client_set_user(*ret, login->user, login->password);
    client_set_tls_choice(*ret, &login->tls);
    login_refresh(login, *ret);
    return 0;
}

void login_refresh(const struct login *login, struct raftkv_client *client) {
    if (login && login->certify)
        login->certify(login, client);
}

static int refuse_secret(const char *problem, const char *option, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s, because other users can see a command line. Enter the password at "
                       "the prompt, or use %s=PATH.",
                       problem, option);
}

/* Whether the word is this option, or an abbreviation of at least `shortest` characters. */
static bool is_option(const char *word, const char *option, size_t shortest) {
    size_t length = strcspn(word, "=");

    return length >= shortest && strncmp(word, option, length) == 0;
}

int login_check_options(char *const *argv, struct failure *failure) {
    for (int i = 1; argv[i] && strcmp(argv[i], "--") != 0; i++) {
        const char *equals = strchr(argv[i], '='), *value = equals ? equals + 1 : argv[i + 1];

        if (is_option(argv[i], "--new-user-password", strlen("--new-user")))
            return refuse_secret("--new-user-password is not supported", "--file", failure);
        /* --password is accepted if its value names a file, because it is then a valid abbreviation
         * of --password-file. */
        if (is_option(argv[i], "--password", strlen("--pa")) && value && strcmp(value, "-") != 0 &&
            access(value, F_OK) != 0)
            return refuse_secret("--password is not supported", "--password-file", failure);
    }
    return 0;
}

int login_check_user_name(const char *name, const char *option, struct failure *failure) {
    if (strchr(name, ':'))
        return refuse_secret("NAME:PASSWORD is not supported", option, failure);
    if (is_token(name))
        return refuse_secret("a token is not accepted as a user name", option, failure);
    return 0;
}
