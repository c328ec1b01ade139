raftkv.conf(5)

# NAME

raftkv.conf - configuration of a raftkv node

# SYNOPSIS

_/etc/raftkv/NAME.conf_

_/etc/raftkv/conf.d/\*.conf_

_/etc/raftkv/NAME.conf.d/\*.conf_

# DESCRIPTION

The node _NAME_ reads its configuration file, then the drop-ins in _conf.d_, which apply to all nodes of the machine, and then
its own drop-ins. Each directory is read in the order of the names, and later settings override earlier ones. _conf.d_ is not
read for a file outside _/etc/raftkv_.
*raftkvd*(8) says when a node starts without a file.
Do not name a node _client_: _/etc/raftkv/client.conf_ is for
*raftkv-client.conf*(5), and a node refuses a file with a [Client] section.

The files use INI syntax in UTF-8, with section names in brackets and one _Key=value_ per line. An empty value selects
the default. A comment starts with "#" or ";", either on its own line or after a value and a space. Values may be
quoted. A path must be quoted if it contains a space followed by "#" or ";".

If a value is invalid, the node does not start, and reports the file, the line and the allowed values. A key that is in
the wrong section or looks like a misspelling is also an error, and the message suggests a correction. Keys are
case-sensitive. Other unknown keys cause a warning. *raftkvd --check-config* _NAME_ runs these checks without starting the node.

A size is a number of bytes with an optional suffix B, K, M, G or T (base 1024). A time span is one or more numbers with
a unit (ms, s, min, h, d), as in _1min 30s_. A number without a unit means seconds.
A span that people may mean otherwise, such as _1h30_ or _1 000_, is refused.

Changes require a restart, unless the description of the key mentions a reload (*systemctl reload raftkv.target*).

# SHARED SETTINGS

These keys should have the same value on all members, because any member may become the leader or answer a client:

\[Node]
	_AllowJoin_=, _EtcdTokenLifetimeSec_=, _EtcdTokenRenewal_=, _EtcdStatusRequiresUser_=, _EtcdAccessRules_=,
	_EtcdMaxRequestBytes_=, _EtcdMaxTxnOps_=, _EtcdProgressSec_=, _LogWrites_=

\[Raft]
	_ElectionTimeoutSec_=, _HeartbeatSec_=, _HistorySec_=, _HistoryRevisions_=, _HistoryBytes_=, _QuotaBytes_=, _AutoPromote_=,
	_AutoPromoteAfterSec_=, _VerifySec_=

\[TLS]
	_ClientCertificates_=, _CertificateLifetimeSec_=, _CertificateUsers_=, _EtcdRules_=

Each node takes them from its own files only. *raftkvctl health* warns of each value in effect that differs between members, and
the alert RaftkvSettingsDiffer fires after 15 minutes. A difference does not fail *health --strict*, so that it cannot stall a
rolling restart.

*raftkvctl join* copies the shared settings of the member that answers it into _NAME.conf_. *raftkvctl init --restore*
copies them from the backup, or from the archive's last base (full backup) before the restored revision. Both commands leave
out default values. They also skip a value, and name it, in these cases:

- One of the node's files already has the key, or has another key that rules the value out.
- A restore finds an existing _NAME.conf_, which may be newer than the backup.
- The key decides how certificates are checked, and the backup has no access control or is from a node without
  _SigningDirectory_=.

If you remove a key from a drop-in, a value that was copied to _NAME.conf_ applies again. To get the default, leave the key in the
drop-in with an empty value.

# [NODE] SECTION

*Name*=
	The node's name: up to 63 letters, digits, underscores, dashes and dots in the form of a host name, such as _nodeA_ or
	_db-1.example_. It must not end in _.conf_, _.conf.d_ or _.key_. The names in a cluster must differ even when dashes and
	dots are read as underscores. Paths and _raftkv@NAME.service_ contain the name unchanged, without *systemd-escape*(1).
	The value must match the name on the command line, which is the default.

