/* Runs the seeds FIRST to LAST of a scenario. If a SYMPTOM is given, one of the seeds has to fail
 * with that symptom. If only one seed is run, its events are traced. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "advice.h"
#include "base/check.h"
#include "tests/defects/defects.h"
#include "oracle.h"
#include "scenario.h"
#include "store/fs/hooks.h"
#include "symptom.h"
#include "world.h"

/* Runs a seed in a child process, and returns the child's status from wait(). */
static int run_seed(unsigned long seed, bool trace) {
    pid_t child = fork();
    int status;

    check(child >= 0);
    if (child == 0) {
        store_hooks_init();
        world_init(seed, trace);
        oracle_init();
        scenario_run();
        fflush(NULL);
        _exit(EXIT_SUCCESS); /* crashed nodes leave Berkeley DB's memory behind */
    }
    check(waitpid(child, &status, 0) == child);
    return status;
}

int main(int argc, char **argv) {
    bool has_defect = argc >= 4, has_failed = false;
    unsigned long first, last;

    if (argc < 3 || argc > 5 || (has_defect && !defects_choose(argv[3])) ||
        (argc == 5 && !symptom_choose(argv[4]))) {
        fprintf(stderr, "Usage: %s FIRST LAST [DEFECT [SYMPTOM]]\n", argv[0]);
        return 2;
    }
    world_fix_addresses(argv);
    first = strtoul(argv[1], NULL, 10);
    last = strtoul(argv[2], NULL, 10);
    advice_watch_journal();
    for (unsigned long seed = first; seed <= last; seed++) {
        int status = run_seed(seed, first == last);

        if (status == 0)
            continue;
        printf("Seed %lu fails; replay it with: %s %lu %lu %s\n", seed, argv[0], seed, seed,
               has_defect ? argv[3] : "");
        fflush(stdout); /* otherwise the next child prints the buffered text again */
        if (symptom_was_shown(status))
            return EXIT_SUCCESS;
        has_failed = true;
    }
    if (symptom_is_chosen())
        return symptom_report_missing();
    return has_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
