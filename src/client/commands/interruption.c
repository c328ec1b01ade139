#include "client/commands/interruption.h"

#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The signal handler cannot format text. It prints one buffer while updates go to the other. */
static char texts[2][256];
static _Atomic int current;
static const char *command_name;
static bool on_terminal;

void interruption_set(const char *format, ...) {
    va_list list;

    va_start(list, format);
    vsnprintf(texts[!current], sizeof *texts, format, list);
    va_end(list);
    current = !current;
}

const char *interruption_text(void) {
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
    print("raftkvctl: The ");
    print(command_name);
    print(" was interrupted.\n");
    print(interruption_text());
    signal(number, SIG_DFL);
    raise(number);
}

void interruption_catch_signals(const char *command) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction action = {.sa_handler = on_signal}, old;

    command_name = command;
    on_terminal = isatty(STDERR_FILENO) == 1;
    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
}
