/* shortage: distinguishes a temporary lack of resources from errors that need an administrator. */
#pragma once

#include <errno.h>
#include <stdbool.h>

/* Whether a negative errno says that the machine or process is out of file descriptors, processes
 * or memory. */
static inline bool is_shortage(int r) {
    return r == -EMFILE || r == -ENFILE || r == -EAGAIN || r == -ENOMEM;
}
