/* worker: a program that takes its lock without a callback, and then does blocking work. The
 * library's thread must keep the lock, or end the process. */
#pragma once

#include "library/raftkv.h"

void worker_run(struct raftkv_client *client);
