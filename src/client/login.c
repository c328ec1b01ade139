#include "client/login.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/memory.h"

int login_new_client(const struct login *login, const char *endpoints, struct raftkv_client **ret,
                     struct failure *failure) {
    int r = raftkv_client_new(ret, endpoints);

    if (r < 0)
        failure_set(failure, ERROR_UNAVAILABLE, "%s.", strerror(-r));
    else if (login)
        raftkv_client_set_user(*ret, login->user, login->password);
    return r;
}

static char *refuse(FILE *errors, const char *where, const char *wrong) {
    fprintf(errors, "raftkvctl: %s: %s\n", where, wrong);
    return NULL;
}

static char *read_from_file(const char *path, FILE *errors) {
    char line[PASSWORD_MAX + 2]; /* with the newline */
    bool is_input = strcmp(path, "-") == 0;
    FILE *file = is_input ? stdin : fopen(path, "re");
    char *password = NULL;
    size_t length;

    if (!file)
        return refuse(errors, path, strerror(errno));
    if (!fgets(line, sizeof line, file))
        line[0] = 0;
    length = strcspn(line, "\r\n");
    line[length] = 0;
    if (length == 0)
        refuse(errors, path, "there is no password in its first line.");
    else if (length > PASSWORD_MAX)
        refuse(errors, path, "the password in its first line is too long.");
    else
        password = xstrdup(line);
    explicit_bzero(line, sizeof line);
    if (!is_input)
        fclose(file);
    return password;
}

/* getpass(3) is called obsolete as programs may want it otherwise; here it does what is wanted. */
static char *read_from_terminal(const char *prompt, FILE *errors) {
    char *typed, *password;

    if (isatty(STDERR_FILENO) != 1)
        return refuse(errors, "the password",
                      "there is no terminal to ask for it; say which file "
                      "has it.");
    typed = getpass(prompt);
    if (!typed || !*typed)
        return refuse(errors, "the password", "none was given.");
    password = xstrdup(typed);
    explicit_bzero(typed, strlen(typed));
    return password;
}

char *password_read(const char *path, const char *prompt, FILE *errors) {
    return path ? read_from_file(path, errors) : read_from_terminal(prompt, errors);
}

char *password_free(char *password) {
    if (password)
        explicit_bzero(password, strlen(password));
    free(password);
    return NULL;
}