*ListenClients*=
	The _HOST:PORT_ on which to listen for clients. An address beyond loopback needs TLS, or _AllowPlain_=yes.
	The node listens on every local address that _HOST_ resolves
	to; _localhost_ means 127.0.0.1 and ::1. Debian's /etc/hosts maps the machine's own name to 127.0.1.1, which other
	machines cannot reach; the node logs a warning in that case. Default: _127.0.0.1:4711_.

	The port also serves the etcd v3 API, but only to clients with a certificate, such as *raftkvctl proxy*. Without TLS and
	without _AllowPlain_=yes, it serves that API to root and the node's own account. The _Etcd_ keys of this section apply there too.

	This and the other _Listen_ keys take up to 8 addresses, separated by spaces or commas, such as
	_db-1.example:4711 127.0.0.1:4711_. They may overlap, and the node does not start unless it can listen on each. The
	addresses of one key share its limits and TLS settings. A later line or drop-in replaces the whole list.

	In the other _Listen_ keys, an address may have a scheme: _http://HOST:PORT_ accepts only unencrypted connections, even if
	the port has a certificate, and _https://HOST:PORT_ only TLS. Addresses with different schemes may be equal, but must not
	otherwise overlap.

*ListenPeers*=
	The _HOST:PORT_ on which to listen for other nodes, as for _ListenClients_=. Default: _127.0.0.1:4712_.

*ListenEtcd*=
	A further _HOST:PORT_ on which to serve the etcd v3 API, as gRPC and as JSON, also to clients without a certificate or with
	TLS 1.2. etcd's usual port is 2379. The host is resolved as for _ListenClients_=, and the settings of the [TLS] section apply.
	An address with _http://_ needs no _AllowPlain_=: it is open to every machine and account that can reach it, and only access
	control protects the keys. The other ports stay as they are. Default: none.

*ClientsOnEtcdPort*=
	If _yes_, *raftkvctl* and libraftkv connect to the addresses of _ListenEtcd_=, with the certificates and access rules of
	that port, and the node has no other client port. _ListenClients_= must not be set, and _AdvertiseClients_= defaults to the
	address in _AdvertiseEtcd_=. Invitations cannot be used on this port. Default: _no_.

*AdvertiseClients*=
	The address at which clients reach this node. Required if other machines reach the node only through a wildcard such as
	0.0.0.0:4711. Default: the first address of _ListenClients_= that is neither loopback nor a wildcard. If all addresses
	are loopback, the default is the first of them.

*AdvertisePeers*=
	The address at which other nodes reach this node. Required if the node listens on a wildcard address. Default: an
	address of _ListenPeers_=, chosen as for _AdvertiseClients_=.

*AdvertiseEtcd*=
	The client URL that etcd's member list shows for this node. Clients such as Patroni connect to this URL. Takes
	_http://HOST:PORT_, _https://HOST:PORT_, or _HOST:PORT_, which means https if the port has TLS. Default: an address of
	_ListenEtcd_=, chosen as for _AdvertiseClients_=. If that address is a wildcard, the host of _AdvertiseClients_= is used
	in its place, or the host of _AdvertisePeers_= if the former is loopback.

*DataDirectory*=
	The directory for the log and the state. Takes an absolute path of less than 4096 bytes. With _raftkv@NAME.service_, a
	directory other than the default must be owned by the user raftkv, and listed in _ReadWritePaths=_ in a drop-in for the
	unit. Default: _/var/lib/raftkv/NAME_.

*Bootstrap*=
	If _yes_, a node with an empty data directory creates a new cluster with itself as the only member. If _no_, it waits
	to be added. Enable this only on the first node of a new cluster. It has no effect while the node has data. If the
	directory is lost and no other member can reach the node, it creates a second cluster; see
	_reference/by-hand.md#the-first-node-has-lost-its-data_.
	Default: _no_.

*Join*=
	The peer addresses of a cluster to join if the data directory is empty: 1 to 16 _HOST:PORT_ entries, separated by
	spaces. The node tries them in turn until it finds the leader, and repeats its request every few seconds. A _HOST_ may
	be a name that resolves to the addresses of all machines, including this one. The leader's _AllowJoin_= determines the
	result. A member without a leader also looks for the other members at these addresses, so that all members can change
	their addresses at once. The setting cannot be combined with _Bootstrap=yes_. Default: none.

