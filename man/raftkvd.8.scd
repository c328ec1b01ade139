raftkvd(8)

# NAME

raftkvd - a node of a replicated key-value store

# SYNOPSIS

*raftkvd* [_OPTION_...] _NAME_

*raftkvd* *--temporary* [*--set*=_KEY_=_VALUE_...]

*raftkvd* *--verify* _NAME_|_DATA-DIR_

*raftkvd* *--restore*=_PATH_ [*--until*=_POINT_] [*--min-revision*=_N_] [*--continue-revisions*] [*--access-control*] [*--replaces*=_IDS_] _NAME_

*raftkvd* *--recover* [*--yes*] [*--min-revision*=_N_] [*--replaces*=_IDS_] _NAME_

*raftkvd* *--salvage*=_FILE_ _NAME_|_DATA-DIR_

# DESCRIPTION

*raftkvd* runs the node _NAME_. It stores the log and the data in the node's data directory, replicates them within the
cluster, and serves requests over TCP and D-Bus. See *raftkv*(7) for an overview.

The node reads the files of *raftkv.conf*(5). All of them are optional, but a file that is named with *--config* must exist.
Once a node has run with a configuration file, it refuses to start or reload without that file. Likewise, a node that has
run with only drop-ins refuses to start or reload without any configuration. To return to the defaults, leave an empty file.

A mistyped name must not create a second node. So if the machine already has another node, a node that is in no cluster yet
starts only if it has its own _NAME.conf_, or a drop-in or *--set* that changes _ListenClients=_. This check ignores another configured
node if that node is in no cluster and does not use port 4711.

The node reports readiness to the service manager once it has recovered its data and is listening. It does not wait
until it is a member or has a leader. Only a node that would create a cluster alone first waits for _BootstrapWaitSec=_.

