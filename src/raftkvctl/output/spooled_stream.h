/* spooled_stream: output to a pipe that does not hold up the writer for long. Once the reader has
 * cost the writer a second, the rest goes to a temporary file, and fclose() delivers that. */
#pragma once

#include <stdio.h>

/* Returns `target` itself unless it is a pipe or a socket. Closing any other result leaves `target`
 * open. */
FILE *spooled_stream_open(FILE *target);