*InitialCluster*=
	The voters of a new cluster: 1 to 9 _NAME=HOST:PORT_ entries with their peer addresses, separated by spaces or commas.
	Use the same entries on all nodes, in any order. This node's entry must be the address that it advertises.
	_reference/by-hand.md#setup_ says how the cluster forms, and when empty nodes form a second one. As with _Join_=, a
	member without a leader looks for the other members at these addresses. The setting cannot be combined with
	_Bootstrap=yes_ or _Join_=. Default: none.

*InitialClusterToken*=
	A label for the new cluster, of less than 256 bytes. Nodes with _InitialCluster_= form a cluster only if they have the
	same token. It is no secret, and has no effect on joins or on members. Default: none.

*BootstrapWaitSec*=
	How long an empty node waits before it creates a cluster alone, with _Bootstrap=yes_ or an _InitialCluster_= of one
	entry. If a member of an existing cluster dials the node meanwhile, the node has lost its data, and creates no cluster.
	Members dial a missing node about twice a second. Raise the value if a connection between members takes more than
	half a second. Use 0 for a throwaway node, as in tests. Takes a time span from 0s to 1min. Default: _1500ms_.

*AllowJoin*=
	How this node handles join requests while it is the leader. _no_ refuses them. _ask_ holds them for an administrator to
	accept or reject (see *raftkvctl member list --pending*). _nonvoter_ and _voter_ add the node automatically, so anyone who
	can reach the peer port can become a member; with TLS, this requires a node certificate from a trusted CA.
	The leader logs the nodes that it accepts, and a refused node logs
	which member refused it. Default: _ask_.
	Changes take effect on reload.

*Leadership*=
	_allow_ or _avoid_. With _avoid_, the node is a tie-breaker, such as a small machine at a third site. It votes, but
	leads only while no other member can; see _guide/planning.md#two-sites_. Do not set
	this on all nodes: that only delays elections. Default: _allow_.
	Changes take effect on reload.

*Repair*=
	Takes _no_, _yes_ or _empty_. With _no_, a damaged node does not start. With _yes_, a member gets the data from the
	other members if its files are damaged, or if its data differs from a majority's. If the member has lost its log or
	identity, a new member of the same name and role replaces it. _guide/disk-space.md#damaged-files_ says when a repair has to wait. With
	_empty_, a member is also replaced if it starts at its usual address with an empty data directory, or with neither
	identity nor log, provided that its certificate proves its name. Note that a member whose disk is not mounted looks
	empty too. *raftkvctl init* and *join* set _empty_. Default: _yes_.
	Changes take effect on reload.

*MaxConnections*=
	The maximum number of concurrent client connections. The etcd port may have as many again. If the limit of open files
	is too low for that, the two ports share the available connections, and neither may take more than seven eighths. Some connections are reserved; see
	_reference/errors-and-limits.md#reserved-connections_.
	Takes a whole number from 1 to 100000. Default: _15000_.
	Changes take effect on reload.

*MaxInFlight*=
	The maximum number of requests in flight on one client connection. Further requests wait. Takes a whole number from 1
	to 1024. Default: _1024_.
	Changes take effect on reload.

*PlainPasswords*=
	If _yes_, the node accepts passwords from other machines without TLS. Anyone on the network path can read them, so
	enable this only on a private network. Default: _no_.

*EtcdTokenLifetimeSec*=
	How long the etcd port accepts a token after the login, or after its last use on this member. Clients then log in again; streams that are
	already open continue, and an expired token can still renew its user's leases. The members' clocks must differ by much less than this.
	0 sets no limit.
	Takes a time span from 0s to 365d. Default: _5min_.
	Changes take effect on reload.

*EtcdTokenRenewal*=
	Whether each use of a token restarts its lifetime on that member. Default: _yes_.

*EtcdStatusRequiresUser*=
	If _yes_, and access control is on, the etcd port answers Status, MemberList and Alarm only for a user. The health checks
	and the client port are not affected. Default: _no_.

