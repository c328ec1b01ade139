libraftkv(3)

# NAME

libraftkv - use a raftkv cluster from C

# SYNOPSIS

*#include <raftkv.h>*

*cc* ... *$(pkg-config --cflags --libs libraftkv)*

# DESCRIPTION

*libraftkv* is the C client of *raftkv*(7). It connects over TCP to any node of a cluster, and fails over to another node when
necessary. This page explains the concepts; _raftkv.h_ documents each function.

A _client_ is created from a list of node addresses, and connects on first use.

A _request_ is created by a function such as *raftkv_get*() and modified by setters, which copy the bytes passed to them.
*raftkv_call*() sends the request, frees it, and waits for the answer.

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

*raftkv_call*() and the functions that wait for a session, lock or mirror return:

0
	Success.

A positive _enum raftkv_error_
	The request failed. *raftkv_client_failure*() has the message.

*-EDEADLK*
	The function was called from a callback of the same client.

*-ECANCELED*
	A callback freed the client, or the object that the function was waiting for.

Another negative _errno_
	A system call failed.

If _outcome_unknown_ is set, a write may or may not take effect: it was sent, but the node did not answer. The library does not
retry such a write unless it belongs to a session. It does retry reads, requests that were not sent completely, and requests that
a node refused for a temporary reason. At a limit of leases, a grant or a new session fails with Busy at once.

With _outcome_unknown_, the code is Timeout, Unavailable, Internal or SessionEnded. If the retry of such a write is refused, for example
with NoLeader or NoSpace, the outcome stays unknown: the code is Unavailable, and the message names the refusal.

If no endpoint can be reached, requests fail immediately. Watches, mirrors, sessions and locks that have already started wait until a
node is back. A service that may start before its cluster calls *raftkv_client_set_wait_for_nodes*(): its requests then wait until
their timeout, and its new sessions, locks, registrations, mirrors and watches wait without a limit. *raftkv_mirror_new_stale*() gives
it the keys of a node that has no leader yet, within the limits of *get --stale* in *raftkvctl*(1). See _/usr/share/doc/libraftkv-dev/examples/service.c_.

If a node is too old for an option of a request, the request fails with Unsupported and changes nothing.

If memory runs out, the library calls *abort*(3).

# ENDPOINTS

As long as the client can reach a working majority of the cluster, it keeps its sessions, locks and watches, and its requests work
again within 3 s of a failure. That assumes the default election timeout, and sessions with a time to live (TTL) of at least 10 s.
Failover takes longer if the nodes are busy, as when thousands of clients connect at once.

A client has one list of endpoints: those that it was given, and the members of their cluster, which it learns while it is in use.
*raftkv_client_set_follow_members*() turns the learning off. The client dials the given endpoints in order and the others in random
order, and uses the node that answers first. It uses a node of another cluster only if that cluster replaces the known one, or if the
node's address was given and all other endpoints have failed. If all attempts fail, the most specific error is reported, such as a TLS
error rather than a refused connection.

The client dials the next endpoint when an attempt fails, or after a delay of about 0.25 s. Earlier attempts continue, and the delay
grows with their number. The delay is longer for a client that has only watches. An address that is not known to be a member's may be
a load balancer, so the client dials it again while earlier attempts are unanswered.

Every address of a host name is tried. Names are looked up in advance, and again when the client needs another node. While a lookup
hangs or fails, the client uses the addresses that it had.

When a client that follows the members moves to another cluster, its watches fail with Compacted, and its mirrors reload.

If a request is unanswered for 0.5 s, or a watch is silent for 1.5 s, the client asks the node to confirm that it has a leader. If the
node does not confirm that within 1 s, the client moves to a node that does. A write without a session cannot be sent again to the new
node, and fails soon afterwards with Timeout and _outcome_unknown_. A round trip above 0.3 s extends these times, but not the
request's timeout. The client does not leave a node during a large request or response. The new connection has TCP segments of at most
1,024 bytes, in case a path that drops large packets was the cause. So has a connection that is made while another one waits for its
TLS handshake.

