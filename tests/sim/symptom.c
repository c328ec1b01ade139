#include "symptom.h"

#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

enum { EXIT_SYMPTOM = 42, EXIT_INVALID_PATTERN };

static const char *chosen;

int symptom_exit_status(const char *message) {
    regex_t expression;
    bool matches;

    if (!chosen)
        return EXIT_FAILURE;
    if (regcomp(&expression, chosen, REG_EXTENDED | REG_NOSUB) != 0)
        return EXIT_INVALID_PATTERN;
    matches = regexec(&expression, message, 0, NULL, 0) == 0;
    regfree(&expression);
    return matches ? EXIT_SYMPTOM : EXIT_FAILURE;
}

/* The pattern is compiled in a child process, so that this process's heap is unchanged. A seed must
 * start with the same heap when it is replayed. */
bool symptom_choose(const char *pattern) {
    pid_t child;
    int status;

    chosen = pattern;
    child = fork();
    if (child == 0)
        _exit(symptom_exit_status(""));
    check(child > 0 && waitpid(child, &status, 0) == child);
    if (WEXITSTATUS(status) == EXIT_FAILURE)
        return true;
    fprintf(stderr, "Invalid symptom \"%s\". Give a regular expression for one message.\n",
            pattern);
    return false;
}

bool symptom_is_chosen(void) {
    return chosen;
}

bool symptom_was_shown(int status) {
    return WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SYMPTOM;
}

int symptom_report_missing(void) {
    printf("No seed has failed with the symptom \"%s\".\n", chosen);
    return EXIT_FAILURE;
}
