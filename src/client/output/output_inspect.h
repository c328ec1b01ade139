/* The output of verify and usage. raftkvctl(1) describes the JSON. */
#pragma once

#include "client/output/output.h"

void output_verdicts(const struct output *output, const Raftkv__V1__VerifyResponse *result);
void output_usage(const struct output *output, const Raftkv__V1__UsageResponse *result);
