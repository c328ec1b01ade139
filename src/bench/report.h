/*
 * What a bench program prints.
 *
 * JSON, one object: {"throughput": operations a second, "operation", "reads" (percent, of mixed),
 * "consistency" (of reads), "clients", "connections", "rate" (where one was asked for), "seconds",
 * "value_size", "keys", "operations", "latency_ms": {"mean", "p50", "p90", "p99", "p99.9", "max"},
 * "errors": {NAME: count, ...}, "operations_in_all", "client_cpu_seconds"}. Latencies and errors
 * are also of what was under way at the end. The last two include warm-up and loading.
 * kubernetes-bench adds "events" and "event_latency_ms".
 */
#pragma once

#include "bench/engine.h"

/* Runs the bench and prints its report; progress only when standard error is a terminal. Returns
 * the exit status. */
int bench_main(const struct bench_options *options, const struct protocol *protocol);
