raftkv-bench(1)

# NAME

raftkv-bench - measure a raftkv cluster

# SYNOPSIS

*raftkv-bench* *put*|*get*|*mixed* [_OPTION_...]

# DESCRIPTION

*raftkv-bench* measures how many writes or reads a cluster answers, and how fast. Each client has one request under way; up to 100
have a connection each, more share those. Before *get* and *mixed* the keys are written. The keys that it writes stay in the
cluster that it is pointed at, unless *--remove* is given.

# OPTIONS

*--endpoints*=_HOST:PORT_,...
	Nodes, over which the clients are spread. Default: _$RAFTKV_ENDPOINTS_, or else _127.0.0.1:4711_.

*--leader*
	Ask them for the leader and send everything to it.

*--clients*=_NUMBER_
	Clients at the same time. Default: _1_.

*--pipeline*=_NUMBER_
	Clients that share a connection: with *--clients=64 --pipeline=64* one connection has 64 requests under way. Default: _1_.

*--rate*=_NUMBER_
	Operations a second that begin, whether or not earlier ones are answered, while any of the clients is free. Latencies count
	from when an operation was due: they are those of users who do not wait for each other. Default: each client begins again when
	it has its answer.

*--seconds*=_SECONDS_
	How long to measure. Default: _10_.

*--warmup*=_SECONDS_
	How long to run before that. Default: _1_.

*--value-size*=_BYTES_
	Size of the values. Default: _256_.

*--keys*=_NUMBER_
	Distinct keys, from _key-0000000000_ on. Default: _100000_.

*--distribution*=_WORD_
	Which of them: _uniform_ (the default), _sequential_, one after the other, or _zipf_: few of them often, as programs do.

*--seed*=_NUMBER_
	What the choice begins with. Default: _1_.

*--reads*=_PERCENT_
	Of a *mixed* load. Default: _50_.

*--consistency*=_WORD_
	Of reads: _linearizable_ (the default) or _stale_.

*--output*=_FORMAT_
	_table_ (the default) or _json_: one object, whose first member is _throughput_, operations a second.

*--loaded*
	The keys to read are there from an earlier run: do not write them first.

*--remove*
	Delete the keys at the end, and whatever else is between the first and the last of them.

*--help*, *--version*
	Show the options, or the version, and exit.

# EXIT STATUS

0; 1 when not a single operation succeeded; 2 for wrong usage.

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
