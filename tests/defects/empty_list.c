/* The list of defects for raftkv-sim, which is built from the unchanged sources. */
#include "tests/defects/defects.h"

const struct defect defect_list[] = {{0}};
