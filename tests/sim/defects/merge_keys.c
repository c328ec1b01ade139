/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/store/lsm/merge/keys.c" // NOLINT(bugprone-suspicious-include)
