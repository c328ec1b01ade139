raftkvd(8)

# NAME

raftkvd - a node of a replicated key-value store

# SYNOPSIS

*raftkvd* [_OPTION_...] _NAME_

*raftkvd* *--verify* _NAME_

*raftkvd* *--restore*=_FILE_ [*--min-revision*=_N_] _NAME_

*raftkvd* *--recover* [*--yes*] [*--min-revision*=_N_] _NAME_

# DESCRIPTION

*raftkvd* runs the node _NAME_: it keeps the log and the data in the node's data directory, replicates them with the other
members of its cluster, and answers requests over TCP and D-Bus. See *raftkv*(7) for what a cluster is.

It reads _/etc/raftkv/NAME.conf_, then the drop-ins _/etc/raftkv/NAME.conf.d/\*.conf_; see *raftkv.conf*(5).

It is ready, and tells the service manager so, when it has recovered its data and listens. It waits neither for a leader nor for
its membership. On SIGTERM or SIGINT it hands leadership over if it has it, answers what is under way, at most as long as
_StopTimeoutSec_= says, and ends. A second signal ends it at once; nothing acknowledged is lost by that, nor by any crash.

A node with an empty data directory makes a cluster of its own with _Bootstrap=yes_. With _Join=_ it asks the nodes named there
to be taken in, and their _AllowJoin=_ says what becomes of that. Otherwise it waits until a member adds it (*raftkvctl
add-voter*), and answers requests for data at once with _NoLeader_ and the ways into a cluster.

As a unit it is _raftkv@NAME.service_: *systemctl enable --now raftkv@NAME*. The unit runs it as the user raftkv, starts it again
when it fails, as often as it takes, and ends it by the watchdog when its loop or its disk hangs for 30 s. _raftkv.target_ stands for all nodes of the
machine: *systemctl stop raftkv.target* stops them.

Started by root, it becomes the user that the data directory belongs to, or where there is none, the directory that it is made
in, before it writes anything. So *raftkvd* _NAME_ in a terminal and the unit can take turns.

# OPTIONS

*--config*=_FILE_
	Read _FILE_ and _FILE.d/\*.conf_ instead of _/etc/raftkv/NAME.conf_ and _NAME.conf.d/\*.conf_. _NAME_ may be left out when the
	file says it.

*--bus*=_BUS_
	Offer D-Bus on the bus _system_ (the default), _session_, or the bus with this address; _none_ offers none. A node that
	can't reach a bus that was not asked for, or loses it, serves TCP and tries again.

*--check-config*
	Check the configuration and exit. What is wrong is said with file, line and what is allowed. If nothing is, each key is
	printed with its value, and the file and line that it comes from, or _default_; the last line says that it is valid.

*--verify*
	Read all of the data directory of a stopped node, say what it holds, or all that is wrong, and exit. The exit status is 0
	only when it is sound.

*--restore*=_FILE_
	Make the data directory, which has to be empty or missing, from a backup of *raftkvctl backup*, as that of the only member
	of a new cluster, and exit. The whole file is checked before anything is written. On a terminal this and *--verify* show
	how far they have come.

*--recover*
	Make the stopped node, with its data, the only member of a new cluster, and exit. For when a majority of the old one is gone
	for good: what was acknowledged only by members that are gone is lost. Asks first; without a terminal it wants *--yes*. The
	members that are lost can't come back with their old data.

*--min-revision*=_N_
	With *--restore*= or *--recover*, make all new revisions, fencing tokens and lease ids higher than _N_ (at most 2^52).

	This is needed only if the system clock is wrong, or was wrong during an earlier restore or recovery. The new cluster
	normally starts at the number of microseconds since 2025, which is above any revision of the old one. If the clock is
	evidently wrong, *raftkvd* skips at least 2^40 revisions and prints a warning. Give a number above the highest revision
	that any client has seen.

*--yes*
	Don't ask.

*--version*
	Show the versions of raftkvd and its libraries.

*--help*
	Show the options, and all keys of the configuration with their defaults.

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
:  the data directory is an outdated copy; *raftkv@.service* does not restart the node
|  78
:  invalid configuration

