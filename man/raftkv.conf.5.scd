raftkv.conf(5)

# NAME

raftkv.conf - configuration of a raftkv node

# SYNOPSIS

_/etc/raftkv/NAME.conf_

_/etc/raftkv/NAME.conf.d/\*.conf_

# DESCRIPTION

Each node _NAME_ reads its own file, then the drop-ins in the order of their names. What comes later wins. The format is that
of an INI file in UTF-8: sections in brackets and _Key=value_, each value in one line. A comment begins with "#" or ";", on a line
of its own or behind a value, after a blank. A value may stand in quotation marks, and has to when it is a path that holds a
blank with "#" or ";" behind it. An empty value is the default. An empty file is a valid configuration; a
missing one ends the start.

A value that is not allowed ends the start, with file, line and what is allowed. So does a key that stands in the wrong section
or is spelled almost like another one, with what is meant; capitals count. Another key that is unknown is warned about.
*raftkvd --check-config* _NAME_ says all this without starting anything, and which value each key has, with file and line.

Sizes are bytes, or end with B, K, M, G or T (K is 1024 bytes, M 1024 K, and so on). A time span is a number with a unit (ms, s,
min, h, d), or several of them as in _1min 30s_; a number alone is seconds.

# [NODE] SECTION

*Name*=
	The node's name; the same as on the command line, which is the default. Allowed is a name of letters, digits and \_, not
	beginning with a digit, at most 63 characters.

*ListenClients*=
	Where to listen for clients, _HOST:PORT_. Without TLS (below) whoever reaches this port can read and write everything, so that
	it belongs on loopback or on a network where everyone may. The node listens at all addresses of the host that this machine
	has; _localhost_ is 127.0.0.1 and ::1. Debian has 127.0.1.1 for the machine's own name in /etc/hosts: no other machine
	reaches that, and the node logs a warning. Default: _127.0.0.1:4711_.

*ListenPeers*=
	Where to listen for the other nodes, _HOST:PORT_. The same holds. Default: _127.0.0.1:4712_.

*AdvertiseClients*=
	Where clients reach this node; needed when it listens on a wildcard such as 0.0.0.0:4711. Default: what _ListenClients_= says.

*AdvertisePeers*=
	Where the other nodes reach this one; needed when it listens on a wildcard. Default: what _ListenPeers_= says.

*DataDirectory*=
	Where log and state are kept; allowed is an absolute path of less than 4096 bytes. Under _raftkv@NAME.service_ another place
	than the default has to belong to the user raftkv, and needs a drop-in of the unit with _ReadWritePaths=_. Default:
	_/var/lib/raftkv/NAME_.

*Bootstrap*=
	With _yes_ a node with an empty data directory makes a new cluster, of which it is the only member. Set it on the first node
	of a new cluster only; it is safe to leave afterwards. With _no_ it waits to be added. Default: _no_.

*Join*=
	Nodes of a cluster that this node, with an empty data directory, asks to be taken in: 1 to 16 times _HOST:PORT_, with blanks
	between, where they listen for peers. It goes from one to the next until it finds the leader, and asks again every few
	seconds; what becomes of it says _AllowJoin_= there. Without effect, and safe to leave, once it was added; not together
	with _Bootstrap=yes_. Default: nobody is asked.

*AllowJoin*=
	What becomes of nodes that ask this one, while it leads, to be taken in: _no_ refuses them, _ask_ lists them for an
	administrator to accept or reject (*raftkvctl members --pending*), _nonvoter_ and _voter_ add them. With the last two, whoever
	reaches the peer port becomes a member, or with TLS every node with a certificate of the authority. The leader's own setting
	counts, so it should be the same on all nodes: nobody compares them. The node that asks says in its journal who refused it; the
	leader says in its own whom this setting accepted. Default: _ask_. A reload takes it over.

*MaxConnections*=
	Client connections at a time; allowed is a whole number from 1 to 10000. Default: _10000_. A reload takes it over.

*MaxInFlight*=
	Requests under way on one client connection; further ones wait. Allowed is a whole number from 1 to 1024. Default: _1024_. A reload takes it over.

*PlainPasswords*=
	Takes passwords of users from other machines also without TLS, where everyone on the way can read them:
	_yes_ is for networks where nobody else is. Default: _no_.

*StateCacheBytes*=
	Memory for pages of the state; allowed is a size from 1M to 64G. Default: _16M_.
	Recent writes take about as much again, up to some 64M, until writes pause.

*EntryCacheBytes*=
	Memory for recent log entries, from which followers are served; allowed is a size from 1M to 64G. Default: _8M_.

*StopTimeoutSec*=
	How long a stop may wait for what is under way; allowed is a time span from 0s to 10min. Default: _10s_. A reload takes it over.

