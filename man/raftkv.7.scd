raftkv(7)

# NAME

raftkv - a replicated, strongly consistent key-value store

# DESCRIPTION

A raftkv cluster usually has three or five nodes. Each node runs *raftkvd*(8) and stores all the data, which is
replicated with the Raft algorithm. A write is acknowledged once a majority of the voters has it on disk. The cluster is
available while a majority of them is running, and no acknowledged write is lost as long as a majority of their disks
survives.

Keys and values may contain any bytes. A key is 1 to 4096 bytes long, and a value up to 4 MiB.

## Leader and followers

One node is the leader, and the others are followers. Any node accepts any request. A follower forwards writes to the
leader, and serves reads itself after checking with the leader that its data is current.

If the leader fails, the other nodes elect a new one (see _ElectionTimeoutSec_=).
Each election increases the _term_.

## Revisions

The _revision_ of a write is its index in the replicated log, so it increases with every write. There are gaps, because
the cluster also writes entries of its own. Each key records the revision at which it was created, the revision of its
last change, and its _version_: the number of writes since its creation.

After a restore or a recovery, revisions continue far above those of the old cluster. Store revisions, lease IDs and
fencing tokens as 64-bit integers.

## Reads

Reads are _linearizable_ by default: a read sees every write that was acknowledged before it started. A _stale_ read
needs no leader. It returns the node's local data, which may be out of date, and the revision of that data. Reads never write to the log.

A stale read never shows an uncommitted write. A restarted node refuses stale reads until a leader has confirmed its
last writes, or until it has had no leader for one election timeout (_ElectionTimeoutSec_= in *raftkv.conf*(5)). It then
answers with the writes that it knows to be committed. So after a power failure, a node's answers can go back in time,
normally by a second or so. To rule that out, name a minimum revision. A running mirror or watch keeps what it has, and
so does *raftkvctl pull*.

Going back never restores access. If the unconfirmed writes include a change of users, roles, revocations or
invitations, the node refuses stale reads until it has a leader.

## Ranges

Keys are sorted in byte order. Lists, deletes and watches accept a prefix, or a range that includes its start key and
excludes its end key. Lists are returned in pages, in ascending or descending order. A range is deleted atomically, at
one revision.

## Conditions and transactions

A put or delete can require that its key does not exist, or has a given revision or value. A _transaction_ tests
conditions on keys, and then runs one of two branches of up to 128 gets, lists, puts and deletes. It takes effect
atomically, at one revision.

## Watches

A _watch_ delivers each change to a set of keys exactly once, in revision order. It starts at the current revision, or at any
revision that is still in the history. Every node serves watches. A watch never skips a change silently: if it cannot
continue, it ends with an error and the revision from which to resume.

## Leases, sessions and locks

A _lease_ expires unless its owner renews it within its time to live. The keys attached to it are then deleted. A lease
may expire late, but never early.

A _session_ is a lease whose owner numbers each write, so that a write that is sent twice takes effect only once. Locks
and elections are built from keys with leases. Each holder receives a higher _fencing token_ than the previous one.

## Security

Nodes that have certificates use TLS 1.3 on the client and peer ports, and support certificate revocation lists. Once a
_role_ exists, a request must come from a _user_ whose roles allow it; status queries and health checks remain public. A
user is identified by a certificate, a password or token, or on D-Bus by a Unix account. See *certificate*, *user* and
*role* in *raftkvctl*(1).

## Failed requests

A failed request has no effect, unless the error says that the outcome is unknown. This can happen when the contacted
node or the leader fails, or when the request times out. The write may then still take effect. raftkv retries such a
write only if it belongs to a session.

## Members

A _voter_ counts towards the majority. A _non-voter_ only replicates the data. Each member has a name, a peer address, a
client address, and a random ID that is generated with its data directory. A cluster has at most 32 members.

*raftkvctl init* creates a cluster with TLS and access control, and *invite* and *join* add a machine to it. For other ways
to add or replace a member, see *member* in *raftkvctl*(1), and _Join=_, _Repair=_ and _AutoPromote=_ in *raftkv.conf*(5).

# INTERFACES

A node can be accessed with:

- *raftkvctl*(1), over TCP or D-Bus.
- *busctl*(1) or any D-Bus library on the same machine, with the bus name _org.raftkv1.NAME_. See *org.raftkv1*(5).
- *libraftkv*(3), for C programs.
- Clients of etcd's v3 API, over gRPC or JSON: through *raftkvctl proxy*, on the client port, or on the port of _ListenEtcd_=.
- A small protobuf protocol over TCP, defined in _/usr/share/raftkv-client/raftkv.proto_. It runs inside TLS 1.3 if the node has a certificate.

# FILES

_/etc/raftkv/NAME.conf_
	A node's configuration. See *raftkv.conf*(5).

_/etc/raftkv/client.conf_
	Where *raftkvctl* connects, and as whom. See *raftkv-client.conf*(5).

_/etc/raftkv/pull/NAME.conf_
	The settings of _raftkv-pull@NAME.service_. See *pull* in *raftkvctl*(1).

_/usr/share/doc/raftkv/docs_
	The manual. Read _guide/upgrades.md_ before you install a new release. The parent directory has an example configuration with all
	keys and their defaults.

_/usr/share/raftkv-client/raftkv.proto_
	The client protocol, including all errors. _snapshot.proto_ in the same directory defines the contents of a backup.

_/var/lib/raftkv/NAME_
	A node's data directory.

# SEE ALSO

*raftkvd*(8), *raftkvctl*(1), *raftkv.conf*(5), *org.raftkv1*(5), *raftkv-bench*(1)

Diego Ongaro and John Ousterhout, _In Search of an Understandable Consensus Algorithm_, 2014.