A node that was off while it was removed learns it when it is back and has heard of no leader for ten election timeouts. Started
once more it waits to be added again.

# FILES

_/etc/raftkv/NAME.conf_, _/etc/raftkv/NAME.conf.d/\*.conf_
	The configuration.

_/etc/raftkv/NAME/tls.crt_, _tls.key_, _ca.crt_, _ca.crl_
	The node's certificate and key, its trusted CAs, and their optional revocation lists. They enable TLS on both ports; see
	*raftkv.conf*(5).

_/var/lib/raftkv/NAME_
	The data directory, unless _DataDirectory_= says another one. Never copy it to another node, and never put an old copy back: a
	member that has forgotten what it confirmed endangers what was acknowledged.

_/usr/share/doc/raftkv/credentials.conf_
	An example of a drop-in for *raftkv@.service* with LoadCredential=, see *systemd.exec*(5), for the key of TLS.

# SIGNALS

SIGTERM, SIGINT
	Stop, as above.

SIGHUP
	Read the configuration again. Some keys change at once, as *raftkv.conf*(5) says of each; the journal names what else has
	changed and needs a restart. When anything in the files is wrong, nothing changes. *systemctl reload raftkv@NAME* waits until
	the configuration has been checked, and fails when it is wrong, and until the signal has been sent. It does not wait for
	the node, which takes the configuration over in its next turn, as a rule within a millisecond.

# JOURNAL

Each message has the field RAFTKV_NODE, the name of the node. So *journalctl RAFTKV_NODE=nodeA RAFTKV_STATE=leader* shows when
nodeA was elected. Messages that an administrator may look for have one of the ids below (*journalctl MESSAGE_ID=...*), and the
fields that are named with it; *journalctl -x* explains them.

How much a node says can be changed while it runs, over D-Bus only, as systemd does it: *systemctl service-log-level raftkv@NAME
debug* (*org.freedesktop.LogControl1*(5)). It begins with _info_ again when it is restarted.

A node does not wait for the journal, nor for who reads its standard error. What is not taken at once is dropped; a warning says
later how many messages were lost.

## The node

_3c085965042649ac9d78fa439965a514_
	The node is ready.

_36b49fe6427c4b05bf7e9f1bf7e2e9ed_
	It has read its configuration again: so many changes are taken over, so many need a restart. RAFTKV_TAKEN_OVER, RAFTKV_WAITING.

_c7df045c300c40168a0328a5e5f13268_
	The configuration that was to be read again is wrong.

_7adf0a09c07346b88987471dd92f1fbb_
	The node ends because of a failure.

_60e466b18fff49d58b5b883c10d43d62_
	The disk does not answer.

_8545f91c7d0f4acdb5af74442c3c4012_
	The data directory is an outdated copy, and the node stops. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_c6634ece5ccb4fd8a8e8374488421c03_
	The node's certificate or a CA expires soon or has expired, or a CRL has expired. RAFTKV_CERTIFICATE_ENDS.

## Elections

_4223927353b141b5aafd97ac15fb7d24_
	The node is a follower, a candidate or the leader now. RAFTKV_TERM, RAFTKV_STATE.

_f947fcfe44484dda80a6a9e3934ec744_
	It has handed leadership over. RAFTKV_TERM, RAFTKV_LEADER.

_52ef5a2f7e494fffa33fcdaf37d6ce79_
	It could not hand leadership over. RAFTKV_TERM.

_676d2c6bedae402abd7f4c62f15bc223_
	The disk of the leader is full, and a member with room is asked to lead. RAFTKV_TERM, RAFTKV_MEMBER.

## Membership

_77d0ad2477b149baa7cc32917e8bdf7c_
	A cluster begins with this node. RAFTKV_CLUSTER.

_73862d781c0446ce88351ca4388bf606_
	The node joins a cluster. RAFTKV_TERM, RAFTKV_CLUSTER.

_704a2743005d47a285aa10ce47afb281_
	The cluster has removed this node. RAFTKV_TERM.

_5976876ca0134c158b6e625ab453d34e_
	The node is no member any more, and stops. RAFTKV_TERM.