A client leaves a silent leader sooner. If a request is unanswered for 0.1 s, and the node then sends nothing for another 0.1 s, the
client asks a second node who leads. Two round trips are added to both times. It moves only when that node confirms a new leader. So
within one site, a client that is waiting for the leader goes on within 0.15 s of the followers' clients, plus the time to log in with a
password. A write without a session that the old leader has not answered fails 0.75 s after the move, as described above. If the question
turns out to be needless, the client does not repeat it for 10 s. A client also moves if its line grows slow just as its node hands the
leadership over, because it cannot tell that from a failure.

The longer times above apply to a client that has only watches, and to a leader that is cut off from the other members but still answers
its clients. They also apply if the client's list of members is out of date: if its node has become the leader since, or if the list is
more than 5 s old and the election is already over. A client that follows the members renews that list with its requests, once a second.

Requests and watches move only after such a failure, or when their connection closes. So a client on a slow line stays there, even
if another node is faster. Its locks do not depend on that line: a renewal that is a sixth of the TTL late is repeated over a second
connection, to whichever node with a leader answers first, and the first success counts. That connection closes when renewals have
been on time for three TTLs.

For a program that must also start after the original machines are gone, pass NULL as the endpoints. The list then has 127.0.0.1:4711,
followed by the addresses that *raftkvctl*(1) keeps current in _client.conf_ or _members_, next to the client's _ca.crt_; see
*raftkv-client.conf*(5).

*raftkv_client_configure*() also takes the endpoints, the TLS directory and the user from the other files and variables in
*raftkv-client.conf*(5). Without endpoints, it adds the address of the machine's only node.
*raftkv_client_configure_cluster*() takes them from a named cluster instead, as *raftkvctl --cluster*= does.

# TLS AND AUTHENTICATION

By default, a client uses TLS if it finds certificates (see *ENVIRONMENT*); *raftkvctl certificate* creates them.
*raftkv_client_set_tls*() selects other files, or turns TLS off:

```
raftkv_client_set_tls(client, "/etc/shop/ca.crt", "/etc/shop/tls.crt", "/etc/shop/tls.key");
```

The files are read for each new connection, so a renewed certificate needs no restart. If the certificate has expired or is revoked,
watches, mirrors and locks wait for its replacement, unless *raftkv_client_set_fail_if_refused*() was called. Even after that call,
they wait if TLS files that have worked before become invalid, or if the process has no free file descriptor. In those
two cases, requests fail with Unavailable. While the files cannot be read, as after *setuid*(2), *chroot*(2) or *chdir*(2), the client
uses those that it has read last.

If the cluster has roles, the certificate identifies the user. With *raftkv_client_set_user*(), the client instead logs in on each
connection with a password or token. Without TLS, the library first checks that the node accepts passwords on that connection.
If it does not, requests fail and the password is not sent. When the user's password is set again in the cluster, the client logs in
again. Requests fail with Unauthenticated only if the password has changed.

# EVENT LOOPS

*raftkv_client_descriptor*() returns a file descriptor that stays the same for the life of the client. Call *raftkv_client_process*()
whenever it is readable. The descriptor also covers the library's timers.

*raftkv_call_async*() sends a request without waiting, and passes the answer to a callback. Concurrent requests are sent in batches
and may take effect in any order. A callback may start or cancel requests, and free any session, lock or mirror, or the client
itself. It must not call a function that waits.

# THREADS AND FORK

Only one thread at a time may use a client. Clients share no state, so each thread can have its own. The library starts a thread
to resolve a host name, and one for the locks of a client that have no callback. These threads block all signals.

After *fork*(2), only one of the two processes may go on using a client. If that is the parent, the child may free its copy, for
example in an *atexit*(3) handler: the parent keeps its connections, sessions and locks. If it is the child, as in a daemon, the
parent must exit without freeing the client.

If both processes need a client, the child calls *raftkv_client_new_like*(). That creates a new client with the settings of the
inherited one, and does not read the configuration or a password file again.

An *atexit*(3) handler or the destructor of a static C++ object may use a client. For that, creating a client initializes OpenSSL
with *OPENSSL_INIT_NO_ATEXIT*; see *OPENSSL_init_crypto*(3). A program that uses OpenSSL before its first client must pass that
option itself. If OpenSSL has been shut down nevertheless, or if its configuration
allows no TLS, a request that needs a new TLS connection fails.

# EARLIER REVISIONS