*ReserveBytes*=
	Free space that the disk has to keep; allowed is a size from 32M to 64G. Below it the node hands leadership over, and while
	fewer than a majority of the voters have more, writes that need space are refused (NoSpace); deleting keys always works.
	Default: _64M_. A reload takes it over.

The addresses of a member may change: stop it, change them here, start it. It tells the leader, the configuration of the
cluster follows, and clients are sent to the new ones. One member at a time: at least one other has to be where the members
know it.

# [RAFT] SECTION

*ElectionTimeoutSec*=
	How long a follower waits for its leader before it calls an election; allowed is a time span from 50ms to 1min. Shorter
	elects a new leader sooner, and takes a slow network or disk for a dead leader. The same on all nodes. Default: _1s_.

*HeartbeatSec*=
	How often a leader shows that it is there; allowed is a time span from 10ms to 20s, and at most a third of the election
	timeout. Default: _100ms_.

*SnapshotEntries*=
	Entries after which the state is flushed and the log cut; allowed is a whole number from 10 to 1000000000.
	Default: _100000_. A reload takes it over.

*SnapshotBytes*=
	Bytes of entries after which the same is done; allowed is a size from 1M to 64G. Default: _64M_. A reload takes it over.

*TrailingEntries*=
	Entries that the log keeps when it is cut, for followers that are behind; one that is further behind is sent the whole
	state. Allowed is a whole number from 1 to 1000000000. Default: _10240_. A reload takes it over.

*TrailingBytes*=
	At most so many bytes of them; allowed is a size from 1M to 64G. Default: _64M_. A reload takes it over.

*AutoPromote*=
	Voters that are to answer; allowed is a whole number from 0 to 32, and odd ones make sense. While fewer do, the leader
	lets a non-voter that has caught up take the place of a voter that has been silent for *AutoPromoteAfterSec*=: the one
	becomes a voter, then the other a non-voter, which it stays when it is back. The leader's own setting counts, so it
	should be the same on all nodes. 0 replaces nobody. Default: _0_. A reload takes it over.

*AutoPromoteAfterSec*=
	How long a voter has to be silent to be replaced, or how long the leader has led if that is less; allowed is a time span
	from 1s to 7d, and at least four election timeouts. Default: _5min_. A reload takes it over.

# [TLS] SECTION

A node that has a certificate, its key and a CA certificate requires TLS 1.3 on both ports. It looks for _tls.crt_, _tls.key_ and
_ca.crt_ first among its credentials (LoadCredential= in *systemd.exec*(5)), then in _/etc/raftkv/NAME/_, next to its configuration
file. *raftkvctl certificate* creates them. If none of them exists, TLS is disabled. If only some exist, or one is unusable, the node
does not start.

A node certificate has the extended key usages serverAuth and clientAuth, and one common name: the node's name, or a host name that
gives the node's name when each dash and dot is replaced by an underscore. A node accepts a peer only if its certificate is from a
trusted CA and matches its name. A trusted CA may be an intermediate one.

A reload reads the files again and closes connections whose certificates are revoked or no longer trusted. If the new files are
unusable, the node keeps the current ones. systemd credentials change only at a restart.

*Certificate*=
	The node's certificate in PEM, with the ones between it and the authority behind it; allowed is an absolute path of less than
	4096 bytes. Default: _/etc/raftkv/NAME/tls.crt_.

*Key*=
	Its private key in PEM, without a passphrase. A file that every user can read is refused. Default: _/etc/raftkv/NAME/tls.key_.

*Authority*=
	The certificates of one or more authorities in PEM: whom they have signed is trusted. Default: _/etc/raftkv/NAME/ca.crt_.

*RevocationList*=
	Certificate revocation lists (CRLs) in PEM or DER format. If this is set, the file must exist; otherwise a _ca.crl_ next to
	*Authority*= is used if there is one. The default file, a credential named _ca.crl_ and CRLs in the CA file always apply as well.
	An expired CRL stays in force. Default: _/etc/raftkv/NAME/ca.crl_.

*ClientCertificates*=
	Whether clients show a certificate: _require_ refuses who has none, _allow_ checks one that is shown, _no_ asks for none. It
	needs the extended key usage clientAuth. Default: _require_. A reload takes it over.

*AllowPlain*=
	With _yes_ the node also serves clients and nodes that speak no TLS, and turns to nodes without it when they don't know it.
	That protects nothing: it is for moving a running cluster to TLS, node by node. Default: _no_.

*Required*=
	With _yes_ a node without a certificate does not start, rather than speak no TLS. The example configuration sets it.
	Default: _no_.

# EXAMPLE

The first node of a cluster of three, which others reach from elsewhere:

```
[Node]
ListenClients=192.0.2.11:4711
ListenPeers=192.0.2.11:4712
Bootstrap=yes
```

# SEE ALSO

*raftkvd*(8), *raftkv*(7), *raftkvctl*(1)
