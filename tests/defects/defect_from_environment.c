/* Switches on the deliberate defect that $DEFECT names, before main() runs. */
#include <stdlib.h>

#include "tests/defects/defects.h"

__attribute__((constructor)) static void choose_defect(void) {
    const char *name = getenv("DEFECT");

    if (name && !defects_choose(name))
        exit(EXIT_FAILURE);
}
