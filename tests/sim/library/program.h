/* program: uses the library as a service does, and checks what the library promises. */
#pragma once

/* Runs the world's seed to its end. A failed check ends the process. */
void program_run(void);
