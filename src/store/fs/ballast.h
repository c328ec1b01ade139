/*
 * ballast: a file in the data directory that only reserves disk space. Other programs may fill the
 * disk, but deletes, reads and restarts still need some space. A write that finds none shrinks this
 * file and is retried. These functions may be called on any lane.
 */
#pragma once

#include <stdint.h>

struct ballast;

/* Registers the ballast of a data directory, without creating the file. From now on, writes to the
 * same file system may shrink it. */
struct ballast *ballast_open(const char *directory);
/* Unregisters and frees the ballast, but leaves its file on disk. Takes NULL; returns NULL. */
struct ballast *ballast_close(struct ballast *ballast);

/* Grows the file to `size` bytes. -ENOSPC: there is not enough space, and the file is unchanged.
 * -EOPNOTSUPP: the file system cannot reserve space. */
[[nodiscard]] int ballast_build(struct ballast *ballast, uint64_t size);
/* Grows the file back to `size`, or as far as the free space allows. Call it after work that needed
 * space only briefly, before another program takes that space. */
void ballast_take_back(struct ballast *ballast, uint64_t size);
/* Reserves this many bytes for the next start. Ordinary writes cannot take them. */
void ballast_keep(struct ballast *ballast, uint64_t size);

/* The bytes that the file really occupies. */
uint64_t ballast_size(const struct ballast *ballast);
/* The bytes that writes may still take. */
uint64_t ballast_available(const struct ballast *ballast);

/* These shrink the ballast after a write to `descriptor`, or the creation of `path`, has failed for
 * lack of space. They return false if no ballast is available on that file system.
 * ballast_give_for() also returns false if the file system lacks inodes rather than blocks. */
bool ballast_give(int descriptor);
bool ballast_give_for(const char *path);
/* Lets this thread's writes take half of the bytes that ballast_keep() has reserved. This is for
 * receiving a state, which may be smaller than the current state, and so may free space. */
void ballast_use_more(bool more);
