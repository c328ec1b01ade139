#include "tests/defects/defects.h"

#include <stdio.h>
#include <string.h>

const struct defect *defect_chosen;

void defects_turn_off(void) {
    if (defect_chosen)
        *defect_chosen->is_on = false;
    defect_chosen = NULL;
}

bool defects_choose(const char *name) {
    defects_turn_off();
    for (const struct defect *defect = defect_list; defect->name; defect++)
        if (strcmp(defect->name, name) == 0) {
            defect_chosen = defect;
            *defect->is_on = true;
            return true;
        }
    if (!defect_list[0].name)
        fprintf(stderr, "This program has no defects. Use raftkv-sim-defects.\n");
    for (const struct defect *defect = defect_list; defect->name; defect++)
        fprintf(stderr, "%s\n", defect->name);
    return false;
}
