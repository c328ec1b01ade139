#include "raftkvctl/input/password.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "base/check.h"
#include "base/escape.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/token.h"
#include "base/utf8.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/notice.h"

/* A line without its newline. One that fills the buffer is too long for a password. */
struct line {
    char text[PASSWORD_MAX + sizeof(UTF8_BOM "\r\n")];
    size_t size;
};

static void line_wipe(struct line *line) {
    explicit_bzero(line, sizeof *line);
}

/* Reads one line, byte by byte, because the rest of standard input belongs to the command. Returns
 * -EINTR if the descriptor `interrupt` becomes readable. `interrupt` may be -1. */
static int read_line(int fd, int interrupt, struct line *line) {
    struct pollfd polled[] = {{.fd = fd, .events = POLLIN}, {.fd = interrupt, .events = POLLIN}};

    line_wipe(line);
    while (line->size < sizeof line->text - 1) {
        char byte;
        ssize_t n;

        if (poll(polled, 2, -1) < 0)
            return -errno;
        if (polled[1].revents)
            return -EINTR;
        n = read(fd, &byte, 1);
        if (n < 0)
            return -errno;
        if (n == 0 || byte == '\n')
            break;
        line->text[line->size++] = byte;
    }
    return 0;
}

static char *refuse(struct failure *failure, const char *source, const char *reason) {
    failure_set(failure, ERROR_INVALID_ARGUMENT, "%s: %s.", source, reason);
    return NULL;
}

static bool is_valid(const char *password, const char *source, struct failure *failure) {
    size_t size = strlen(password);

    if (size == 0)
        refuse(failure, source, "the password is empty");
    else if (size > PASSWORD_MAX)
        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "%s: the password is too long; the limit is %d bytes.", source, PASSWORD_MAX);
    else if (!utf8_is_text((const uint8_t *)password, size))
        refuse(failure, source, "the password is not valid UTF-8");
    else
        return true;
    return false;
}

/* ---- files ---- */

/*
 * Returns the password in a line from a file. Earlier releases set passwords that included the
 * file's byte order mark, or that ended at its first NUL or CR, and such files must still work for
 * logging in. So for a login, this function cuts the line at a NUL or CR, with a warning. It keeps
 * the byte order mark, because the library tries the password with and without it.
 */
static char *parse_line(struct line *line, const char *source, bool is_new,
                        struct failure *failure) {
    const char *password = utf8_skip_bom(line->text);
    size_t end = strcspn(line->text, "\r");

    if (utf16_is_likely(line->text, line->size))
        return refuse(failure, source, "the file is encoded in UTF-16; save it as UTF-8");
    if (end + strspn(line->text + end, "\r") < line->size) {
        const char *what = line->text[end] ? "carriage return" : "NUL byte";

        if (is_new) {
            failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "%s: the password contains a %s; it must be one line of UTF-8 text.",
                        source, what);
            return NULL;
        }
        if (failure)
            warning("%s: the password contains a %s; the rest of the line is ignored.", source,
                    what);
    }
    line->text[end] = 0;
    if (!is_valid(password, source, failure))
        return NULL;
    return xstrdup(is_new ? password : line->text);
}

static char *read_from_file(const char *path, bool is_new, struct failure *failure) {
    _cleanup_(line_wipe) struct line line = {0};
    bool is_input = strcmp(path, "-") == 0;
    const char *source = is_input ? "standard input" : path;
    int fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int r = fd < 0 ? -errno : read_line(fd, -1, &line);

    if (fd >= 0 && !is_input)
        close(fd);
    if (r < 0 && is_token(path))
        return refuse(failure, "password file",
                      "expected the path of a file, not the token itself");
    /* Do not quote the path in the message, because it may be the password itself. */
    if (r == -ENOENT && path[0] != '/')
        return refuse(failure, "password file", strerror(-r));
    if (r < 0)
        return refuse(failure, source, strerror(-r));
    return parse_line(&line, source, is_new, failure);
}

/* ---- the terminal ---- */

/* Prints the prompt, and reads a line with echo turned off. Signals stay pending until echo is
 * restored, and then have their usual effect. Returns -EINTR if the process survives a signal, as
 * after Ctrl-Z. getpass(3) is not used, because it would make Ctrl-C part of the password. */
