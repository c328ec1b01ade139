#include "raftkvctl/process/user_program.h"

#include <errno.h>
#include <spawn.h>
#include <unistd.h>
#include <wordexp.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/without_const.h"

static int spawn(const struct user_program *program, char *const *words, pid_t *ret) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    int r;

    check(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    check(posix_spawn_file_actions_adddup2(&actions, program->input, STDIN_FILENO) == 0 &&
          posix_spawn_file_actions_adddup2(&actions, program->output, STDOUT_FILENO) == 0);
    check(posix_spawnattr_setsigmask(&attributes, &program->mask) == 0 &&
          posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK) == 0);
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, the exit status would be lost */
    r = posix_spawnp(ret, words[0], &actions, &attributes, words, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return -r;
}

int user_program_start(const struct user_program *program, const char *command_line, pid_t *ret) {
    _cleanup_free_ char **words = NULL;
    wordexp_t split;
    int r;

    if (strlen(command_line) > USER_PROGRAM_SIZE_MAX)
        return -E2BIG;
    if (wordexp(command_line, &split, WRDE_NOCMD) != 0)
        return -EINVAL;
    words = xcalloc(split.we_wordc + 2, sizeof *words);
    memcpy(words, split.we_wordv, split.we_wordc * sizeof *words);
    words[split.we_wordc] = without_const(program->argument);
    r = split.we_wordc > 0 ? spawn(program, words, ret) : -EINVAL;
    wordfree(&split);
    return r;
}

int user_program_start_any(const struct user_program *program, const char *const *names,
                           pid_t *ret) {
    int r = -ENOENT;

    for (; *names && r == -ENOENT; names++)
        r = user_program_start(program, *names, ret);
    return r;
}

const char *user_program_error(int r) {
    return r == -EINVAL ? "expected a program and its arguments, without pipes or redirections"
                        : strerror(-r);
}
