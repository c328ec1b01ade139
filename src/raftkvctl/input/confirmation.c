#include "raftkvctl/input/confirmation.h"

#include <strings.h>

#include "raftkvctl/output/cluster_name.h"

bool confirmation_ask(FILE *prompt) {
    char answer[16] = "";

    if (cluster_name())
        fprintf(prompt, "Cluster: %s. ", cluster_name());
    fputs("Continue? [y/N] ", prompt);
    fflush(prompt);
    if (!fgets(answer, sizeof answer, stdin))
        fputc('\n', prompt);
    return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
}
