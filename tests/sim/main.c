/*
 * raftkv-sim: whole nodes in virtual time, from a seed that replays. Each seed runs in a process of
 * its own, so that none leaves traces in the next, and a broken invariant ends one seed only.
 */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/defects/defects.h"
#include "excuses.h"
#include "faults.h"
#include "figures.h"
#include "images.h"
#include "seed.h"
#include "symptom.h"
#include "world.h"

static struct {
    uint64_t first, last;
    unsigned minutes; /* of real time; 0: all seeds */
    unsigned jobs;
    unsigned seconds; /* of virtual time with faults */
    bool trace, quiet, images;
    const char *faults;
    const char *defect;
} options = {.first = 1, .last = 1, .jobs = 1, .seconds = 60};

/* What the parent and the output keep has a fixed place: a seed finds the same heap whether it is
 * traced or not, and whatever ran before it. */
static char output[64 * 1024];
static struct figures *sum;   /* of the seeds that found nothing */
static uint64_t failed[1000]; /* seeds, the first ones */
static size_t failed_count;
static bool has_symptom;

/* In bytes that lie in the same place in every run. */
static uint64_t real_seconds(void) {
    struct timespec now;

    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec;
}

static _Noreturn void run(uint64_t seed) {
    struct figures figures;

    /* A seed is short: giving memory back and getting it anew costs more than it does. */
    mallopt(M_MMAP_THRESHOLD, 1 << 30);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    seed_run(seed, options.seconds, options.trace, &figures);
    figures_add(sum, &figures);
    if (!options.quiet) {
        printf("seed %" PRIu64 ": ", seed);
        figures_print(&figures);
        printf("\nhash: %016" PRIx64 "\n", record_hash());
    } else if (options.first == options.last) {
        printf("hash: %016" PRIx64 "\n", record_hash());
    }
    fflush(stdout);
    _Exit(EXIT_SUCCESS);
}

static void print_failed(uint64_t seed) {
    printf("FAILED: seed %" PRIu64 "; replay: raftkv-sim%s --seed=%" PRIu64 " --seconds=%u", seed,
           options.defect ? "-defects" : "", seed, options.seconds);
    if (options.faults)
        printf(" --faults=%s", options.faults);
    if (options.images)
        printf(" --images");
    if (options.defect)
        printf(" --defect=%s", options.defect);
    printf("\n");
    fflush(stdout);
}

static void wait_for_one(pid_t *running, uint64_t *seeds, unsigned *count) {
    int status;
    pid_t pid = wait(&status);

    for (unsigned i = 0; i < *count; i++) {
        if (running[i] != pid)
            continue;
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
            print_failed(seeds[i]);
            if (failed_count < sizeof failed / sizeof *failed)
                failed[failed_count] = seeds[i];
            failed_count++;
        }
        has_symptom |= symptom_was_shown(status);
        running[i] = running[--*count];
        seeds[i] = seeds[*count];
        return;
    }
}

/* What a run is remembered by. */
static void summarise(uint64_t seeds, uint64_t seconds) {
    printf("%" PRIu64 " seeds from %" PRIu64 " on, %zu failed, %" PRIu64 " s; the others: ", seeds,
           options.first, failed_count, seconds);
    figures_print(sum);
    printf("\n");
    for (size_t i = 0; i < failed_count && i < sizeof failed / sizeof *failed; i++)
        print_failed(failed[i]);
}

static int run_all(void) {
    uint64_t begun = real_seconds(), done = 0, seed;
    pid_t running[64];
    uint64_t seeds[64];
    unsigned count = 0;

    sum = figures_share();
    for (seed = options.first; seed <= options.last && !has_symptom; seed++) {
        if (options.minutes && real_seconds() - begun >= options.minutes * 60u)
            break;
        fflush(stdout);
        seeds[count] = seed;
        running[count] = fork();
        if (running[count] == 0)
            run(seed);
        if (running[count] < 0) {
            perror("fork");
            return EXIT_FAILURE;
        }
        done++;
        if (++count == options.jobs)
            wait_for_one(running, seeds, &count);
    }
    while (count > 0)
        wait_for_one(running, seeds, &count);
    if (symptom_is_chosen())
        return has_symptom ? EXIT_SUCCESS : symptom_report_missing();
    if (options.last > options.first)
        summarise(done, real_seconds() - begun);
    return excuses_are_rare(sum) && failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

static _Noreturn void usage(FILE *file, int status) {
    fputs("raftkv-sim [--seed=N | --seeds=A..B] [--minutes=M] [--seconds=S] [--jobs=J] [--trace] "
          "[--quiet] [--faults=KIND,...] [--images] [--defect=NAME] [--symptom=REGEX]\n"
          "Kinds of faults: ",
          file);
    faults_print_kinds(file);
    fputs("\n", file);
    exit(status);
}

static void take_option(int option) {
    switch (option) {
    case 's':
        options.first = options.last = strtoull(optarg, NULL, 10);
        break;
    case 'r':
        if (sscanf(optarg, "%" SCNu64 "..%" SCNu64, &options.first, &options.last) != 2)
            usage(stderr, 2);
        break;
    case 'm':
        options.minutes = (unsigned)strtoul(optarg, NULL, 10);
        break;
    case 'd':
        options.seconds = (unsigned)strtoul(optarg, NULL, 10);
        break;
    case 'j':
        options.jobs = (unsigned)strtoul(optarg, NULL, 10);
        if (options.jobs < 1 || options.jobs > 64)
            usage(stderr, 2);
        break;
    case 't':
        options.trace = true;
        break;
    case 'q':
        options.quiet = true;
        break;
    case 'x':
        if (!defects_choose(optarg))
            exit(2);
        options.defect = optarg;
        break;
    case 'k':
        if (!faults_choose(optarg))
            usage(stderr, 2);
        options.faults = optarg;
        break;
    case 'i':
        options.images = true;
        images_force();
        break;
    case 'f':
        if (!symptom_choose(optarg))
            exit(2);
        break;
    case 'h':
        usage(stdout, EXIT_SUCCESS);
    default:
        usage(stderr, 2);
    }
}

int main(int argc, char **argv) {
    static const struct option longs[] = {
        {"seed", required_argument, NULL, 's'},    {"seeds", required_argument, NULL, 'r'},
        {"minutes", required_argument, NULL, 'm'}, {"seconds", required_argument, NULL, 'd'},
        {"jobs", required_argument, NULL, 'j'},    {"trace", no_argument, NULL, 't'},
        {"quiet", no_argument, NULL, 'q'},         {"defect", required_argument, NULL, 'x'},
        {"faults", required_argument, NULL, 'k'},  {"symptom", required_argument, NULL, 'f'},
        {"help", no_argument, NULL, 'h'},          {"images", no_argument, NULL, 'i'},
        {0},
    };
    int option;

    world_fix_addresses(argv);
    setvbuf(stdout, output, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, sizeof output);
    while ((option = getopt_long(argc, argv, "", longs, NULL)) >= 0)
        take_option(option);
    return run_all();
}
