#include "raftkvctl/bulk/interruption.h"

#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

/* The message to print if the command is interrupted. It is formatted in advance, because a signal
 * handler cannot do that safely. */
static char *_Atomic report;
static const char *command_name;
static bool on_terminal;

void interruption_set(const char *format, ...) {
    char *old = report, *text;
    va_list list;
    int size;

    va_start(list, format);
    size = vasprintf(&text, format, list);
    va_end(list);
    check(size >= 0);
    report = text;
    free(old);
}

const char *interruption_text(void) {
    const char *text = report;

    return text ?: "";
}

static void print(const char *text) {
    ssize_t ignored = write(STDERR_FILENO, text, strlen(text));

    (void)ignored;
}

/* Prints how far the command got, and then lets the signal end the process. If the process exited
 * normally instead, a calling shell script would continue with its next command. */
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
    for (size_t i = 0; i < countof(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
}
