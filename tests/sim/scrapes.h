/* Scrapes the metrics of a machine whose disk has become slow. They must still arrive in time. */
#pragma once

struct machine;

/* Sets two shared settings on a node that has started. One of them differs on each node. */
void scrapes_prepare(struct machine *machine);
/* Starts a scrape. Also turns on the sampling of slow requests, until the node restarts. */
void scrapes_begin(struct machine *machine);
/* Checks that no scrape is overdue. Call it after the node's timers have run. */
void scrapes_check(struct machine *machine);
void scrapes_lose(struct machine *machine);
