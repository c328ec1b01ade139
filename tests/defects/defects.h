/* Turns one deliberate defect on while a test runs. README.md explains how defects are described.
 */
#pragma once

struct defect {
    const char *name;
    const char *variant; /* the part of the scenario that finds the defect, or "" */
    bool *is_on;
};

/* generate.py writes this list. It ends with a row without a name. */
extern const struct defect defect_list[];

/* The defect that is turned on, or NULL. */
extern const struct defect *defect_chosen;

/* Turns this defect on and all others off. If the program has no such defect, lists the defects on
 * standard error and returns false. */
bool defects_choose(const char *name);

void defects_turn_off(void);
