/* confirmation: the question before a change that cannot be undone. */
#pragma once

#include <stdio.h>

/* Asks on this stream whether to continue, and reads the answer from standard input. The
 * question names the cluster, if that has a name. */
bool confirmation_ask(FILE *prompt);
