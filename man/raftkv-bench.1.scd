raftkv-bench(1)

# NAME

raftkv-bench - measure a raftkv cluster

# SYNOPSIS

*raftkv-bench* *put*|*get*|*mixed* [_OPTION_...]

# DESCRIPTION

*raftkv-bench* measures the throughput and latency of a cluster. Each client has one request in flight. Up to 100 clients get a
connection each; more clients share 100 connections.

*put* writes keys, *get* reads them, and *mixed* does both. *get* and *mixed* write all keys before the measurement starts. The keys
remain in the cluster unless *--remove* is given.

The warm-up is not counted. Latencies are recorded with an error of less than 1%, and failed requests are counted by error name. At the
end, *raftkv-bench* waits up to 30 s for requests in flight. They count towards latency, but not towards throughput. Those that get no
response are reported as the error _Unanswered_. _bench/report.h_ in the source describes the JSON output.

# OPTIONS

*--endpoints*=_HOST:PORT_,...
	Nodes to spread the clients over. Default: those of _$RAFTKV_CLUSTER_, _$RAFTKV_ENDPOINTS_, or _127.0.0.1:4711_.

*--leader*
	Find the leader and send all requests to it.

*--clients*=_NUMBER_
	Number of concurrent clients. Default: _1_.

*--pipeline*=_NUMBER_
	Number of clients per connection. With *--clients=64 --pipeline=64*, one connection has 64 requests in flight. Default: _1_.

*--rate*=_NUMBER_
	Start this many operations per second, and measure latency from the scheduled start. This models independent users.
	An operation waits if all clients are busy. By default, each client sends its next request when it receives a response.

*--seconds*=_SECONDS_
	Duration of the measurement. Default: _10_.

*--warmup*=_SECONDS_
	Duration of the warm-up. Default: _1_.

*--value-size*=_BYTES_
	Size of each value. Default: _256_.

*--ttl*=_SECONDS_
	Put the keys with this time to live.

*--keys*=_NUMBER_
	Number of distinct keys. The first is _key-0000000000_. Default: _100000_.

*--distribution*=_WORD_
	How keys are chosen: uniform, sequential or zipf. With zipf, a few keys get most requests. Default: _uniform_.

*--seed*=_NUMBER_
	Seed of the random number generator. Default: _1_.

*--reads*=_PERCENT_
	Share of reads in a mixed load. Default: _50_.

*--consistency*=_WORD_
	Read consistency: linearizable or stale. Default: _linearizable_.

*--output*=_FORMAT_
	Output format: table or json. The first member of the JSON object is _throughput_, in operations per second. Default: _table_.

*--loaded*
	Assume that the keys exist; do not write them first.

*--remove*
	Delete the keys afterwards. This also deletes any other key that sorts between the first and the last of them.

*--help*
	Show help.

*--version*
	Show the version.

# EXIT STATUS

0 on success, 1 if no operation succeeded, 2 for an invalid command line.

# EXAMPLES

```
$ raftkv-bench put --endpoints=127.0.0.1:4711 --clients=4 --seconds=1 --warmup=0 --keys=100
put, 4 clients on 4 connections, values of 256 bytes, 1.0 s
throughput  3114.6 operations/s
latency     mean 1.279 ms, p50 0.462, p90 3.023, p99 14.582, p99.9 33.092, max 33.092
errors      0
```

# SEE ALSO

*raftkv*(7), *raftkvctl*(1)
