/*
 * ballast: a file in the data directory whose blocks are allocated and hold nothing. Other programs
 * may fill the disk; deletions, reads and restarts need some space all the same. So a write that
 * finds none gives up a part of this file and is tried again. On any lane.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct ballast;

/* What is there of it in that data directory; nothing is made. From now on writes to the same file
 * system take from it. */
struct ballast *ballast_open(const char *directory);
/* The file stays. Takes NULL; returns NULL. */
struct ballast *ballast_close(struct ballast *ballast);

/* Allocates what it lacks to have so many bytes. -ENOSPC: nothing has changed; -EOPNOTSUPP: the
 * file system can't do that. */
int ballast_build(struct ballast *ballast, uint64_t size);
/* So many bytes stay for the next start, whatever finds no space until then. */
void ballast_keep(struct ballast *ballast, uint64_t size);

uint64_t ballast_size(const struct ballast *ballast);
/* What writes may still take from it. */
uint64_t ballast_available(const struct ballast *ballast);

/* For a write to this file, or the making of a file with this path, that found no space. False:
 * there is nothing to give up on its file system, or that lacks inodes instead. */
bool ballast_give(int descriptor);
bool ballast_give_for(const char *path);
/* What this thread writes may take half of what stays for the next start, as it may bring the space
 * that the node lacks. */
void ballast_use_more(bool more);
