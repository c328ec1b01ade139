/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/service/lease/checkpoints.c" // NOLINT(bugprone-suspicious-include)
