/*
 * service/watch: sends changes of keys to the clients that watch them (watcher.h). It never
 * forwards a watch: each node serves its own from what it has applied. May use the core and auth.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature watch_feature;

/* ---- private to this folder ---- */

extern const struct request_handler watch_handlers[];
