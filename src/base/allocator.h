/* When malloc returns freed memory to the system. */
#pragma once

/* Keeps some freed memory for reuse. Otherwise malloc would return it after each table and each
 * large message, and the next one would pay a fault for every page. */
void allocator_keep_freed(void);

/* Returns what is free now. Of other threads' arenas, the free end may remain. */
void allocator_trim(void);
