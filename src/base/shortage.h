/* shortage: distinguishes a temporary lack of resources from errors that need an administrator. */
#pragma once

#include <errno.h>

/* Whether a negative errno says that the machine or process is out of file descriptors, processes
 * or memory. */
static inline bool is_shortage(int r) {
    return r == -EMFILE || r == -ENFILE || r == -EAGAIN || r == -ENOMEM;
}

/* Whether a negative errno says that a disk is full, or that a quota on it is used up. */
static inline bool is_out_of_space(int r) {
    return r == -ENOSPC || r == -EDQUOT;
}
