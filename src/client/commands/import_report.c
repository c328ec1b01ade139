#include "client/commands/import_report.h"

#include <inttypes.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The signal handler cannot format text. It prints one buffer while updates go to the other. */
static char texts[2][256];
static _Atomic int current;
static bool on_terminal;

void import_report_update(uint64_t written, uint64_t in_flight) {
    char *text = texts[!current], unknown[80] = "";

    if (in_flight > 0)
        snprintf(unknown, sizeof unknown, " the next %" PRIu64 " may have been,", in_flight);
    if (written > 0)
        snprintf(text, sizeof *texts,
                 "raftkvctl: The first %" PRIu64 " keys were written,%s and the rest were not. "
                 "Use --skip=%" PRIu64 " to resume.\n",
                 written, unknown, written);
    else if (in_flight > 0)
        snprintf(text, sizeof *texts,
                 "raftkvctl: The first %" PRIu64 " keys may have been written, and the rest were "
                 "not. Run the import again without --skip.\n",
                 in_flight);
    else
        snprintf(text, sizeof *texts, "raftkvctl: No key was written.\n");
    current = !current;
}

const char *import_report_text(void) {
    return texts[current];
}

static void print(const char *text) {
    ssize_t ignored = write(STDERR_FILENO, text, strlen(text));

    (void)ignored;
}

/* Ending by the signal itself lets a calling shell script stop too. */
static void on_signal(int number) {
    if (on_terminal)
        print("\n"); /* after the progress line or "^C" */
    print("raftkvctl: The import was interrupted.\n");
    print(import_report_text());
    signal(number, SIG_DFL);
    raise(number);
}

void import_report_on_signals(void) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction action = {.sa_handler = on_signal}, old;

    on_terminal = isatty(STDERR_FILENO) == 1;
    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
}
