raftkv-etcd(8)

# NAME

raftkv-etcd - run a raftkv node with the settings of etcd

# SYNOPSIS

*raftkv-etcd* [*--print-config*] [_FLAG_...]

*raftkv-etcd* [*--print-config*] *--config-file*=_FILE_

*raftkv-etcd snapshot status* _FILE_ [*--write-out*=_FORMAT_]

*raftkv-etcd snapshot restore* _FILE_ [_OPTION_...]

*raftkv-etcd snapshot export* _BACKUP_ _FILE_ [*--root-password-file*=_PATH_]

# DESCRIPTION

*raftkv-etcd* translates the settings of etcd 3.5 to 3.7 into a *raftkv.conf*(5), and replaces itself with *raftkvd*(8).
It also works through a link or a copy named _etcd_. It uses the *raftkvd* in its own directory, or else the installed one.

The node opens only the ports that the settings name, and does not use D-Bus. *raftkvctl*(1) connects to its client port,
with the same certificates as etcd's clients. All members of a cluster must run raftkv.

Each setting is either honoured, or logged as having no effect. *raftkv-etcd* refuses a setting that etcd accepts only if
ignoring the setting would keep the node from working, or would let in a client that etcd refuses. As in etcd,
*--client-cert-auth* restricts no client unless the node listens on an https URL; the log warns of that.

## Flags, variables and the file

A flag has one or two dashes. Its value follows after "=" or as the next argument, but that of a boolean only after "=".
An unknown flag is refused. Each flag is also a variable, such as _ETCD_DATA_DIR_ for *--data-dir*; setting both is an
error. An empty value selects the default.

With *--config-file* or _ETCD_CONFIG_FILE_, only that YAML file applies. Its keys are the names of the flags. The settings
for TLS go into the sections _client-transport-security_ and _peer-transport-security_. Unknown keys and variables are logged.
A whole number may have an exponent. The file may have 256 KiB, 10,000 keys and values, and 64 levels.

## URLs and names

A URL is _http://HOST:PORT_ or _https://HOST:PORT_. Port 0 selects a free port, which is logged. Unix sockets are left out, so
clients and peers each need another URL. A member advertises one client URL and one peer URL, and all peer URLs of a cluster have
the same scheme. A name that is not a host name of up to 63 characters is replaced by a similar one, which is logged.

Members on different hosts may advertise the same client URL. But each member needs its own _AdvertiseClients_=, so *raftkv-etcd*
then takes the host for that setting from the member's peer URL.

## IPv6

A listen URL with the host _[::]_ accepts IPv4 and IPv6. In etcd, _0.0.0.0_ does the same. In raftkv, _0.0.0.0_ accepts IPv6 only if the port is
advertised at IPv6 addresses alone. Otherwise IPv6 could bypass a firewall that covers only IPv4.

The node decides this at each start. It resolves the advertised host names, and uses the addresses of the machine for a name that
does not resolve yet. For the peer port, the advertised peer URL decides. For the client and metrics ports, *--advertise-client-urls*
decides, or the peer URL if that flag names no host. On a network with both protocols, use _[::]_.

## The data directory

The default of *--data-dir* is _NAME.etcd_. The node keeps its data in the subdirectory _raftkv_, and the directory may hold
other files as well. *--data-dir* is refused if it holds a node's data directly, instead of in that subdirectory. A process
that runs as root switches to the owner of the data, unless that user cannot use all of the node's files. The process still
reads the TLS files as root.

Each start and restore creates the file _proxy_ in the directory. That file keeps etcd from starting there as an empty
store. Remove it to go back to etcd.

If etcd's *snapshot restore* has written the subdirectory _member_, the next start converts it, with the effect of *raftkv-etcd snapshot
restore*, and removes it. The node opens no port meanwhile. An interrupted conversion begins again. If etcd has run on _member_, or the
node has data too, *raftkv-etcd* changes nothing and exits. To move etcd's data, see _guide/move-from-etcd.md_.

A node without data does not create a cluster while a subdirectory such as _raftkv.old_ holds data of a raftkv node, or any
subdirectory holds data of etcd. Restore first, or move that subdirectory elsewhere.

## Restarts