*EtcdAccessRules*=
	If _yes_, etcd's rules apply while access control is on. A user who may write all keys of a lease may renew that lease,
	revoke it, and attach keys to it. Status, MemberList and Alarm need an authenticated user; with _ClientsOnEtcdPort_=, so
	do the corresponding commands of *raftkvctl*. AuthStatus needs no user. Users may read their own record and roles. In
	JSON requests, a client certificate does not identify a user. Two rules apply even without access control: only the
	leader accepts MoveLeader, and a watch from a negative revision is canceled. Default: _no_.

*EtcdLifecycle*=
	If _yes_, the node's readiness, exit status, name and access to TLS files follow the rules of *raftkv-etcd*(8). Default: _no_.

*EtcdSnapshotFormat*=
	The format of the file that *etcdctl snapshot save* gets: _raftkv_ or _etcd_. raftkv's tools read both. For _etcd_, see
	SNAPSHOTS in *raftkv-etcd*(8). Default: _raftkv_.
	Changes take effect on reload.

*EtcdMaxRequestBytes*=
	The maximum size of a write through the etcd v3 API. Other requests may be 512K larger. One value has at most 4M.
	Takes a size from 1 to 8M. Default: _8M_.
	Changes take effect on reload.

*EtcdMaxTxnOps*=
	The maximum number of comparisons, and of operations in each branch, of a Txn of the etcd v3 API. A Txn has at most 2,048
	in total. Takes a whole number from 1 to 2048. Default: _128_.
	Changes take effect on reload.

*EtcdMaxStreams*=
	The maximum number of concurrent calls on one HTTP/2 connection to the etcd port. Takes a whole number from 1 to 10000.
	Default: _10000_.

*EtcdProgressSec*=
	The time without events after which an etcd watch with _progress_notify_ gets a notification, rounded up to half
	seconds. With 0, that time is 5s while the revision is changing, and otherwise 10min. Takes a time span from 0s to 1d.
	Default: _0_.
	Changes take effect on reload.

*StateCacheBytes*=
	The size of the cache for the state, which is the node's stored data. Under write load, recent writes take about the
	same amount of memory in addition, up to roughly 64M. They take twice as much while small values are being overwritten.
	Takes a size from 1M to 64G. Default: _16M_.

*EntryCacheBytes*=
	The size of the cache of recent log entries, which is used for replication to followers. Takes a size from 1M to 64G.
	Default: _8M_.

*StopTimeoutSec*=
	How long a shutdown waits for requests in flight. Takes a time span from 0s to 10min. Default: _10s_.
	Changes take effect on reload.

*ReserveBytes*=
	The disk space to keep free. _guide/disk-space.md#full-disks-and-the-quota_ says what happens with less. Takes a size from 32M to 64G. Default:
	_64M_.
	Changes take effect on reload.

*ScrubSec*=
	The time between two passes in which the node reads all of its files from the disk, at up to 8 MiB/s. A damaged file
	raises the alarm _file-damaged_. Restarts neither repeat nor postpone a pass. 0 disables the passes; deleted files are
	still noticed. Takes a time span from 0s to 365d. Default: _1d_.
	Changes take effect on reload.

*ListenMetrics*=
	The _HOST:PORT_ on which to serve /metrics, /health, /livez and /readyz. The port needs no login, and uses plain HTTP except at
	_https://_ addresses, which have the TLS settings of the etcd port. With _EtcdRules_=yes, a client's certificate must also pass
	the check of _CheckPeerAddress_=, whatever that is set to. The port shows no keys or values, and names only the users whose
	connections have a certificate that is about to expire. Default: none.

*SlowRequestSec*=
	Requests that take at least this long are logged with their user, their address and where the time went, at most five
	in 10 s. 0 disables this. Takes a time span from 0s to 1h. Default: _500ms_.
	Changes take effect on reload.

*LogWrites*=
	Key prefixes, separated by spaces, such as _app/ nginx/_. The leader logs each put and delete of a key with one of these
	prefixes at the level _notice_: the key, the revision, the user, and the client's address or account, but no value.
	_guide/monitoring.md#the-log-of-writes_ describes the rate limit, and what else can be missing.
	A prefix is printable UTF-8 without spaces and double quotes, and has no wildcards. The list may have 4095 bytes, but
	*raftkvctl join* and a restore copy it only up to 180 bytes, and warn of a longer one. Default: none.
	Changes take effect on reload.

