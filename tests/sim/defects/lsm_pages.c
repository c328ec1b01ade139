/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/store/lsm/file/pages.c" // NOLINT(bugprone-suspicious-include)
