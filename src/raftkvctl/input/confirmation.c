#include "raftkvctl/input/confirmation.h"

#include <strings.h>

bool confirmation_ask(FILE *prompt) {
    char answer[16] = "";

    fputs("Continue? [y/N] ", prompt);
    fflush(prompt);
    if (!fgets(answer, sizeof answer, stdin))
        fputc('\n', prompt);
    return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
}