*LogLevel*=
	The least important messages to log: _emerg_, _alert_, _crit_, _err_, _warning_, _notice_, _info_ or _debug_.
	*systemctl service-log-level* changes it while the node runs. Default: _info_.

To change a member's addresses, see _guide/members.md#move-a-node-to-another-address_.

# [RAFT] SECTION

*ElectionTimeoutSec*=
	How long a follower waits for a message from the leader before it starts an election. A shorter timeout speeds up
	failover, but a slow network or disk is then more likely to cause needless elections.
	A disk operation that takes longer than this, and than 500ms, raises the alarm _disk-slow_. Takes a time span from 50ms to 1min. Default: _1s_.

*HeartbeatSec*=
	The interval between the leader's heartbeats. Takes a time span from 10ms to 20s, and must not exceed a third of the
	election timeout. Default: _100ms_.

*SnapshotEntries*=
	The number of new log entries that triggers a snapshot, which flushes the state and compacts the log. Each member
	starts up to an eighth earlier, so that they do not slow down together. Takes a whole
	number from 10 to 1000000000. Default: _100000_.
	Changes take effect on reload.

*SnapshotBytes*=
	The total size of new log entries that triggers a snapshot. Takes a size from 1M to 64G. Default: _64M_.
	Changes take effect on reload.

*TrailingEntries*=
	The number of entries that compaction retains for lagging followers. A follower that is further behind receives a full
	snapshot. Takes a whole number from 1 to 1000000000. Default: _10240_.
	Changes take effect on reload.

*TrailingBytes*=
	The maximum total size of the entries that compaction retains. Takes a size from 1M to 64G. Default: _64M_.
	Changes take effect on reload.

*HistorySec*=
	How long a revision can still be read and watched after a later write. If this key is not set, the history also keeps
	the last 10,000 changes whatever their age, with the values that they replaced or deleted. Only the leader's setting
	applies. Takes a time span from 1s to 365d, or _infinity_. With _infinity_, the history is limited only by
	_HistoryBytes_=, the free disk space and the compactions that clients request. Default: _15min_.
	Changes take effect on reload.

*HistoryRevisions*=
	The number of revisions before the last change that the history keeps, whatever their age. Only the leader's setting
	applies. Takes a whole number from 0 to 1000000000. Default: _0_.
	Changes take effect on reload.

*HistoryBytes*=
	The maximum total size of the old versions of keys. Beyond this size, or when disk space is low, the oldest revisions
	are discarded early. If this key is not set, the history may exceed the default size: changes are still kept for
	_HistorySec_= (15 minutes if that is _infinity_), as long as the history is smaller than the free space of every member.
	With _EtcdLifecycle_=yes, the default is doubled. Only the leader's setting applies. Takes a size from 1K to 1T.
	Default: _1G_.
	Changes take effect on reload.

*QuotaBytes*=
	The maximum total size of the current keys and values, without their history; 0 sets no limit. A write that would grow the
	data beyond it fails with NoSpace. See _guide/disk-space.md#full-disks-and-the-quota_. The leader's setting decides about writes.
	Locks and elections have a reserve of 1/32 of the quota, but at least 16K and at most 16M. The reserve is in addition to
	the quota; with _EtcdLifecycle_=yes, it is part of the quota.
	Takes a size from 0 to 1T. Default: _0_.
	Changes take effect on reload.

*AutoPromote*=
	The number of responsive voters to maintain, preferably odd; 0 disables the feature. If there are fewer, the leader
	replaces a voter that has not responded for *AutoPromoteAfterSec*=. It first promotes an up-to-date non-voter, and then
	demotes the unresponsive member, which remains a non-voter when it returns. Only the leader's setting applies.
	Takes a whole number from 0 to 32. Default: _0_.
	Changes take effect on reload.

*AutoPromoteAfterSec*=
	How long a voter must be unresponsive before it is replaced. The count restarts when a new leader is elected. Takes a
	time span from 1s to 7d, and must be at least four election timeouts. Default: _5min_.
	Changes take effect on reload.

