/* Runs seeds of the library's simulator, each in a process of its own. */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "program.h"
#include "tests/defects/defects.h"
#include "tests/sim/symptom.h"
#include "world.h"

static int usage(void) {
    fputs("Usage: libraftkv-sim [--trace] [--defect=NAME] [--symptom=REGEX] FIRST [LAST]\n",
          stderr);
    return EXIT_FAILURE;
}

/* Returns the status from wait(2). */
static int run_seed(uint64_t seed, bool traces) {
    pid_t child;
    int status;

    fflush(stdout);
    child = fork();
    if (child == 0) {
        world_init(seed, traces);
        program_run();
        fflush(stdout);
        _exit(EXIT_SUCCESS);
    }
    check(child > 0 && waitpid(child, &status, 0) == child);
    if (WIFSIGNALED(status))
        printf("seed %" PRIu64 ": signal %d\n", seed, WTERMSIG(status));
    return status;
}

static int run_seeds(uint64_t first, uint64_t last, bool traces) {
    uint64_t failed = 0;

    for (uint64_t seed = first; seed <= last; seed++) {
        int status = run_seed(seed, traces);

        if (symptom_was_shown(status))
            return EXIT_SUCCESS;
        failed += status != 0;
    }
    if (symptom_is_chosen())
        return symptom_report_missing();
    printf("%" PRIu64 " of %" PRIu64 " seeds have failed.\n", failed, last - first + 1);
    return failed > 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

int main(int argc, char **argv) {
    static const struct option options[] = {
        {"trace", no_argument, NULL, 't'},
        {"defect", required_argument, NULL, 'd'},
        {"symptom", required_argument, NULL, 's'},
        {0},
    };
    bool traces = false;
    int option;

    while ((option = getopt_long(argc, argv, "", options, NULL)) >= 0) {
        if (option == '?' || (option == 'd' && !defects_choose(optarg)) ||
            (option == 's' && !symptom_choose(optarg)))
            return usage();
        traces |= option == 't';
    }
    if (argc - optind < 1 || argc - optind > 2)
        return usage();
    return run_seeds(strtoull(argv[optind], NULL, 10), strtoull(argv[argc - 1], NULL, 10), traces);
}
