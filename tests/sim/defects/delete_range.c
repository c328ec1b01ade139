/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/kv/delete_range.c"