_f371e97ffb537eeadd77e9daaa3c9bb9_
	The node was told that the cluster has removed it, was started again, and waits to be added. RAFTKV_TERM, RAFTKV_CLUSTER.

_5f27c8e1947b4d3ab06d1e92c4a7f830_
	A node asks this one, the leader, to join. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_a83e01d6f5c24b7791be64d3087c2fa5_
	This node asks to join; the message says what it was told. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_2b6f0e8f6c3a4d0f9d53e1f4b7a2c861_
	A node that asks to join was accepted. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_e47c15a90d1b4c2ca6f8037d5be29a40_
	A node that asks to join was rejected. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_9ca62fe5e93d4af8a52413156576ecb2_
	A member is being added. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_8cfd5b7296814a21b5f621a55e2a7363_
	A member was added as a non-voter. RAFTKV_TERM, RAFTKV_MEMBER.

_635e10ee0dc34269949d330ef6f205f2_
	A member becomes a voter. RAFTKV_TERM, RAFTKV_MEMBER.

_0c27d79a05684792b98b06854d8b5683_
	A member stays silent and is not added. RAFTKV_TERM, RAFTKV_MEMBER.

_6b27e2e5bbf0440380bcaf86ed5719ce_
	A voter has been silent and is replaced. RAFTKV_TERM, RAFTKV_MEMBER.

_922a9442209a46ad989be351dd115c0a_
	It could not be replaced, or not be made a non-voter. RAFTKV_TERM, RAFTKV_MEMBER.

_66d453f2be7d44558bf7c2a3e3fd6471_
	A member was removed. RAFTKV_TERM, RAFTKV_MEMBER.

_06c5e339957f47c3b0194c9dc920a92e_
	A voter was made a non-voter. RAFTKV_TERM, RAFTKV_MEMBER.

_0e15d5a246e64f9e9a791545d0d46490_
	A voter is removed or demoted by force. RAFTKV_TERM, RAFTKV_MEMBER.

_4b6e91d3c0a84f0d9b7e52f1a6c83d27_
	A member is at other addresses now. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_d1f0a7b25c3e4e6c8a94b07f63e2195d_
	A member says that it is elsewhere, and was not found there. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_6cfcb826116e4c74b612792fdf1edea3_
	The cluster does not know yet that this node is elsewhere; the message says what it was told. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_PEER.

_d491a21084f944ca911978083e787325_
	A configuration in its log or state makes no sense: the node does not start. RAFTKV_TERM, RAFTKV_CLUSTER.

## States and backups

_a93a2e69bfe640c29bce0fdb8687d639_
	The state is sent to a member. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_1a5fe3291dfd48138f74c4b5d808fe6c_
	A state is on its way to a member, or from the leader to this node. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER, RAFTKV_BYTES, RAFTKV_TOTAL_BYTES, RAFTKV_PERCENT, RAFTKV_BYTES_PER_SECOND.

_2627a61147bb465198a9db913fa13f63_
	A member has received the state. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_6f47fba0fa844161afb58abc3c439154_
	It could not be sent to its end. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_INDEX, RAFTKV_CLUSTER.

_0891db84a75748e0adc72933883a8d01_
	The node receives the state. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_79cdcf696d874a038d1722935b344bf1_
	What came of it could not be written, or was damaged. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_33d8307dd27347738f63a194f75e9636_
	It has received all of it, and switches to it. RAFTKV_TERM, RAFTKV_INDEX.

_f8d12fee707d47229feb3e701122411a_
	The disk is full; the switch waits. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_9cb5c535281b4000abcf6ff68b3071fd_
	It has installed the state. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_2fc94aeaad384cea9c410032ca892c39_
	A state that was replaced, or never completed, could not be removed. RAFTKV_PATH.

_bef88df0f2674d0bad58c3d659fc6ebd_
	The log could not be cut. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_cfe875fb42ec469f892f54c618d25332_
	A backup was made. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

_bd29d76127304c61a3357f157baaf4d9_
	A backup was given up: its client did not read on. RAFTKV_TERM, RAFTKV_INDEX, RAFTKV_CLUSTER.

## Peers