static int prompt_once(int fd, const char *prompt, struct line *line) {
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP};
    struct termios saved, silent;
    sigset_t signals, mask;
    bool is_terminal;
    int pending, r;

    /* If the process is a background job, tcdrain() stops it. That must happen before its signals
     * are blocked, so that the stopped job can still be killed. */
    tcdrain(fd);
    is_terminal = tcgetattr(fd, &saved) == 0;
    sigprocmask(SIG_BLOCK, NULL, &mask);
    sigemptyset(&signals);
    for (size_t i = 0; i < countof(numbers); i++)
        if (!sigismember(&mask, numbers[i]))
            sigaddset(&signals, numbers[i]);
    pending = signalfd(-1, &signals, SFD_CLOEXEC);
    if (pending < 0)
        return -errno;
    sigprocmask(SIG_BLOCK, &signals, NULL);
    if (is_terminal) {
        silent = saved;
        silent.c_lflag &= ~(tcflag_t)(ECHO | ECHONL);
        tcsetattr(fd, TCSAFLUSH, &silent);
    }
    fputs(prompt, stderr);
    r = read_line(fd, pending, line);
    if (is_terminal)
        tcsetattr(fd, TCSAFLUSH, &saved);
    fputc('\n', stderr);
    close(pending);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    return r;
}

/* Prompts for a password. `option` is the option that names a password file, which the error
 * message recommends if there is no terminal. */
static char *read_from_terminal(const char *prompt, const char *option, struct failure *failure) {
    _cleanup_(line_wipe) struct line line = {0};
    int fd, r;

    if (isatty(STDERR_FILENO) != 1) {
        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "there is no terminal to prompt for the password; use %s=PATH.", option);
        return NULL;
    }
    fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
    do
        r = prompt_once(fd >= 0 ? fd : STDIN_FILENO, prompt, &line);
    while (r == -EINTR);
    if (fd >= 0)
        close(fd);
    if (r < 0)
        return refuse(failure, "terminal", strerror(-r));
    if (strlen(line.text) < line.size)
        return refuse(failure, "terminal", "the password contains a NUL byte");
    return is_valid(line.text, "terminal", failure) ? xstrdup(line.text) : NULL;
}

static char *read_once(const char *path, const char *user, const char *option, bool is_new,
                       struct failure *failure) {
    _cleanup_free_ char *prompt =
        cluster_name() ? xasprintf("Password of %s in cluster %s: ", user, cluster_name())
                       : xasprintf("Password of %s: ", user);

    return path ? read_from_file(path, is_new, failure)
                : read_from_terminal(prompt, option, failure);
}

char *password_read(const char *path, const char *user, struct failure *failure) {
    return read_once(path, user, "--password-file", false, failure);
}

char *password_read_again(const char *path) {
    struct stat found;

    if (!path || strcmp(path, "-") == 0 || stat(path, &found) < 0 || !S_ISREG(found.st_mode))
        return NULL;
    return read_from_file(path, false, NULL);
}

/* Removes the padding of a new password that is a token. `path` is NULL for the terminal. */
static char *unpad(char *password, const char *path) {
    char token[TOKEN_LENGTH + 1];

    if (!password)
        return NULL;
    if (token_unpad(password, token))
        memcpy(password, token, sizeof token);
    else if (path && (strchr(" \t", password[0]) || strchr(" \t", password[strlen(password) - 1])))
        warning("%s: the password starts or ends with white space.",
                strcmp(path, "-") == 0 ? "standard input" : path);
    explicit_bzero(token, sizeof token);
    return password;
}

char *password_read_new(const char *path, const char *user, const char *option,
                        struct failure *failure) {
    char *password = read_once(path, user, option, true, failure), *again;

    if (!password || path)
        return unpad(password, path);
    again = read_from_terminal("The same again: ", option, failure);
    if (again && strcmp(password, again) != 0) {
        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "the passwords do not match; nothing was changed.");
        again = password_free(again);
    }
    password_free(password);
    return unpad(again, NULL);
}

char *password_generate(void) {
    char *token = xmalloc(TOKEN_LENGTH + 1);
    uint8_t bits[TOKEN_RANDOM_BYTES];

    check(getentropy(bits, sizeof bits) == 0);
    strcpy(token, TOKEN_PREFIX);
    text_put_hex(token + TOKEN_PREFIX_LENGTH, bits, sizeof bits);
    return token;
}

char *password_free(char *password) {
    if (password)
        explicit_bzero(password, strlen(password));
    free(password);
    return NULL;
}