*VerifySec*=
	How often the leader compares the data of all members, as *raftkvctl verify* does. A new leader first waits for an hour,
	or for this time if it is shorter. Takes a time span from 0s to 365d; 0 disables the comparison. Default: _1d_.
	Changes take effect on reload.

# [TLS] SECTION

This paragraph and the next two do not apply with _EtcdRules=yes_. A node that has a certificate, its key and a CA certificate
requires TLS 1.3, or on the etcd port at least TLS 1.2. The node looks for _tls.crt_, _tls.key_ and _ca.crt_ first among its
credentials (LoadCredential= in *systemd.exec*(5)), then in _/etc/raftkv/NAME/_, next to its configuration
file. *raftkvctl certificate* creates them. If none of them exists, TLS is disabled. If only some exist, or one is unusable, the node
does not start.

_guide/certificates.md#tls_ lists the fields of a node certificate. A node accepts a peer only if the peer's certificate is from a
trusted CA and matches the peer's name. A trusted CA may be an intermediate one.

A reload reads the files again and closes connections whose certificates are revoked or no longer trusted. If the new files are
unusable, the node keeps the current ones. systemd credentials change only at a restart.

*Certificate*=
	The node's certificate in PEM format, followed by any intermediate certificates. Takes an absolute path of less than
	4096 bytes. Default: _/etc/raftkv/NAME/tls.crt_.

*Key*=
	The node's private key in PEM format, without a passphrase. The file must not be world-readable, unless it is on
	a read-only tmpfs, as the secrets of a container are. Default:
	_/etc/raftkv/NAME/tls.key_.

*Authority*=
	The certificates of one or more trusted CAs in PEM format. Default: _/etc/raftkv/NAME/ca.crt_.

*RevocationList*=
	Certificate revocation lists (CRLs) in PEM or DER format. If this key is set, the file must exist. If the key is not
	set, the node uses a _ca.crl_ next to the file of *Authority*=, if there is one. The default file, a credential named
	_ca.crl_ and CRLs in the CA file always apply as well. Default: _/etc/raftkv/NAME/ca.crl_.

*ClientCertificates*=
	Whether clients must present a certificate. _require_ refuses clients without one, _allow_ verifies a certificate if
	one is presented, and _no_ does not request one. A client certificate needs the extended key usage clientAuth. Default:
	_require_.
	Changes take effect on reload.

*AllowPlain*=
	Without TLS, a node serves only its own machine, and there only root, its own account, and users who log in. It refuses to
	start if its client, peer or etcd port would listen beyond loopback. An _http://_ address of _ListenEtcd_= is exempt. To learn
	who owns a connection, the node needs AF\_NETLINK and the kernel module tcp\_diag. Default: no.

	If _yes_, those rules do not apply: anyone who can reach the peer port can pose as a member, and gain full access. A node with
	a certificate then also accepts and makes unencrypted connections, so that a running cluster can move to TLS. The node logs a
	warning at each start if it listens beyond loopback, and *raftkvctl status* reports it.

*Required*=
	If _yes_, a node without a certificate refuses to start even on loopback. Default: _no_.

*SigningDirectory*=
	A directory with the _ca.crt_ and _ca.key_ of a trusted CA, which the node must be able to read. With it, the node issues
	certificates for invitations, and renews those of users. It also renews its own certificate: after half of its lifetime,
	or at once if the certificate lacks the host of _AdvertiseClients_= or _AdvertiseEtcd_=. A _ca.crl_ in the directory applies
	too. *raftkvctl init* and *raftkvctl join* set it to _/etc/raftkv/authority_. Default: none; the node signs nothing.

*CertificateLifetimeSec*=
	How long the certificates that the node issues or renews are valid. Takes a time span from 2s to 3650d. Default: _365d_.
	Changes take effect on reload.

*EtcdCertificate*=
	A separate certificate for the port of _ListenEtcd_=, such as the server certificate of an existing etcd. It may have any
	common name and issuer. If this file and those of _EtcdKey_= and _EtcdAuthority_= are absent, the port uses the node's files. Like
	the node's files, all three may be credentials, and are reread on reload. Default: _/etc/raftkv/NAME/etcd.crt_.

