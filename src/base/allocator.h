/* When malloc returns freed memory to the system. */
#pragma once

/* Keeps some freed memory for reuse. Otherwise malloc would return it after each table and each
 * large message, and the next one would pay a fault for every page. */
void allocator_keep_freed(void);

/* Returns the free memory to the system now. The free end of other threads' arenas may remain. */
void allocator_trim(void);
