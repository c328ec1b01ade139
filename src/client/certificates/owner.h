/* What root needs to act as the user who owns a directory. */
#pragma once

#include <sys/stat.h>

/* Replaces the supplementary and effective groups of the process with those of the file's owner. An
 * owner without an account gets only the file's group. Returns 0, or -1 and sets errno. */
int owner_take_groups(const struct stat *owned);
