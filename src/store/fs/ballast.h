/*
 * ballast: a file in the data directory that only reserves disk space. Other programs may fill the
 * disk, but deletes, reads and restarts still need some space. A write that finds none shrinks this
 * file and is retried. These functions may be called on any lane.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct ballast;

/* Registers the ballast of a data directory, without creating the file. From now on, writes to the
 * same file system may shrink it. */
struct ballast *ballast_open(const char *directory);
/* Keeps the file. Takes NULL; returns NULL. */
struct ballast *ballast_close(struct ballast *ballast);

/* Grows the file to `size` bytes. -ENOSPC: it is unchanged. -EOPNOTSUPP: the file system does not
 * support fallocate(). */
int ballast_build(struct ballast *ballast, uint64_t size);
/* After work that needed space only briefly: grows the file to its former size, or as far as it
 * can, before another program takes that space. */
void ballast_take_back(struct ballast *ballast, uint64_t size);
/* Reserves this many bytes for the next start. Ordinary writes cannot take them. */
void ballast_keep(struct ballast *ballast, uint64_t size);

uint64_t ballast_size(const struct ballast *ballast);
/* The bytes that writes may still take. */
uint64_t ballast_available(const struct ballast *ballast);

/* Shrink the ballast after a write to this descriptor, or the creation of this path, has found no
 * space. Return false if no ballast is available on that file system, or if it lacks inodes rather
 * than blocks. */
bool ballast_give(int descriptor);
bool ballast_give_for(const char *path);
/* Lets this thread's writes take half of the reserve for the next start. This is for an incoming
 * state, which may be smaller than the current one, and so may free space. */
void ballast_use_more(bool more);
