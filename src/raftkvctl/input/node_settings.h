/* node_settings: reads the configurations of this machine's nodes, for a bug report. Comments,
 * unknown keys and invalid lines may hold secrets, so only the values that apply are printed. */
#pragma once

#include <stdio.h>

/* Prints every key of every node, and the places of errors. Returns the number of nodes, or -EACCES
 * if a file cannot be read. */
[[nodiscard]] int node_settings_print(FILE *file);
