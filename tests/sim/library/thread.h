/*
 * thread: the library's thread that keeps locks. It is a real thread, but it and the program take
 * turns: it runs only while the program waits, and only until its next poll(). So a seed always
 * does the same.
 */
#pragma once

#include <poll.h>

/* For the thread: lets the program go on until one of the descriptors is ready. */
void thread_wait(struct pollfd *entries, nfds_t count);
/* For the program: runs the thread until it waits again, if `is_ready` accepts a descriptor for
 * which it waits. Returns whether it ran. Does nothing if the thread itself calls it. */
bool thread_run(bool (*is_ready)(struct pollfd *entry));
bool thread_has_ended(void);
