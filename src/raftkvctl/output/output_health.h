/* Prints the cluster's health, for the commands status and health. */
#pragma once

#include <json-c/json.h>

#include "raftkvctl/output/output.h"

/* Returns a copy of the verdict on the cluster's health in a node's status. If the status has
 * none, computes it from the status. */
Raftkv__V1__Health *health_of_status(const Raftkv__V1__StatusResponse *status);
void health_free(Raftkv__V1__Health **health);

/* Adds "state", "tolerated_failures" and "problems" to the object. If `health` is NULL, adds only
 * the state "unknown". */
void json_add_health(struct json_object *object, const Raftkv__V1__Health *health);
/* Prints the health for a terminal: a line with the verdict, and a line for each problem. */
void output_health(const struct output *output, const Raftkv__V1__Health *health);
/* Returns "The cluster is STATE: PROBLEM; PROBLEM." in a malloc'd string. */
char *health_sentence(const Raftkv__V1__Health *health);
/* Returns the Unix time of the cluster's last backup or archived point, or 0 if none is known. */
uint64_t last_backup_of_status(const Raftkv__V1__StatusResponse *status);
/* Prints the age of the cluster's last backup, but only on a terminal. */
void output_last_backup(const struct output *output, const Raftkv__V1__StatusResponse *status);