*raftkv_request_set_revision*() makes a get or list, also in a transaction, read the data as it was at that revision. To read all
pages of a list at one revision, pass *raftkv_answer_revision*() of the first page with each continuation.

# WATCHES AND MIRRORS

Pass *raftkv_watch*() to *raftkv_call_async*() to receive every change of a set of keys, in order and exactly once. A _mirror_
builds on a watch and keeps an exact copy of a range in memory:

```
struct raftkv_mirror *rooms = raftkv_mirror_new(client, raftkv_prefix("rooms/"), NULL, NULL);
const struct raftkv_item *item = NULL;

if (raftkv_mirror_wait(rooms, -1) == 0)
	while ((item = raftkv_mirror_next(rooms, item ? item->key : raftkv_text(""))))
		printf("%.*s\\n", (int)item->key.size, (const char *)item->key.data);
```

A mirror applies a transaction or a range delete only when all its changes have arrived. Outside its callback, the copy therefore matches
*raftkv_mirror_revision*(), unless that is 0.

While the node has no leader, changes may be delayed. *raftkv_answer_no_leader*() and *raftkv_mirror_no_leader*() report this. They
also do so when a running watch or mirror has reached no node for 5 s.

*raftkv_pending_request_progress*() makes a watch report at once up to which revision it is complete.

# HISTORY

*raftkv_history*() lists the retained puts and deletes of a key as events, newest first, in pages like a list. *raftkv_compact*()
discards the history before a revision. *raftkv_answer_compacted_revision*() tells where the history starts.

*raftkv_revision_time*() asks when a revision was written, and *raftkv_revision_at*() for the revision that has all changes before a
time. *raftkv_answer_time*() returns the time in these answers, or that of an event in a history. Times are seconds since the epoch.

# SESSIONS

A session is a lease that the client renews automatically. Keys attached to it are deleted when the program frees the session, or
when it has not been renewed for its time to live (TTL). After five sixths of the TTL without a renewal, its
state becomes _RAFTKV_SESSION_UNSURE_.
This leaves the program time to stop exclusive work before the lease expires.

A put detaches its key from any lease, and attaches it to the one from *raftkv_request_set_lease*(), if given. After *raftkv_request_keep_lease*(), the
key keeps its lease, even if that belongs to another user. After *raftkv_request_set_ttl*(), the key expires that many milliseconds after its
last successful put. In a transaction, such a put must be the only operation.

A write that belongs to a session takes effect at most once, however often it is retried. Its outcome is therefore known as soon
as the cluster executes any of the attempts, and that answer arrives.

When the cluster is restored or recovered, a session survives only if the restored data contains its lease. A session that has ever
released or lost a lock ends in any case, because the restored data may still contain that lock's key, which would block the other
waiters. After the restore of an archive, a session ends at its next write. Free the ended session and its locks, and start a new
session.

Sessions are renewed while the program is inside the library. Except with a lock that has no callback, keep each callback, and each
pause between calls of *raftkv_client_process*(), well below a third of the TTL. With pauses of up to an eighth of the TTL, a session
also survives the failure of a nearby node. Each further node that is silent meanwhile can cost one more pause.

A failover takes several round trips. So if a renewal is due after the program has been busy, the library waits for it, for a quarter
of the time by which the program was late, but at most 250 ms, within any time limit of the call, and not while a session is in doubt. It does the same between the callbacks of a backlog of events or
answers, over the second connection. If the renewal fails, the callbacks of the session and its locks run ahead of the backlog.

The second connection has to log in, and a busy node can take seconds to verify a password. With a TTL of a few seconds, use a
token or a certificate instead.

A _registration_, from *raftkv_registration_new*(), is one key with a session of its own. If the session ends or the key is deleted, the
library puts the key again. *raftkv_registration_set_value*() changes the value, and *raftkv_registration_is_current*() reports when the
new value has been written. An ordinary put of that key would detach it from the session, so that it would no longer expire.

# LOCKS AND ELECTIONS

A session can hold or wait for any number of locks. A lock is held until it is freed or its session ends. Waiters are served in
order of arrival. The lock "locks/printer" is the one that *raftkvctl lock printer* takes. Names form no hierarchy: "locks/db" and
"locks/db/users" are independent.

