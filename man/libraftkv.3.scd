libraftkv(3)

# NAME

libraftkv - use a raftkv cluster from C

# SYNOPSIS

*#include <raftkv.h>*

*cc* ... *$(pkg-config --cflags --libs libraftkv)*

# DESCRIPTION

*libraftkv* is a client of *raftkv*(7). It reaches a cluster over TCP through any of its nodes, and goes on at another one when a
node fails. The comments in _raftkv.h_ are the reference of its functions; this page says how they belong together.

A _client_ is made of the addresses of some nodes. It belongs to one thread at a time; clients share nothing, so that each
thread can have one. It connects when there is something to do.

A _request_ is made by a function that is named for it, and changed by setters. Calling it frees it, so that it can be made where
it is used. Bytes that are passed are copied.

```
struct raftkv_client *client;
struct raftkv_answer *answer;

if (raftkv_client_new(&client, "10.0.0.1:4711,10.0.0.2:4711") < 0)
	return 1;
if (raftkv_call(client, raftkv_get(raftkv_text("rooms/hall")), &answer) == 0) {
	const struct raftkv_item *item = raftkv_answer_item(answer, 0);

	fwrite(item->value.data, 1, item->value.size, stdout);
	raftkv_answer_free(answer);
} else {
	fprintf(stderr, "%s\\n", raftkv_client_failure(client)->message);
}
raftkv_client_free(client);
```

# ERRORS

*raftkv_call*() returns 0; a positive _enum raftkv_error_, which a message explains; or a negative _errno_, when the library is used in a
way that can't work, or the system refuses it something.

_outcome_unknown_ says that a write may or may not take effect: it was sent, and its node was lost before it answered. The library
does not send such a write again. It does so with reads, with what has not been sent whole, with what a node has refused without
doing it, and with writes of a session.

When memory runs out the process ends (*abort*(3)).

When no endpoint can be reached, requests fail at once, unless *raftkv_client_set_wait_for_nodes*() was called. What has begun waits for a
node: watches, mirrors, sessions and locks go on when one is back.

# TLS

A client speaks TLS with the nodes when its user has the files for that, in the same place as for *raftkvctl*(1), whose command
*certificate* makes them. *raftkv_client_set_tls*() names other files, or none:

```
raftkv_client_set_tls(client, "/etc/shop/ca.crt", "/etc/shop/tls.crt", "/etc/shop/tls.key");
```

They are read for each connection. So a certificate that was renewed is used from the next connection on.

Where the cluster has roles, the user is the one whom the certificate names. *raftkv_client_set_user*() logs in with a password or
a token instead, on each connection. Without TLS the library first checks that the node accepts passwords on that connection.
If it does not, requests fail and the password is not sent.

# IN AN EVENT LOOP

*raftkv_client_descriptor*() gives a file descriptor, which stays the same. Whenever it is readable, call *raftkv_client_process*(). That is all
that any event loop has to do: timers are behind the descriptor, too.

*raftkv_call_async*() carries a request out without waiting, and calls a function with its answer. Requests that are under way
together go to the node together, and may take effect in any order. A callback may begin further requests and free whatever
it likes, but not wait.

The library starts no threads, with one exception: the name of a host, where it is no address, is looked up in a thread that
ends with the look-up and gets no signals.

# WATCHES AND MIRRORS

*raftkv_watch*() with *raftkv_call_async*() calls a function with every change of some keys, in order, none left out and none twice. A mirror does
more of the work: it keeps an exact copy of a range in memory.

```
struct raftkv_mirror *rooms = raftkv_mirror_new(client, raftkv_prefix("rooms/"), NULL, NULL);
const struct raftkv_item *item = NULL;

if (raftkv_mirror_wait(rooms, -1) == 0)
	while ((item = raftkv_mirror_next(rooms, item ? item->key : raftkv_text(""))))
		printf("%.*s\\n", (int)item->key.size, (const char *)item->key.data);
```

# SESSIONS

A session is a lease that the client renews. Keys that were put with it are deleted when the session ends: because the program has
ended it, or has not reached the cluster for the time to live. After five sixths of that its state is _RAFTKV_SESSION_UNSURE_: what
only one program may do has to stop before other clients see the session as ended.

A write of a session takes effect once, however often it has to be sent. So its outcome is known as soon as any node answers.

# LOCKS AND ELECTIONS

A session can wait for any number of locks, and has each of them until it gives it back or ends. Whoever came first is the
next to get a lock. Programs that use this library and *raftkvctl lock* can wait for the same one.

```
struct raftkv_session *session = raftkv_session_new(client, 10000, NULL, NULL);
struct raftkv_lock *lock = raftkv_lock_new(session, "locks/printer", raftkv_text("me"), NULL, NULL);

if (raftkv_lock_wait(lock, -1) == 0)
	print_with(raftkv_lock_token(lock));
raftkv_lock_free(lock);
```

A program has to stop what it does with a lock as soon as the lock's state is _RAFTKV_LOCK_UNSURE_. Each holder has a
higher token than the one before it: a store that refuses lower tokens than it has seen is safe from a holder that was suspended.

An election is a lock whose holder is elected: _/usr/share/doc/libraftkv-dev/examples/leader.c_ is a service that elects its leader.

# OTHER REQUESTS

*raftkv_encoded_request*() sends any message of the client protocol, _/usr/share/libraftkv-dev/raftkv.proto_: changes of the membership, backups,
statistics and what else has no function here. A program encodes it with the protobuf library of its choice.

# ENVIRONMENT

_RAFTKV_ENDPOINTS_
	The nodes, as _HOST:PORT,HOST:PORT_, where a program names none. Default: _127.0.0.1:4711_.

_RAFTKV_TLS_
	The directory with the files for TLS, _ca.crt_, _tls.crt_ and _tls.key_, where a program names none, or _no_. Default:
	_~/.config/raftkv_, or else _/etc/raftkv/client_, if there is a _ca.crt_.

# SEE ALSO

*raftkv*(7), *raftkvctl*(1)
