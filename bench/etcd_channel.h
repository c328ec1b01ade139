/* A connection to etcd's protocol, as etcd-bench and kubernetes-bench use it. */
#pragma once

#include "bench/engine.h"
#include "proto/etcd/messages.h"
#include "raftkvctl/grpc/grpc.h"
#include "tls/tls.h"

struct etcd_channel {
    struct connection *connection;
    struct grpc_connection *grpc;
    struct tls *tls;
    struct buffer received, unsent; /* plain text, when TLS is used */
};

/* The callback gets the channel as its data. */
struct etcd_channel *etcd_channel_new(struct connection *connection, grpc_complete complete);
/* These three functions are the callbacks of a struct protocol. */
void etcd_channel_free(void *data);
int etcd_channel_receive(void *data, const uint8_t *input, size_t size);
int etcd_channel_flush(void *data);

/* Parses the command line into *options, runs the benchmark and returns the exit status. TLS uses
 * the files in the directory $RAFTKV_TLS, as raftkv-bench does. */
int etcd_bench_main(const char *program, const struct protocol *protocol,
                    struct bench_options *options, int argc, char **argv);
