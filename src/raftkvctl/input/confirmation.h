/* confirmation: the question before a change that cannot be undone. */
#pragma once

#include <stdio.h>

/* Asks on this stream whether to continue, and reads the answer from standard input. */
bool confirmation_ask(FILE *prompt);
