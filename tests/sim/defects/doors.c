/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/node/peers/admission.c"