If the lock or its session has a callback, the program must stop its work when that reports any state but _RAFTKV_LOCK_HELD_.
Without one, the program can simply do its work:

```
#include <raftkv.h>
#include <stdio.h>

void print_with(uint64_t token); /* the work; it may take any time */

int main(void) {
	struct raftkv_client *client;

	if (raftkv_client_new(&client, NULL) < 0)
		return 1;
	struct raftkv_session *session = raftkv_session_new(client, 10000, NULL, NULL);
	struct raftkv_lock *lock = raftkv_lock_new(session, "locks/printer", raftkv_text("me"), NULL, NULL);
	int r = raftkv_lock_wait(lock, -1);

	if (r == 0)
		print_with(raftkv_lock_token(lock));
	else
		fprintf(stderr, "%s\\n", raftkv_client_failure(client)->message);
	raftkv_client_free(client); /* releases the lock */
	return r != 0;
}
```

A thread of the library then renews the lease while the program is outside the library, over a connection of its own. If the lock is
in doubt or lost, the program has a twelfth of the TTL to ask for that lock's state. Other calls do not count. Otherwise the
thread prints the reason and ends the process with status 75, before the lease can expire. No exit handler runs, and child
processes go on, so run such a program as a systemd unit. A program that was suspended for that long is ended as soon as it is resumed.
To survive that, pass a callback.

Choose a TTL of at least 20 round trips, because the thread must first connect and log in. A child that takes over the client, as
after *daemon*(3), must call *raftkv_client_process*() or *raftkv_lock_wait*() before it works. That starts its own thread.

Each holder has a higher fencing token than
the previous one. A store that refuses tokens lower than the highest it has seen is safe even from a holder that was suspended.

An election is a lock named "elections/NAME", whose holder is the elected candidate. For an example, see
_/usr/share/doc/libraftkv-dev/examples/leader.c_.

# OTHER REQUESTS

*raftkv_encoded_request*() sends any request of the client protocol, including those that have no function of their own, such as
membership changes, backups and statistics. Encode it with any protobuf library, using _/usr/share/raftkv-client/raftkv.proto_.

# REPLACED CLUSTERS

A recovered or restored cluster tells its clients which clusters it replaces. If a replaced cluster has the same CA, a client then treats
its nodes as unreachable, even if the program has named them. This check costs one more round trip when the client connects to a single endpoint.

For later runs, the client records each replaced cluster, with its CA, in a file _replaced-clusters/ID_. The file goes into the first
of these directories that the client's user owns and can write:

. the directory of the client's TLS files; if the files are named one by one, only if that directory has a _client.conf_ from
  *raftkvctl join*
. _$XDG\_STATE\_HOME/raftkv_, by default _~/.local/state/raftkv_
. _$STATE\_DIRECTORY/raftkv_, for a unit with *StateDirectory*=

The client reads the records in all of these directories. If it can write to none of them, it remembers the clusters only until it
is freed.

# ENVIRONMENT

_RAFTKV_CLUSTER_
	The name of a cluster from *raftkvctl join --cluster*=, whose endpoints and TLS files are used if the program specifies
	neither nodes nor a configuration file. The variables below then do not apply. *raftkv_client_new*() fails with *-ENOENT* for an
	unknown name, and with *-EINVAL* for an empty name or invalid settings. See *raftkv-client.conf*(5).

_RAFTKV_ENDPOINTS_
	The nodes, as _HOST:PORT,HOST:PORT_, if the program specifies none. Default: see *ENDPOINTS*.

_RAFTKV_TLS_
	The directory that contains _ca.crt_, _tls.crt_ and _tls.key_, if the program specifies no files; _no_ turns TLS off.
	Default: the first of _$CREDENTIALS\_DIRECTORY_, _~/.config/raftkv_ and _/etc/raftkv/client_ that contains _ca.crt_. Without
	_$HOME_, the account's home directory is used, and comes last.

_RAFTKV_CACERT_, _RAFTKV_CERT_, _RAFTKV_KEY_FILE_
	Unless _RAFTKV_TLS_ is set: the files to use instead of that default, as for *--cacert*= in *raftkvctl*(1). _RAFTKV_KEY_ is
	the earlier name of _RAFTKV_KEY_FILE_.

# SEE ALSO

*raftkv*(7), *raftkvctl*(1)