Once the node is a member, *--initial-cluster*, *--initial-cluster-state* and *--initial-cluster-token* may be out of date
or left out. Unlike etcd, the node still reads *--initial-advertise-peer-urls*: a new value moves the member to that
address. Without that flag, the member keeps the address of its last successful start, or that of its restore. An address from
*etcdctl member update* lasts until the flag changes.

*--name* may change, and a new member may have the same name as another member. etcd's clients see the current *--name*
once all members are reachable. For *raftkvctl*(1) and in the log, a member keeps its original name,
with a suffix if that name was already taken.

## Readiness

The node listens on its client port from the start, but answers only once it is a member, has a leader and has caught up. It then
notifies systemd, and logs _ready to serve client requests_.

A node keeps running but closes the connections of etcd's clients while it is being repaired. It does the same if it knows
that it was wiped, removed, not yet added, or left behind by a new cluster. If the node has served clients before, it closes
only gRPC connections. *raftkvctl status* still works on such a node.

Any other member that finds no leader starts to answer after ten election timeouts plus five seconds, so that you can take a
backup from it. It does not report readiness. After a crash, such a member may refuse a backup until it has a leader. In
that case, stop the member and copy its data directory. If the other members are lost, then start it with
*--force-new-cluster*.

## Repair

A member with damaged files gets its data back from the others, as with _Repair=yes_ in *raftkv.conf*(5). It needs no TLS for that.
Meanwhile it is not ready, and _/livez_ answers only on
*--listen-metrics-urls*. A member with an empty data directory
is not repaired: as with etcd, remove it and add it again. *--raftkv-repair=false* turns repairs off.

If no other member has the data, salvage it as _reference/by-hand.md#salvage-a-damaged-node_ describes.

## The quota

If the data already exceeds *--quota-backend-bytes*, the node does not enforce that quota, so that an upgrade does not stop the
cluster. It raises the alarm _quota-near_ instead, and enforces the quota once the data is within it.

