/*
 * kernel: the system calls of the library, on virtual descriptors and the world's clock. The world
 * runs while a call waits. meson.build lists the functions that the linker replaces.
 */
#pragma once

#include "world.h"

/* Waits until the descriptor is readable, as a program's event loop does. Returns false if it is
 * not by `until`. */
bool kernel_wait(int fd, uint64_t until);
/* Lets time pass while the program does something else. */
void kernel_run_until(uint64_t until);
/* Lets time pass while no thread of the program runs, as after SIGSTOP. */
void kernel_suspend_until(uint64_t until);
/* If the library ends the process, `check` runs, and the seed then ends as passed. */
void kernel_on_failed_exit(void (*check)(void));
unsigned kernel_count_descriptors(void);
unsigned kernel_count_sockets(void);
