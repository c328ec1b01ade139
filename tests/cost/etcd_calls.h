/*
 * etcd_calls: an etcd port for the leader of the node world, and a gRPC client that is connected to
 * it over loopback. Both run in the calling thread, and in the world's time.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

void etcd_calls_open(void);
void etcd_calls_close(void);

/* Starts a call, which must succeed with a response of at least `response_min` bytes. `path` must
 * be a static string. */
void etcd_calls_start(const char *path, const ProtobufCMessage *request, unsigned response_min);
/* Runs the port and the world until all calls have ended. */
void etcd_calls_await(void);