*EtcdKey*=
	The private key of _EtcdCertificate_=. Default: _/etc/raftkv/NAME/etcd.key_.

*EtcdAuthority*=
	The CA certificates that the etcd port trusts, instead of those of _Authority_=. The other ports do not trust them.
	Default: _/etc/raftkv/NAME/etcd-ca.crt_.

*CertificateUsers*=
	If _yes_, the common name of a client certificate is the name of a user. If _no_, clients must log in. Default: _yes_.

*EtcdRules*=
	If _yes_, certificates are used and checked as etcd does, so that those of an etcd cluster work unchanged. All of the
	following keys need this. Default: _no_.

	The node uses only the files that are named in its configuration. _Certificate_=, _Key_=, _Authority_= and
	_RevocationList_= are for peers; the keys that start with _Etcd_ are for all clients. TLS may be off for peers or for
	clients. A node that has a certificate for peers connects to all peers with TLS. Without a CA file, the system's CAs are
	trusted.

	A peer's certificate need not have the peer's name. When this node connects to a peer, the peer's certificate must be
	valid for the host that the node connects to. When a peer connects to this node, its certificate must pass
	_CheckPeerAddress_=. A certificate with an extended key usage needs serverAuth to accept connections, and clientAuth to
	open them.

	A certificate may have the same subject as its CA, several CAs may have the same name, and the key usage matters only
	for CAs. Signatures with SHA-1 and RSA keys below 1024 bits are refused. The node logs a warning if others will refuse
	its own certificate.

	Certificates, keys and CRLs are read again within seconds of a change; CAs only on reload.

*EtcdRevocationList*=
	CRLs for the certificates of clients. Default: none.

*OutgoingCertificate*=
	The certificate that this node presents when it connects to a peer. Default: that of _Certificate_=.

*OutgoingKey*=
	The private key of _OutgoingCertificate_=.

*PeerCertificates*=
	Like _ClientCertificates_=, for peers that connect to this node. Unless it is _require_, anyone who can reach the peer
	port can pose as a member. Default: _require_.

*CheckPeerAddress*=
	If _yes_, and the certificate of a peer that connects has host names or IP addresses, the peer must connect from one of them.
	Host names are looked up in both directions. Default: _yes_.

*AllowedPeerNames*=
	Common names, separated by commas. The certificate of each peer must have one of them. Default: any name.

*AllowedPeerHosts*=
	Host names or IP addresses, separated by commas. The certificate of each peer must be valid for one of them. Default: any host.

*AllowedClientNames*=
	As _AllowedPeerNames_=, for the certificates of clients. Default: any name.

*AllowedClientHosts*=
	As _AllowedPeerHosts_=, for the certificates of clients. Default: any host.

*SelfSignedPeers*=
	If _yes_, the node generates a certificate for its peers at each start, and does not verify theirs. This encrypts the links,
	but authenticates nobody. It needs _PeerCertificates=no_. Default: _no_.

*SelfSignedEtcd*=
	If _yes_, the node generates a certificate for its clients at each start. They cannot verify it. Default: _no_.

*CipherSuites*=
	Restricts TLS 1.2 to these cipher suites, separated by commas, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. The node
	supports those with ECDHE and either AES-GCM or ChaCha20, and ignores other names. Default: all that it supports.

*MinVersion*=
	The oldest version of TLS to use: _1.2_ or _1.3_. Default: _1.2_.

*MaxVersion*=
	The newest version of TLS to use. Default: _1.3_.

# EXAMPLE

*raftkvctl init* and *raftkvctl join* write a node's file, with its addresses and TLS. Put your own settings into a drop-in, such as
_/etc/raftkv/conf.d/local.conf_. This one keeps a day of history, limits the data to 8 GiB, and serves metrics to this machine:

```
[Node]
ListenMetrics=127.0.0.1:4713

[Raft]
HistorySec=1d
QuotaBytes=8G
```

# SEE ALSO

*raftkvd*(8), *raftkv*(7), *raftkvctl*(1)
