/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/store/state/view.c" // NOLINT(bugprone-suspicious-include)