If the data directory is empty, the node creates a new cluster (_Bootstrap=yes_, _InitialCluster=_),
requests to join one (_Join=_, subject
to the leader's _AllowJoin=_), or waits. While it waits, requests for data fail immediately with _NoLeader_. See _reference/by-hand.md#setup_.

To run a node as a service, use *systemctl enable --now raftkv@NAME*. The unit runs the node in a sandbox, as the user raftkv.
If the node crashes, hangs or cannot start yet, the unit starts it again every 2 seconds, with no limit on the attempts, since an
address, DNS or a disk may become available later. The node stays stopped after the exit statuses 2, 3, 4 and 78; a removal counts as
success. The unit's watchdog terminates the node if the event loop or the disk hangs for 30 seconds.

*systemctl stop raftkv.target* stops all nodes on the machine, and *systemctl reload raftkv.target* reloads them, but reports no failure.
Neither command waits for the nodes. To wait until they have stopped, use *systemctl stop 'raftkv@\*'*.

A unit with *After=raftkv.target* starts as soon as each enabled node is either ready or has failed to start. A ready node
may not have a leader yet. If several nodes keep timing out and restarting, there may be no moment at which none of them is
starting. The unit and the boot then wait until you stop those nodes.

*systemctl restart raftkv-restart@NAME* checks and restarts a running node, and returns when the node is back. With three or more voters,
it first waits until all other voters are well and no other member restarts. Upgrades use this unit; see _guide/upgrades.md#what-the-packages-do_.

*systemctl start raftkv-reboot* reboots the machine by the same rules, and _raftkv-reboot.path_ does so whenever a package asks for a
reboot. See _guide/upgrades.md#reboots_.

*systemctl clean --what=state raftkv@NAME* deletes that node's data directory. No *systemctl clean* deletes anything in _/etc/raftkv_.

When started as root, *raftkvd* switches to the owner of the data directory before it writes anything. If the directory
does not exist yet, it uses the owner of the parent directory. You can therefore alternate between running a node in a
terminal and as a service.

# OPTIONS

*--config*=_FILE_
	Read _FILE_ and _FILE.d/\*.conf_ instead of _/etc/raftkv/NAME.conf_ and its drop-ins. _NAME_ is then optional if
	_Name_= is set.

*--set*=_KEY_=_VALUE_
	Set a key of *raftkv.conf*(5), without naming its section. This wins over the files, also after a reload, and may be
	repeated. An unknown key is an error.

*--temporary*
	Run a cluster of one node for a test, on free ports of 127.0.0.1. Once it is ready, it prints
	_RAFTKV_ENDPOINTS=HOST:PORT_ on standard output, and then _ETCD_ENDPOINTS=URL_ for etcd's clients.
	It reads no configuration file, reserves no disk space, and uses no bus unless
	*--bus* is given. Its data is in a new directory in *$TMPDIR* or /tmp, which is removed however the node ends. A second
	process does that, and needs a moment longer after SIGKILL.

*--bus*=_BUS_
	Select the bus to connect to: _system_ (the default), _session_, a bus address, or _none_. In three cases, the node
	serves TCP without the bus and keeps trying to connect: if the bus is unreachable at startup and this option was not
	given, if the bus has not answered 3 seconds after the node's start, and if the connection is lost later.

*--check-config*
	Check the configuration and exit. If there are no errors,
	each key is printed with its value and origin (file and line, _--set_, or _default_), followed by a line that confirms
	that the configuration is valid. The TLS files are checked too. A certificate that lacks an address which the node advertises
	to clients causes a warning. A node without any configuration file fails the check, unless it has always run without one.

*--check-restart*
	Predict whether the running node with the process ID *$MAINPID* would start again, and exit with 0 if so, or else with 78.
	Unlike *--check-config*, this depends on the machine. Each listen address must resolve, belong to this machine, be allowed for
	the user, and be free or held only by that node. The data directory must be the one that the node uses, and no other
	member may run a release before 0.13.0. Without TLS and _AllowPlain=yes_, the kernel must tell who owns a connection, and
	each member that is linked to the node must run as root or as the node's account. So must each program that the node now
	serves without a login. The unit runs this check at each reload, and upgrades use its result; see _guide/upgrades.md#what-the-packages-do_.

*--verify*
	Read the entire data directory of a stopped node, print a summary or all problems found, and exit. The exit status is 0
	only if the directory is intact and the member does not have the alarm _data-differs_. Progress is shown on a terminal.

*--restore*=_PATH_
	Restore a file written by *raftkvctl backup* and exit. The data directory must be empty or missing. The node becomes
	the only member of a new cluster. The whole file is verified before anything is written. Progress is shown on a
	terminal.

	_PATH_ may also be a snapshot of etcd 3.4 to 3.7, or _member/snap/db_ of a stopped member. See _guide/move-from-etcd.md#what-is-moved_.
	The data is converted in *$TMPDIR* or /var/tmp, which needs room for it.

	If _PATH_ is a directory written by *raftkvctl archive*, the state at the end of that archive is restored. See
	_guide/backups.md#guarantees-and-limits_. The state is built in *$TMPDIR* or /var/tmp, which needs room for the data, and for twice the
	changes since the archive's last base (full backup).

	Later revocations of certificates are added to _ca.crl_ in _SigningDirectory_=, which needs root. They are taken from the end of an
	archive, and from the old data directory if you have renamed it by appending a dot and a suffix. If they cannot be added, the
	data is restored, and the exit status is 7.

*--until*=_POINT_
	With *--restore*= of an archive, restore the state at this revision or time. Times are written as in *raftkvctl*(1). A point
	in a gap, or after a damaged or missing file, is refused. The error names the nearest points that work.

*--recover*
	Make the stopped node the only member of a new cluster, keeping its data, and exit. Use this after the permanent loss
	of a majority. Writes that only the lost members had stored are lost, and those members cannot rejoin with their old
	data. The command asks for confirmation, and requires *--yes* if there is no terminal. It refuses a damaged
	directory, unless the damage is confined to old versions of keys. It warns if the member has the alarm _data-differs_;
	use another member then.

*--salvage*=_FILE_
	Write everything that is readable in the data directory of a stopped node to the new backup _FILE_, and exit. Use this
	with *--restore*= when the only copy of the data is damaged. The directory is not changed, and may lack its log and its
	history. Readable log entries are applied.

	For this option and *--verify*, an argument that contains a slash is taken as _DATA-DIR_, not as a name. _DATA-DIR_ is
	the data directory of a node or of *raftkv-etcd*(8). No configuration is read then.

	_reference/by-hand.md#salvage-a-damaged-node_ explains the lines that start with _Missing_. The exit status is 7 if
	anything is missing, or if the node has the alarm _data-differs_.

*--min-revision*=_N_
	With *--restore*= or *--recover*, make all new revisions and fencing tokens higher than _N_ (at most 2^52).

	This is needed only if the system clock is wrong, or was wrong during an earlier restore or recovery. The new cluster
	normally derives its first revision from the current time, so that it is above any revision of the old cluster. If the
	clock is evidently wrong, *raftkvd* skips at least 2^40 revisions and prints a warning. Give a number above the highest
	revision that any client has seen.

*--replaces*=_IDS_
	With *--restore*= or *--recover*, name the clusters that the new cluster replaces, as a comma-separated list of up to 16 IDs. A client
	that has connected to the new cluster refuses those clusters from then on.
	Use *none* for a copy. The default is the cluster that wrote the data, and the clusters that it had replaced. If most
	members of that cluster still answer, the default is *none*.

*--continue-revisions*
	With *--restore*=, start new revisions just above that of the restored data, or above *--min-revision*. Without this
	option, the first revision has 14 digits, too many for clients that store revisions in 32 bits. Use the option only if
	no client has seen a higher revision, as when the data is the last state of a stopped etcd.

*--access-control*
	With *--restore*=, turn access control on, and make sure that the user _admin_ is an administrator. *raftkvctl init* uses
	this option. If the user is missing or is no administrator, it is created anew, with a password that no login matches, so it
	needs a certificate. No other user gains a permission.

*--yes*
	Do not ask for confirmation. Valid only with *--recover*.

*--version*
	Show the versions of raftkvd and its libraries.

*--help*
	Show the options.

*--help-config*
	List all keys of *raftkv.conf*(5), with their defaults.

# EXIT STATUS

[[ *Status*
:[ *Meaning*
|  0
:  success, or a clean shutdown
|  1
:  failure, or *--verify* found damage; see the journal
|  2
:  invalid command line
|  3
:  the node was removed from the cluster; *raftkv@.service* does not restart it
|  4
:  the node runs on an outdated copy or a second cluster; *raftkv@.service* does not restart it
|  7
:  *--salvage*= or *--restore*= has finished, but has left out what its output names
|  78
:  invalid configuration

A node that was removed while it was down detects this after it has run for ten election timeouts without hearing from a
leader. If it is then started again, it waits to be added.

# SCHEDULED BACKUPS

*raftkv-backup@*_NAME_*.timer* starts *raftkv-backup@*_NAME_*.service* daily. *raftkvctl init* and *join* enable
the timer. The service runs *raftkvctl backup --keep*=
for the node _NAME_ over the system bus, and needs no password or certificate. If the backup fails, or no leader confirms
it, the service removes no older backup. It tries again every two minutes, for at most 30 starts in two hours. To change the
number of backups or their directory, set the variables _KEEP_ (default: 7) and _DIRECTORY_ with Environment= in a drop-in.
A directory other than the default must be writable by the user raftkv, and listed in ReadWritePaths=.

*raftkv-archive@*_NAME_*.service* runs *raftkvctl archive* in the same way. Its variables are _RETENTION_ (7d), _BASE_INTERVAL_
(1d) and _DIRECTORY_ (/var/backups/raftkv/_NAME_.archive).

# FILES

_/etc/raftkv/NAME.conf_, _/etc/raftkv/conf.d/\*.conf_, _/etc/raftkv/NAME.conf.d/\*.conf_
	The configuration.

_/etc/raftkv/NAME/tls.crt_, _tls.key_, _ca.crt_, _ca.crl_
	The node's certificate and key, its trusted CAs, and their optional revocation lists. They enable TLS on the client and peer ports; see
	*raftkv.conf*(5).

_/var/lib/raftkv/NAME_
	The default data directory; see _DataDirectory_=. Never copy it to another node. For disk images, see
	_guide/disk-images.md_.

_/var/lib/raftkv/NAME/damaged_
	The files that the last repair has set aside; see _Repair_=. They are only for analysis, and may be deleted.

_/var/lib/raftkv/NAME/tls.crt_
	The node's latest certificate, if the node has renewed its certificate; see _SigningDirectory_=. The node uses this
	certificate instead of the configured one as long as both have the same key, name, addresses and CA, and this one
	expires later.

_/var/backups/raftkv/NAME_
	The default directory of scheduled backups.

_/usr/share/raftkv/prometheus/alerts.yml_
	Alert rules for Prometheus.

_/usr/share/doc/raftkv/credentials.conf_
	An example drop-in for *raftkv@.service* that passes the TLS key with LoadCredential=; see *systemd.exec*(5).

# SIGNALS

SIGTERM, SIGINT
	Shut down. The node transfers leadership if it is the leader, waits up to _StopTimeoutSec_= for requests in flight,
	flushes its state, for which the unit allows another minute, and exits. Another signal, at least a second later, makes it exit immediately. Neither this nor a crash loses acknowledged writes.

SIGHUP
	Reload the configuration and the TLS files.
	*raftkv.conf*(5) says which keys take effect immediately; the node logs changes that require a restart. If the
	configuration is invalid, nothing changes. *systemctl reload raftkv@NAME* checks the configuration, fails if it is
	invalid, and otherwise sends this signal. It does not wait for the node, which usually applies the changes within a
	millisecond.

# JOURNAL

Every message has the field RAFTKV_NODE, the name of the node. For example, *journalctl RAFTKV_NODE=nodeA
RAFTKV_STATE=leader* shows when nodeA was elected. Important messages have one of the IDs below, and the fields listed
with it. Select them with *journalctl MESSAGE_ID=...*, and use *journalctl -x* for explanations. Control characters and
invalid UTF-8 are escaped in all messages and fields.

Logging never blocks a node. If the journal or standard error cannot keep up, the node drops messages and later reports how many.

To change the log level of a running node, use *systemctl service-log-level raftkv@NAME debug*. This requires D-Bus; see
*org.freedesktop.LogControl1*(5). A restart resets the level to *LogLevel*=.

; Generated by scripts/references from systemd/raftkv.catalog

## The node

_3c085965042649ac9d78fa439965a514_
	Node _NODE_ is ready.

_36b49fe6427c4b05bf7e9f1bf7e2e9ed_
	Node _NODE_ reloaded its configuration. RAFTKV_TAKEN_OVER, RAFTKV_WAITING.

_c7df045c300c40168a0328a5e5f13268_
	Node _NODE_ could not reload its configuration.

_7adf0a09c07346b88987471dd92f1fbb_
	Node _NODE_ is exiting because of a fatal error.

_60e466b18fff49d58b5b883c10d43d62_
	The disk of node _NODE_ is not responding.

_5ac83f8327164f139299c65ce3de1218_
	The disk of node _NODE_ is slow. RAFTKV_TERM, RAFTKV_CLUSTER.

_bd23b93e629f48288bc69c4e26d328ef_
	The disk of node _NODE_ is responding normally again. RAFTKV_TERM, RAFTKV_CLUSTER.

_9f6497e3582d4cb5b6be6af895aa1720_
	Node _NODE_ and member _MEMBER_ have different writes. RAFTKV_TERM, RAFTKV_MEMBER.

_ece418d5791147c4aec00fc01a8eb445_
	Node _NODE_ waits for member _MEMBER_. RAFTKV_TERM, RAFTKV_MEMBER.

_39dca9dd4bdd4f969ebc06476a650ca1_
	Member _MEMBER_ is admitted with an older data directory. RAFTKV_TERM, RAFTKV_MEMBER.

_8545f91c7d0f4acdb5af74442c3c4012_
	The data directory of node _NODE_ is an outdated copy. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_82c7529cce924c62b1b74d910a613b7e_
	Node _NODE_ has created a second cluster. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_4be07d19a3c6428f9d5e61f2b8a07c35_
	Node _NODE_ has met another cluster that claims the same member. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_a0329f95b330448eac03672db7993519_
	Node _NODE_ does not return to its former cluster.

_ddddc984d83d486fb1e79a21ba7f48a2_
	The clock of node _NODE_ differs from the time of the revisions.

_c6634ece5ccb4fd8a8e8374488421c03_
	A certificate or CRL of node _NODE_ expires soon or has expired. RAFTKV_CERTIFICATE_ENDS.

_9d41c7e2a85b4f0693be5a1c70d82f64_
	A certificate was renewed.

_71f3c8a25d0e4b6c8a94e2d7035b1fc6_
	Node _NODE_ has completed a stage of replacing its CA.

_e83a5f10b6c74d29a1f4097c3d6b58e2_
	A certificate could not be renewed.

## Messages of raftkvctl archive

_3b7d52c98e0a4f61b4c6d1e97a25f830_
	The archive has a new base.

_a64e19f7c3d5482b9f08e57b2c61d4a9_
	The archive has a gap.

_57c0e8b21f9d4a73865d3ac4e0b79f12_
	The archiver has a problem.

## Elections

_4223927353b141b5aafd97ac15fb7d24_
	Node _NODE_ is now _STATE_ in term _TERM_. RAFTKV_TERM, RAFTKV_STATE.

_f947fcfe44484dda80a6a9e3934ec744_
	Node _NODE_ transferred leadership to _LEADER_. RAFTKV_TERM, RAFTKV_LEADER.

_52ef5a2f7e494fffa33fcdaf37d6ce79_
	Node _NODE_ could not transfer leadership. RAFTKV_TERM.

_676d2c6bedae402abd7f4c62f15bc223_
	Leader _NODE_ is low on disk space and is transferring leadership to _MEMBER_. RAFTKV_TERM, RAFTKV_MEMBER.

_4e29191c594c47e68a8392c54fdf0ece_
	Leader _NODE_ is giving up leadership. RAFTKV_TERM, RAFTKV_MEMBER.

_eb68da0f0ffb4218967ffdbb562cb32a_
	The entries of leader _NODE_ do not reach a majority. RAFTKV_TERM.

_9e7bfb6a7e8341b39c885692f1b1fcff_
	Node _NODE_ is overloaded, or has recovered. RAFTKV_TERM.

_b69190afe7d84c1792773ed5979de3d7_
	Node _NODE_ has fallen behind the leader, or has caught up. RAFTKV_TERM.

## Membership

_77d0ad2477b149baa7cc32917e8bdf7c_
	Node _NODE_ created a new cluster. RAFTKV_CLUSTER.

_9e41c7a0b35d4f86a1d2068c7be53f14_
	Node _NODE_ has not formed the cluster of InitialCluster=. RAFTKV_TERM.

_73862d781c0446ce88351ca4388bf606_
	Node _NODE_ is joining cluster _CLUSTER_. RAFTKV_TERM, RAFTKV_CLUSTER.

_704a2743005d47a285aa10ce47afb281_
	Node _NODE_ was removed from the cluster. RAFTKV_TERM.

_5976876ca0134c158b6e625ab453d34e_
	Node _NODE_ is exiting because it is no longer a member. RAFTKV_TERM.

_f371e97ffb537eeadd77e9daaa3c9bb9_
	Node _NODE_ is waiting to be added again. RAFTKV_TERM, RAFTKV_CLUSTER.

_5f27c8e1947b4d3ab06d1e92c4a7f830_
	Node _MEMBER_ at _PEER_ requests to join the cluster. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_a83e01d6f5c24b7791be64d3087c2fa5_
	Node _NODE_ is waiting to join a cluster. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_2b6f0e8f6c3a4d0f9d53e1f4b7a2c861_
	The join request of _MEMBER_ at _PEER_ was accepted. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_e47c15a90d1b4c2ca6f8037d5be29a40_
	The join request of _MEMBER_ at _PEER_ was rejected. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_9ca62fe5e93d4af8a52413156576ecb2_
	Member _MEMBER_ is being added. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_e3a47c1f08b94d62b5f19d7a26c08e41_
	Member _MEMBER_ is expected at _PEER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_8cfd5b7296814a21b5f621a55e2a7363_
	Member _MEMBER_ was added as a non-voter. RAFTKV_TERM, RAFTKV_MEMBER.

_635e10ee0dc34269949d330ef6f205f2_
	Member _MEMBER_ is promoted to voter. RAFTKV_TERM, RAFTKV_MEMBER.

_0c27d79a05684792b98b06854d8b5683_
	Member _MEMBER_ was not added. RAFTKV_TERM, RAFTKV_MEMBER.

_6b27e2e5bbf0440380bcaf86ed5719ce_
	Unresponsive voter _MEMBER_ is being replaced. RAFTKV_TERM, RAFTKV_MEMBER.

_922a9442209a46ad989be351dd115c0a_
	Member _MEMBER_ could not be promoted or demoted (AutoPromote=). RAFTKV_TERM, RAFTKV_MEMBER.

_66d453f2be7d44558bf7c2a3e3fd6471_
	Member _MEMBER_ was removed. RAFTKV_TERM, RAFTKV_MEMBER.

_06c5e339957f47c3b0194c9dc920a92e_
	Member _MEMBER_ was demoted to non-voter. RAFTKV_TERM, RAFTKV_MEMBER.

_0e15d5a246e64f9e9a791545d0d46490_
	Member _MEMBER_ is being removed or demoted by force. RAFTKV_TERM, RAFTKV_MEMBER.

_4b6e91d3c0a84f0d9b7e52f1a6c83d27_
	Member _MEMBER_ has new addresses. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_d1f0a7b25c3e4e6c8a94b07f63e2195d_
	Member _MEMBER_ was not found at its new address. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_b60d3f8a71c24e95a84f19e2c5d7036b_
	Node _NODE_ has changed where it looks for member _MEMBER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_6cfcb826116e4c74b612792fdf1edea3_
	The cluster has not yet accepted the new address _PEER_ of node _NODE_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_d491a21084f944ca911978083e787325_
	A cluster configuration stored by node _NODE_ is invalid. RAFTKV_TERM, RAFTKV_CLUSTER.

## Snapshots and backups

_a93a2e69bfe640c29bce0fdb8687d639_
	Sending a snapshot to member _MEMBER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_1a5fe3291dfd48138f74c4b5d808fe6c_
	Snapshot transfer is _PERCENT_% complete, at _BYTES_PER_SECOND_ bytes per second. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER, RAFTKV_BYTES, RAFTKV_TOTAL_BYTES, RAFTKV_PERCENT, RAFTKV_BYTES_PER_SECOND.

_2627a61147bb465198a9db913fa13f63_
	Member _MEMBER_ received the snapshot. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_6f47fba0fa844161afb58abc3c439154_
	Could not send a snapshot to member _MEMBER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_0891db84a75748e0adc72933883a8d01_
	Node _NODE_ is receiving a snapshot. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_79cdcf696d874a038d1722935b344bf1_
	Node _NODE_ could not store an incoming snapshot. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_33d8307dd27347738f63a194f75e9636_
	Node _NODE_ is installing a snapshot. RAFTKV_TERM, RAFTKV_INDEX.

_f8d12fee707d47229feb3e701122411a_
	Node _NODE_ has too little disk space to install a snapshot. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_9cb5c535281b4000abcf6ff68b3071fd_
	Node _NODE_ installed a snapshot. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_2fc94aeaad384cea9c410032ca892c39_
	Node _NODE_ could not remove an obsolete state. RAFTKV_PATH.

_bef88df0f2674d0bad58c3d659fc6ebd_
	Node _NODE_ could not compact its log. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_cfe875fb42ec469f892f54c618d25332_
	A backup of node _NODE_ was completed. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_bd29d76127304c61a3357f157baaf4d9_
	A backup of node _NODE_ was aborted. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

## Comparing members

_7d3c61e0b94f4a85a2c7e51f08d6b39a_
	Node _NODE_ has compared the data of the members. RAFTKV_INDEX.

_c25e8f47a1d0436b9e6a3b70f4c9d182_
	The data of member _SUBJECT_ differs. RAFTKV_SUBJECT; from the leader RAFTKV_INDEX, and from the member itself RAFTKV_ALARM.

## Peers

_0b9a66a1990e4010b6eeed1536c30a2e_
	Node _NODE_ cannot reach member _MEMBER_ at _PEER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_191afc7846ca47af8b21bfe30acb406d_
	Node _NODE_ can reach _MEMBER_ again. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_38fd8a3f8c4e4f1faadf28fd4879e4d4_
	Node _NODE_ closed the connection from member _MEMBER_ at _PEER_. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_8bff2953405441609372504c15a6194e_
	Node _NODE_ refused a connection from _PEER_. RAFTKV_PEER.

_ccdb8c535f0447ba984e9fb7b80f026f_
	Node _NODE_ dropped a message from member _MEMBER_ID_. Logged at debug level. RAFTKV_TERM, RAFTKV_MEMBER_ID.

_5d0e7c1f8b9a4c63a2f4716e0bd83c95_
	Node _NODE_ is refusing clients because it has _CONNECTIONS_ connections. Logged at most once a minute. RAFTKV_CONNECTIONS, RAFTKV_PORT.

_37e408f5387742a684e9e559e9099b4b_
	Node _NODE_ is refusing requests that use too much memory. Logged at most once a minute. RAFTKV_PORT.

_8c3e5b71a9d2463f9e07c4b6d15fa283_
	Node _NODE_ aborted a response of the wrong size.

_94ce07c8222b45e7aeab2027a39177ac_
	A _REQUEST_ request was slow on node _NODE_. RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_PEER, RAFTKV_MILLISECONDS.

_7e16066d011d482c88d516efa4e821b7_
	Node _NODE_ refused a client at _PEER_. RAFTKV_PEER.

_3f9a64c0d27b4e51a8c6b90e57d1f342_
	A client of node _NODE_ at _PEER_ has reached its limit of streams. Repeats from the same address are suppressed until they pause for a minute. RAFTKV_PEER.

_b1dcdf03ea9841d588363e9f0e0fa04a_
	Node _NODE_ could not accept a connection on port _PORT_. RAFTKV_PORT.

## Users and roles

_ab46d7cc57234bb8a1f6f2a4a4e8c2d1_
	_USER_ changed a user or role: _REQUEST_ _SUBJECT_. Logged by the leader. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_SUBJECT.

_0c7f3b52d9e84a61b5a2c48e17f09d63_
	_USER_ requested a membership or leader change: _REQUEST_ _SUBJECT_. Logged by the leader. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_SUBJECT.

_5e0dba38a1c84d0e9d4b87c1f62b9e37_
	Node _NODE_ refused the request _REQUEST_ from _USER_. Repeats from the same address are suppressed until they pause for a minute. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_PEER.

_130daa2e61a34d0bb55e12f4e567e951_
	Node _NODE_ is refusing requests of _USER_ because a limit is reached. Repeats for the same user and limit are suppressed until they pause for a minute. RAFTKV_TERM, RAFTKV_USER.

## Keys

_6d41b9e07c2a4f35a8e3d5170b9c64f2_
	_USER_ deleted _KEYS_ keys: _RANGE_. Logged by the leader that confirms the delete. Of deletes with fewer than 100 keys, at most 100 are logged in 10 seconds. RAFTKV_USER, RAFTKV_RANGE, RAFTKV_KEYS, RAFTKV_INDEX.

_809ee4dc41694c76b1a9408ce3c64a47_
	Key _KEY_ was changed: _OPERATION_ at revision _INDEX_. Logged by the leader for the prefixes of LogWrites=. RAFTKV_KEY, RAFTKV_OPERATION, RAFTKV_INDEX, RAFTKV_USER, RAFTKV_PEER, RAFTKV_ACCOUNT, RAFTKV_MEMBER.

_91fc8c87771247019f04741326525fdf_
	_OMITTED_ writes of key _KEY_ were not logged. RAFTKV_KEY, RAFTKV_OMITTED.

_1f3c88178e744233bef10215fa2b89eb_
	At least _OMITTED_ further writes were not logged. RAFTKV_OMITTED.

## Invitations

_fb14c9ff98e74cedb5597bf119ca8d27_
	_USER_ invited _SUBJECT_. Logged by the leader. RAFTKV_TERM, RAFTKV_REQUEST, RAFTKV_INVITATION, RAFTKV_SUBJECT, RAFTKV_USER.

_4f8abfcb10a740a0a97d3ea31c59da40_
	Node _NODE_ issued a certificate for _SUBJECT_ to _PEER_. Logged by the node that signed it. RAFTKV_TERM, RAFTKV_REQUEST, RAFTKV_INVITATION, RAFTKV_SUBJECT, RAFTKV_PEER.

_66455e6463d1474ab6ee62505cd780a8_
	_USER_ revoked the invitation of _SUBJECT_. Logged by the leader. RAFTKV_TERM, RAFTKV_REQUEST, RAFTKV_INVITATION, RAFTKV_SUBJECT, RAFTKV_USER.

_e5ae617c43a84ec3a461fac8246a3f23_
	Node _NODE_ refused a token from _PEER_. Repeats from the same address are suppressed until they pause for a minute. RAFTKV_TERM, RAFTKV_REQUEST, RAFTKV_PEER; if the token is known, also RAFTKV_INVITATION and RAFTKV_SUBJECT.

## The disk

_f1a6e8e7e1a944c9ad98d1d3dddc6d85_
	Node _NODE_ is low on disk space. RAFTKV_ALARM.

_a6c6133644ab4076971620c8f67164d2_
	Node _NODE_ has enough disk space again. RAFTKV_ALARM.

_180f54a5afd0414aa2fa575d66d6298c_
	Writes that need space are refused. RAFTKV_TERM.

_bf99188d87b34564a1bffce936d9e08d_
	Writes are accepted again. RAFTKV_TERM.

_207dbdf4716d40e98246b5ffab4c709c_
	Node _NODE_ discarded an incomplete write at the end of its log.

_74c1e0b95a3d4f28b6e7d2019c58af43_
	Node _NODE_ has no disk space to receive a snapshot. RAFTKV_ALARM.

_47fe0320c9c540dda070381378c7d641_
	Node _NODE_ has disk space to receive a snapshot again.

_5d0b7c3e91a84f62b7c41e08a36f92d5_
	A quota alarm of node _NODE_ has begun or ended.

_b7e2c4d19a6f4e58830d5c7f2a91e6b4_
	Node _NODE_ removes a damaged history file. RAFTKV_PATH.

_3f9a1d6c72e04b8fa45c80e7d1b2693a_
	A file of node _NODE_ is damaged or missing. RAFTKV_PATH, RAFTKV_ALARM.

_e05b8a437c1d4f62b9e3a6d28f47c015_
	Node _NODE_ no longer uses a damaged file. RAFTKV_PATH.

_c92d5f6e08b14a77a3f41e8b6d70259c_
	Node _NODE_ is migrating its state to a new format. RAFTKV_PATH.

_1e8ab3470fd6492c85c9e6a2f3b7d104_
	Node _NODE_ has migrated its state to a new format. RAFTKV_PATH.

_6561643a90664127bd0e9c39a3fb6cb4_
	Node _NODE_ cannot read a part of its state. RAFTKV_PATH.

_f63be18eb7334c358a5a58f0c8592fbe_
	Node _NODE_ needs a repair. RAFTKV_PATH.

_17597271c4ff4b4dba8147f5f47a0daf_
	The repair of node _NODE_ cannot begin. RAFTKV_PATH.

_3302cfe648814d398717ad60bf1c816f_
	Node _NODE_ is being repaired. RAFTKV_PATH.

_c8d7cf3bc9634e0a9d1e349797d11c15_
	Node _NODE_ has deleted its damaged files. RAFTKV_PATH.

_580a36903ece4abf9e7325be63b5ecee_
	Node _NODE_ was repaired. RAFTKV_PATH.

_c9e25f7fd65f471ab31792ff19fd16ef_
	Member _MEMBER_ was replaced. RAFTKV_TERM, RAFTKV_MEMBER.

; End of generated text

## Fields

RAFTKV_TERM
	The node's current Raft term.

RAFTKV_MEMBER, RAFTKV_MEMBER_ID
	The name and ID of the member or joining node that the message is about. The name is empty if only the ID is known.
	For a write, the member that the client was connected to.

RAFTKV_PEER
	The member's peer address. For a client, its IP address; empty if the request came over D-Bus, or if the member that
	forwarded it did not send the address.

RAFTKV_STATE
	_follower_, _candidate_ or _leader_.

RAFTKV_LEADER
	The name of the new leader.

RAFTKV_CLUSTER
	The cluster ID.

RAFTKV_INDEX
	The index of the last log entry included in the snapshot, backup or comparison, or the revision of a put or delete.

RAFTKV_KEY, RAFTKV_OPERATION
	The whole key, and _put_ or _delete_. The key is escaped as by *raftkvctl list*: a backslash is doubled, and a byte that is
	not printable UTF-8 becomes \\n, \\r, \\t or \\xNN.

RAFTKV_ACCOUNT
	The Unix user ID of a client that wrote over D-Bus; empty for other clients.

RAFTKV_OMITTED
	The number of writes that _LogWrites_= covers, but that were not logged.

RAFTKV_RANGE, RAFTKV_KEYS
	The prefix or bounds of a deleted range, and how many keys it had.

RAFTKV_BYTES, RAFTKV_TOTAL_BYTES, RAFTKV_PERCENT, RAFTKV_BYTES_PER_SECOND
	The bytes transferred so far, the total as estimated at the start, the percentage completed, and the average rate.

RAFTKV_PATH
	The affected file or directory.

RAFTKV_PORT
	The local port.

RAFTKV_CONNECTIONS
	The number of open client connections.

RAFTKV_USER, RAFTKV_REQUEST
	The caller, and the name of the request, such as _put_. The caller is a user name, _root_ for root and the node's own
	account, _account ID_ for a Unix account that belongs to no user, or _nobody_. It is empty for a key whose lease has expired.

RAFTKV_SUBJECT
	The name of the user, role or member that is changed or invited, or whose data differs.

RAFTKV_INVITATION
	The ID of an invitation.

RAFTKV_MILLISECONDS
	The duration of a slow request.

RAFTKV_ALARM
	_data-differs_, _file-damaged_, _no-space_ or _no-space-for-snapshot_; empty when _no-space_ is cleared.

RAFTKV_CERTIFICATE_ENDS
	When the certificate or CRL expires, in seconds since 1970.

RAFTKV_TAKEN_OVER, RAFTKV_WAITING
	The number of changes that a reload applied, and the number that require a restart.

# SEE ALSO

*raftkv*(7), *raftkv.conf*(5), *raftkvctl*(1), *raftkv-etcd*(8), *org.raftkv1*(5)
