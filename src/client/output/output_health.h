/* The cluster's health, for status and health. */
#pragma once

#include <json-c/json.h>

#include "client/output/output.h"

/* Returns a copy of the node's verdict, or computes it if the node is too old to send one. */
Raftkv__V1__Health *health_of_status(const Raftkv__V1__StatusResponse *status);
void health_free(Raftkv__V1__Health **health);

/* Adds "state", "tolerated_failures" and "problems" to the object; for NULL, only the state
 * "unknown". */
void json_add_health(struct json_object *object, const Raftkv__V1__Health *health);
/* For a terminal: a line with the verdict, and one for each problem. */
void output_health(const struct output *output, const Raftkv__V1__Health *health);
/* Returns "The cluster is STATE: PROBLEM; PROBLEM." in a malloc'd string. */
char *health_sentence(const Raftkv__V1__Health *health);
/* Prints its age, but only on a terminal. */
void output_last_backup(const struct output *output, const Raftkv__V1__StatusResponse *status);
