/* The same file, with the deliberate defects of base/defect.h. */
#include "../../../src/service/core/write_queue.c"