_0b9a66a1990e4010b6eeed1536c30a2e_
	A member can't be reached. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_191afc7846ca47af8b21bfe30acb406d_
	It is reached again. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_38fd8a3f8c4e4f1faadf28fd4879e4d4_
	The link from a member is closed: what came was damaged, or broke the protocol. RAFTKV_TERM, RAFTKV_MEMBER, RAFTKV_MEMBER_ID, RAFTKV_PEER.

_8bff2953405441609372504c15a6194e_
	A connection to the port for peers is refused. RAFTKV_PEER is the address that it came from.

_ccdb8c535f0447ba984e9fb7b80f026f_
	A message of a member is of no use; said at the level debug. RAFTKV_TERM, RAFTKV_MEMBER_ID.

_5d0e7c1f8b9a4c63a2f4716e0bd83c95_
	Clients are turned away, as there are _MaxConnections_= connections. Once a minute at most. RAFTKV_CONNECTIONS, RAFTKV_PORT.

_7e16066d011d482c88d516efa4e821b7_
	A connection to the port for clients is refused: there was no agreement on TLS. RAFTKV_PEER.

_b1dcdf03ea9841d588363e9f0e0fa04a_
	A connection of a peer or a client could not be accepted. RAFTKV_PORT.

## Users and roles

_ab46d7cc57234bb8a1f6f2a4a4e8c2d1_
	A user or a role was changed; the leader logs it. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_SUBJECT.

_0c7f3b52d9e84a61b5a2c48e17f09d63_
	A change of the members or of the leader was requested; the leader logs it. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_SUBJECT.

_5e0dba38a1c84d0e9d4b87c1f62b9e37_
	A login failed, or a request was not permitted. Repeats from the same address are suppressed until they pause for a minute. RAFTKV_TERM, RAFTKV_USER, RAFTKV_REQUEST, RAFTKV_PEER.

## The disk

_f1a6e8e7e1a944c9ad98d1d3dddc6d85_
	The disk has no room. RAFTKV_ALARM.

_a6c6133644ab4076971620c8f67164d2_
	It has room again. RAFTKV_ALARM.

_180f54a5afd0414aa2fa575d66d6298c_
	Writes that need space are refused. RAFTKV_TERM.

_bf99188d87b34564a1bffce936d9e08d_
	They are accepted again. RAFTKV_TERM.

_207dbdf4716d40e98246b5ffab4c709c_
	The end of the log was torn, and was cut off.

## Fields

RAFTKV_TERM
	The term of raft in which the node was.

RAFTKV_MEMBER, RAFTKV_MEMBER_ID
	The name and the id of the member, or of the node that is to become one, that the message is about. The name is empty when
	the node knows only the id.

RAFTKV_PEER
	Its address for peers. For a refused client, its IP address; empty if the request came over D-Bus or was forwarded.

RAFTKV_STATE
	_follower_, _candidate_ or _leader_.

RAFTKV_LEADER
	The name of the new leader.

RAFTKV_CLUSTER
	The id of the cluster.

RAFTKV_INDEX
	The index in the log of the last entry that is in the state.

RAFTKV_BYTES, RAFTKV_TOTAL_BYTES, RAFTKV_PERCENT, RAFTKV_BYTES_PER_SECOND
	How many bytes have arrived, of about how many, as estimated when it began, how many percent that is, and how fast it was
	since it began.

RAFTKV_PATH
	The directory.

RAFTKV_PORT
	The port of this node.

RAFTKV_CONNECTIONS
	How many connections clients have to this node.

RAFTKV_USER, RAFTKV_REQUEST
	Who has asked for what: the name of a user, _root_ for root and the account of the node, _account ID_ for another one that is no user's, or _nobody_; and the name of the request, such as
	_put_.

RAFTKV_SUBJECT
	The name of the user, the role or the member that is changed.

RAFTKV_ALARM
	_no-space_, or empty when it has ended.

RAFTKV_CERTIFICATE_ENDS
	When the certificate or CRL expires, in seconds since 1970.

RAFTKV_TAKEN_OVER, RAFTKV_WAITING
	Numbers of changes.

# SEE ALSO

*raftkv*(7), *raftkv.conf*(5), *raftkvctl*(1), *org.raftkv1*(5)
