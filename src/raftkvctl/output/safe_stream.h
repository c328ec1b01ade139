/* safe_stream: messages may quote file names, input and text from other machines. This stream keeps
 * such text from controlling the user's terminal. */
#pragma once

#include <stdio.h>

/*
 * Returns an unbuffered stream that writes to `target`, with invalid UTF-8 and all control
 * characters except newline escaped. Closing it leaves `target` open.
 */
FILE *safe_stream_open(FILE *target);
