/* Controls when malloc returns freed memory to the system. */
#pragma once

/* Makes malloc keep some freed memory for reuse. Otherwise malloc would return the memory of each
 * table of recent writes and each large message to the system. The next table or message would then
 * cause a page fault for every page. */
void allocator_keep_freed(void);

/* Returns the free memory to the system now. The free end of other threads' arenas may remain. */
void allocator_trim(void);
