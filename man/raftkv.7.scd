raftkv(7)

# NAME

raftkv - a replicated, strongly consistent key-value store

# DESCRIPTION

A raftkv cluster is a few nodes, mostly three or five. Each runs *raftkvd*(8) and keeps all the data. A write is acknowledged
when a majority of the nodes has it on disk. So the cluster goes on, without losing an acknowledged write, as long as a
majority of its nodes runs, and nothing acknowledged is lost as long as a majority of the disks survives. The algorithm is
Raft.

Keys are 1 to 4096 bytes, values up to 4 MiB, any bytes.

## Leader and followers

One node is the leader; the others follow it. Every node answers every request: a follower sends writes on to the
leader, and reads from its own state once that is as new as the leader says it must be. When the leader fails, the others elect a new one, mostly within one or two
seconds (_ElectionTimeoutSec_=). Each election raises the _term_.

## Revisions

The _revision_ of a write is its index in the replicated log. It grows with every write to the cluster. Some indexes are used by
the cluster itself, so that there are gaps. Each key carries the revision that created it, that of its last change, and its
version, which counts the writes since it was created.

## Reads

A read is _linearizable_ unless it asks otherwise: it sees every write that was acknowledged before it began. A _stale_ read is
answered by the asked node from its own state, without a leader, and says at which revision; it may be old. With a least
revision it waits until the node has come that far, so a client reads its own writes on any node. No read writes to the log.

## Ranges

Keys are ordered by their bytes. Lists, deletes and watches take a prefix, or the keys from one key up to before another. A list
comes in pages, forwards or backwards; a delete of a range takes effect at one revision.

## Conditions and transactions

A put or a delete may depend on its key being absent, or having a given revision or value. A _transaction_ compares keys, and then
carries out one of two lists of up to 128 gets, lists, puts and deletes. All of it happens at one revision.

## Watches

A _watch_ gets each change of some keys once, in the order of the revisions, from now on or from a revision that is still in the
log. Every node serves watches. One that can't go on ends with the reason and with the revision to go on from; none skips a
change silently.

## Leases, sessions and locks

A _lease_ lives as long as its owner renews it, and never ends early. Keys that were put with it are deleted when it ends. A
_session_ is a lease whose owner numbers its writes, so that one that is sent twice takes effect once. Locks and elections are made
of keys with leases; each holder gets a higher _fencing token_ than the one before.

## Who gets in

Nodes with certificates speak TLS 1.3 on both ports. Once there is a _role_, each request needs a _user_ whose roles allow it. A
user is known by certificate, by password or token, or over D-Bus by account. See *certificate*, *user* and *role* in *raftkvctl*(1).

## Outcomes

A request that is refused did not happen, with one exception that is always marked: when the outcome is unknown, because the
node that was asked or the leader failed or no answer came in time, a write may or may not take effect. Only writes of a
session are sent again by raftkv itself.

## Members

A _voter_ counts in majorities; a _non-voter_ only replicates. A member has a name, a random id made with its data directory, and
two addresses, for peers and for clients. A node whose disk was lost is a new member: remove the old one, then add the new one
under the old name. A cluster has at most 32 members.

A member may move: started with other addresses in its configuration, it says so to the others, and the cluster takes them over.
Voters move one at a time: those that all move at once don't find each other.

A new node is added by an administrator (*raftkvctl add-voter*, *add-nonvoter*), or asks to be taken in, with _Join=_ in its
configuration; the leader's _AllowJoin=_ says whether it is refused, waits for an administrator, or is added. Give all members
the same setting, for each of them may lead. With
_AutoPromote=_ a non-voter that has caught up takes the place of a voter that has been silent for long. See *raftkv.conf*(5).

# DOORS

There are four ways to ask a node:

- *raftkvctl*(1), over TCP or D-Bus;
- D-Bus on the same machine, bus name _org.raftkv1.NAME_, see *org.raftkv1*(5): with *busctl*(1) or any D-Bus library;
- *libraftkv*(3), from programs in C;
- a small protobuf protocol over TCP, described in _/usr/share/raftkv/raftkv.proto_.

# FILES

_/etc/raftkv/NAME.conf_
	The configuration of a node, see *raftkv.conf*(5).

_/usr/share/doc/raftkv_
	How to begin, how it works, and an example of a configuration with all keys and their defaults.

_/usr/share/raftkv/raftkv.proto_
	The protocol for clients, with every error. Beside it _snapshot.proto_: what a backup holds. The
	package of the client has both in _/usr/share/raftkv-client_.

_/var/lib/raftkv/NAME_
	The data of a node.

# SEE ALSO

*raftkvd*(8), *raftkvctl*(1), *raftkv.conf*(5), *org.raftkv1*(5), *raftkv-bench*(1)

Diego Ongaro and John Ousterhout, _In Search of an Understandable Consensus Algorithm_, 2014.