The reserve for locks is part of the quota, and takes at most an eighth of it. *--quota-backend-bytes* also limits the size of the
history. The history counts extra bytes for each key (_guide/keys.md#limits_), so the old versions of very many small keys can exceed
that limit. A delete of those keys still succeeds, but their old versions are discarded early, and the delete then cannot be undone
from the history.

## The service

_raftkv-etcd.service_ reads the variables in _/etc/default/raftkv-etcd_, runs as the user raftkv, and keeps its data in
_/var/lib/raftkv-etcd_. The package does not enable it.

# OPTIONS

*--print-config*
	Print the equivalent *raftkv.conf*(5) and exit. The messages about the settings are comments in it. *raftkvd --config*
	takes the file unchanged, also with *--verify* and *--salvage*. Add *--bus=none* to run the same node.

*--check-restart*
	Predict whether the running node with the process ID *$MAINPID* would start again with these settings, as in *raftkvd*(8),
	and exit. *systemctl reload raftkv-etcd* runs this for upgrades. That reload applies no changed setting, only new certificates.
	*systemctl restart raftkv-etcd-restart* restarts the node if this check passes.

*--version*
	Show the version of etcd's API that raftkv reports, and raftkv's own.

*--help*
	List the flags.

# SNAPSHOTS

*etcdctl snapshot save* gets a file in etcd's format, which is also a complete raftkv backup. The node converts it first, and needs free
space of about 1.2 times its size, plus 80 MiB of reserve, next to its data. Without that space, or with users or roles, the node sends
raftkv's format and logs why. If the node needs the space during the download, the download fails.
etcd's restore rounds TTLs up to seconds, ends sessions, and drops the snapshot's cluster and date.

*snapshot status* and *snapshot restore* replace the commands of
*etcdutl* and *etcdctl*. _FILE_ is a snapshot of etcd 3.4 to 3.7, the file _member/snap/db_ of a
stopped member, or a raftkv backup in either format. Options may precede *snapshot*.
The connection options of *etcdctl* are accepted and ignored. *--timeout* is ignored too: a file that a running etcd uses is
refused at once.

*snapshot status* verifies the file's checksum, and prints its hash, revision, number of keys and size. For a file of etcd,
these are what the *etcdutl* of its version prints.

*--write-out*=simple|table|json|fields, *-w*
	The format of the status. The table has ASCII borders, unlike that of *etcdutl* 3.7.

*snapshot restore* prepares one member of a new cluster. Run it on each member, with the same file, *--initial-cluster* and
*--initial-cluster-token*. Stop all members of the old cluster before you start the first new one. The cluster forms once a
majority runs. Its members are those that were given to the restore, whatever the nodes' own flags say, except that
*--force-new-cluster* starts a member alone. Do not start the others then, because they would form a second cluster. Members that were
restored differently never form a cluster together; they log an error and wait. When the cluster forms, each initial member
closes its connections once, so requests that were waiting fail and must be repeated. A member that was restored as the only
member of its cluster may be started with any name and URLs.

_guide/move-from-etcd.md#what-is-moved_ says what is moved. The conversion needs temporary room for the data, in
*$TMPDIR* or else next to the data directory.

The options *--name*, *--data-dir*, *--initial-cluster*, *--initial-cluster-token* and *--initial-advertise-peer-urls* are as
for a node. The directory may hold other files, but no data of etcd or raftkv. A restore that fails or is interrupted leaves the
file _restore-unfinished_ in it, and the node does not start until a restore has succeeded.

*--skip-hash-check*
	Do not require or check the SHA-256 of etcd's file. _member/snap/db_ has none. The
	checksums of a raftkv backup are always checked.

*--bump-revision*=_N_
	Make new revisions at least _N_ higher than the file's. This is needed only if the system clock is wrong. A warning says
	if that puts the revisions ahead of the clock; a restore of another file, or with a smaller _N_, may then repeat them.

*--continue-revisions*
	Start just above the file's revision, as in *raftkvd*(8), and add any *--bump-revision*. Use this option on all members, and only
	if no client has seen a higher revision.

*--mark-compacted*, *--initial-memory-map-size*, *--wal-dir*
	No effect. A restored cluster has no history, and its log is in the data directory.

## Going back to etcd

*snapshot export* converts _BACKUP_ into a snapshot that *etcdutl snapshot restore* accepts. _BACKUP_ is a raftkv backup, "-" for
standard input, or the directory of an archive, whose latest state is used. Authentication stays on or off.
_guide/move-from-etcd.md#what-is-moved_ says what etcd receives.

Passwords cannot be converted, so warnings name the users who need a new password. Further warnings name any data that etcd
cannot hold, or can hold only with a particular setting.

_FILE_ is created with mode 0600, or replaced, only when the snapshot is complete. The command reports if it has replaced a file.
A damaged backup is refused. The conversion needs
temporary room for the data, in *$TMPDIR* or else next to _FILE_. It shows its progress if standard error is a terminal.

*--root-password-file*=_PATH_
	Read a new password of up to 72 bytes for etcd's user _root_ from the first line of this file; "-" is standard input. That user
	is created if necessary, and is an administrator. If authentication is on and this option is missing, the command prompts for the
	password, and fails without a terminal.

# HONOURED SETTINGS

Most of these become a key of *raftkv.conf*(5). A number outside the key's range is replaced by the nearest one, with a warning.

*--config-file*
	Read all settings from this YAML file.

*--name*
	Name=. Default: _default_.

*--data-dir*
	DataDirectory=, which is its subdirectory raftkv.

*--initial-advertise-peer-urls*
	AdvertisePeers=.

*--initial-cluster*
	InitialCluster= or Join=. Default: _default=http://localhost:2380_.

*--initial-cluster-state*=new|existing
	InitialCluster= if new, Join= if existing. Default: _new_.

*--initial-cluster-token*
	InitialClusterToken=. Default: _etcd-cluster_.

*--force-new-cluster*
	Run raftkvd --recover before the start.

*--listen-peer-urls*
	ListenPeers=. Default: _http://localhost:2380_.

*--listen-client-urls*
	ListenEtcd=. Default: _http://localhost:2379_.

*--listen-client-http-urls*
	ListenEtcd=; each address serves both gRPC and HTTP.

*--advertise-client-urls*
	AdvertiseEtcd=.

*--listen-metrics-urls*
	ListenMetrics=.

*--cert-file*
	EtcdCertificate=.

*--key-file*
	EtcdKey=.

*--auto-tls*
	SelfSignedEtcd=.

*--trusted-ca-file*
	EtcdAuthority=, ClientCertificates=.

*--client-cert-auth*
	ClientCertificates=, CertificateUsers=.

*--client-crl-file*
	EtcdRevocationList=.

*--client-cert-allowed-cn*
	AllowedClientNames=.

*--client-cert-allowed-hostname*
	AllowedClientHosts=.

*--peer-cert-file*
	Certificate=.

*--peer-key-file*
	Key=.

*--peer-client-cert-file*
	OutgoingCertificate=.

*--peer-client-key-file*
	OutgoingKey=.

*--peer-auto-tls*
	SelfSignedPeers=.

*--peer-trusted-ca-file*
	Authority=, PeerCertificates=.

*--peer-client-cert-auth*
	PeerCertificates=.

*--peer-crl-file*
	RevocationList=.

*--peer-cert-allowed-cn*
	AllowedPeerNames=.

*--peer-cert-allowed-hostname*
	AllowedPeerHosts=.

*--peer-skip-client-san-verification*, *--experimental-peer-skip-client-san-verification*
	CheckPeerAddress=.

*--cipher-suites*
	CipherSuites=.

*--tls-min-version*=TLS1.2|TLS1.3
	MinVersion=. Default: _TLS1.2_.

*--tls-max-version*=TLS1.2|TLS1.3
	MaxVersion=. Default: _TLS1.3_.

*--auth-token*
	With jwt, raftkv's own tokens expire after its ttl; JWTs are not accepted. Default: _simple_.

*--auth-token-ttl*
	EtcdTokenLifetimeSec=. Default: _300_.

*--heartbeat-interval*
	HeartbeatSec=. Default: _100_.

*--election-timeout*
	ElectionTimeoutSec=. Default: _1000_.

*--snapshot-count*
	SnapshotEntries=.

*--snapshot-catchup-entries*, *--experimental-snapshot-catchup-entries*
	TrailingEntries=.

*--max-request-bytes*
	EtcdMaxRequestBytes=. Default: _1572864_.

*--max-txn-ops*
	EtcdMaxTxnOps=. Default: _128_.

*--max-concurrent-streams*
	EtcdMaxStreams=.

*--quota-backend-bytes*
	QuotaBytes= and HistoryBytes=; 0 sets no quota.

*--auto-compaction-mode*=periodic|revision
	HistorySec= if periodic, HistoryRevisions= if revision. Default: _periodic_.

*--auto-compaction-retention*
	HistorySec= or HistoryRevisions=.

*--watch-progress-notify-interval*, *--experimental-watch-progress-notify-interval*
	EtcdProgressSec=. Default: _10m_.

*--corrupt-check-time*, *--experimental-corrupt-check-time*
	VerifySec=.

*--warning-unary-request-duration*, *--experimental-warning-unary-request-duration*
	SlowRequestSec=.

*--log-level*=debug|info|warn|warning|error|dpanic|panic|fatal
	LogLevel=. Default: _info_.

*--log-outputs*
	Log to the journal, stderr, stdout or a file. Default: _default_.

*--raftkv-log-writes*
	LogWrites=, with commas or spaces between the prefixes; etcd has no such setting.

*--raftkv-repair*
	Repair=; etcd has no such setting. Default: _true_.

*--raftkv-snapshot-format*=etcd|raftkv
	EtcdSnapshotFormat=; etcd has no such setting. Default: _etcd_.

*--raftkv-state-cache-bytes*
	StateCacheBytes=; etcd has no such setting.

*--raftkv-trailing-bytes*
	TrailingBytes=; etcd has no such setting.

# SETTINGS WITHOUT EFFECT

Each of these is logged once at the start if it is given.

*--wal-dir*
	The log is always in the data directory.

*--max-snapshots*, *--max-wals*, *--backend-bbolt-freelist-type*, *--experimental-backend-bbolt-freelist-type*,
*--backend-batch-interval*, *--backend-batch-limit*,
*--bootstrap-defrag-threshold-megabytes*, *--experimental-bootstrap-defrag-threshold-megabytes*,
*--compaction-batch-limit*, *--experimental-compaction-batch-limit*, *--compaction-sleep-interval*,
*--experimental-compaction-sleep-interval*, *--memory-mlock*, *--experimental-memory-mlock*,
*--experimental-stop-grpc-service-on-defrag*, *--experimental-txn-mode-write-with-shared-buffer*
	raftkv manages its files by itself.

*--unsafe-no-fsync*
	raftkv always syncs its writes.

*--experimental-initial-corrupt-check*, *--experimental-compact-hash-check-enabled*, *--compact-hash-check-time*,
*--experimental-compact-hash-check-time*
	raftkv verifies its files and compares its members by itself.

*--experimental-enable-lease-checkpoint*, *--experimental-enable-lease-checkpoint-persist*
	raftkv always keeps the remaining time of leases.

*--feature-gates*
	The features that etcd has gates for are built in, or do not apply.

*--initial-election-tick-advance*, *--pre-vote*, *--strict-reconfig-check*, *--max-learners*, *--downgrade-check-time*,
*--experimental-downgrade-check-time*
	raftkv has fixed rules for elections and for changes of members.

*--grpc-keepalive-min-time*, *--grpc-keepalive-interval*, *--grpc-keepalive-timeout*, *--raft-read-timeout*,
*--raft-write-timeout*, *--socket-reuse-port*, *--socket-reuse-address*
	raftkv has fixed options and timeouts for its connections.

*--client-cert-file*, *--client-key-file*
	raftkv does not connect to its own client port.

*--self-signed-cert-validity*
	Generated certificates are replaced at each start.

*--bcrypt-cost*
	raftkv has its own hash for passwords.

*--cors*
	raftkv lets no other origin read its responses.

*--metrics*
	raftkv has one set of metrics.

*--logger*, *--debug*, *--log-output*, *--log-package-levels*, *--log-format*, *--enable-log-rotation*, *--log-rotation-config-json*
	raftkv logs lines of text, and does not rotate them.

*--warning-apply-duration*, *--experimental-warning-apply-duration*
	raftkv logs slow requests as a whole.

*--enable-pprof*, *--enable-distributed-tracing*, *--experimental-enable-distributed-tracing*,
*--distributed-tracing-address*, *--experimental-distributed-tracing-address*, *--distributed-tracing-service-name*,
*--experimental-distributed-tracing-service-name*, *--distributed-tracing-instance-id*,
*--experimental-distributed-tracing-instance-id*, *--distributed-tracing-sampling-rate*,
*--experimental-distributed-tracing-sampling-rate*
	raftkv has no profiling and no tracing.

*--enable-v2*, *--experimental-enable-v2v3*, *--v2-deprecation*, *--proxy-failure-wait*, *--proxy-refresh-interval*,
*--proxy-dial-timeout*, *--proxy-write-timeout*, *--proxy-read-timeout*
	raftkv has no v2 API.

*--discovery-fallback*, *--discovery-proxy*, *--discovery-srv-name*, *--discovery-token*, *--discovery-dial-timeout*,
*--discovery-request-timeout*, *--discovery-keepalive-time*, *--discovery-keepalive-timeout*,
*--discovery-insecure-transport*, *--discovery-insecure-skip-tls-verify*, *--discovery-cert*, *--discovery-key*,
*--discovery-cacert*, *--discovery-user*, *--discovery-password*
	raftkv has no discovery, and needs --initial-cluster.

*--cluster-active-size*, *--cluster-remove-delay*, *--cluster-sync-interval*, *--config*, *--force*,
*--max-result-buffer*, *--max-retry-attempts*, *--peer-heartbeat-interval*, *--peer-election-timeout*,
*--retry-interval*, *--snapshot*, *--v*, *--vv*
	etcd ignores it too.

# REFUSED SETTINGS

These settings are refused unless they have their default value, or make no difference:

- discovery and the proxy, once the node has data;
- the whitelist, if all client URLs are https;
- turning the gateway off, if there are no separate URLs for HTTP.

*--discovery*, *--discovery-srv*, *--discovery-endpoints*
	raftkv has no discovery, and needs --initial-cluster.

*--proxy*=off|readonly|on
	raftkv cannot run as a proxy. Default: _off_.

*--host-whitelist*
	raftkv does not check the Host header. Default: _\*_.

*--enable-grpc-gateway*
	raftkv always serves JSON on the client port. Default: _true_.

# EXIT STATUS

2 for an invalid command line, 78 for invalid or refused settings and for a refused data directory, 0 when the member
is removed, and otherwise that of *raftkvd*(8). The snapshot commands exit with 1 if they fail, and with 7 if the
result lacks something that a warning names, such as a password.

# SEE ALSO

*raftkvd*(8), *raftkv.conf*(5), *raftkvctl*(1), *raftkv*(7)
