/*
 * verifier: in a third of the seeds, an administrator compares the members and adds up their keys,
 * and nodes publish etcd URLs. No fault damages data unnoticed, so no member may ever differ.
 */
#pragma once

#include "machine.h"

/* Call it before the first machine starts. */
void verifier_start(uint64_t seed);
void verifier_stop(void);
/* Configures a node that has just been opened. */
void verifier_prepare(struct machine *machine);
/* Whether a member still lacks the current URL of another. */
bool verifier_urls_missing(void);
