raftkvctl(1)

# NAME

raftkvctl - read, write and administer a raftkv cluster

# SYNOPSIS

*raftkvctl* [_OPTION_...] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*raftkvctl* sends requests to a raftkv cluster over TCP or D-Bus. Any node accepts any request, and forwards it to the leader if
necessary. See *raftkv*(7) for an overview.

The endpoints come from *--endpoints*=, _$RAFTKV\_ENDPOINTS_ or *raftkv-client.conf*(5); otherwise see *THE LOCAL NODE*.
*raftkvctl* moves on to another endpoint if a node reports that it did not execute the request. *get*, *list*, *status*, *member list*,
*verify-leader* and *health* also move on if a node stops responding; see ENDPOINTS in *libraftkv*(3).

*put*, *delete*, *txn*, *import*, *revert* and *push* are retried in the same way. They take effect only once, because each write
belongs to a session that lets the cluster detect duplicates. A write has no such protection over D-Bus, if its response exceeds
64 KiB, or if the cluster cannot grant a session. *put*, *delete* and *txn* then report an unknown outcome instead of retrying.
*import* and *revert* retry a batch of writes even then. If that batch has conditions, they warn that their counts may be inexact, and
count each key that has the intended value as written. Membership changes with an unknown outcome are never retried.

Each command that writes waits for a sync of the disks, so use *txn* or *import* for many keys.

If standard error is a terminal, a command that takes more than two seconds shows a progress line there: how far it is, who holds
the lock, or that it is waiting for a leader. The line is erased before any output, and stays hidden while output is flowing to
the terminal or into a pipe.

On a terminal, control characters in values are escaped. Control characters are always escaped in
tables, JSON and messages. Output to a pipe is plain text in a stable format.

Errors do not repeat values or passwords. If a token or the contents of a file are given in place of a name, messages have
"(not shown)" instead.

After a common error, and when *status* shows an alarm, a line on standard error that starts with "raftkvctl: hint:" says what to
do next. Scripts should rely on the exit status, not on messages.

# REPLACED CLUSTERS

A recovery or a restore creates a new cluster, which may replace the old one. Once you have used the new cluster, your commands over
TCP refuse to use the replaced one, even with *--endpoints*=. The error names the files to delete if you want to go back.
*libraftkv*(3) says where these files are kept.

# THE LOCAL NODE

If no endpoint is set, *raftkvctl* connects to 127.0.0.1:4711. If nothing listens there and _/etc/raftkv_ configures exactly one
node, *raftkvctl* connects to that node's address instead. If several nodes are configured, it uses only the one at 127.0.0.1:4711.
If several nodes are configured for that same address and the port is open, it chooses the node that is on the system bus.

These rules decide which nodes count as configured:

- A node that was set up by *init* or *join* counts while it is on the system bus, even if its _NAME.conf_ is gone.
- Once one node of the machine has data or a certificate, another configuration file counts only if its node has data, a certificate
  or a client port of its own.
- Invalid lines in a node's files are skipped. If *raftkvctl* cannot connect, it names the first invalid line.

If the local node fails, *archive* and the commands for keys, leases and locks continue with other members. Other commands, such as
*status*, ask only the local node.

If your certificate is from *init* or *join*, the commands that can use other members also start while the local node is down. They
find the members' addresses in the file _members_ next to the certificate, which _raftkv-renew@.service_ and each successful command
update. *init* and *join* delete the saved addresses of an earlier cluster. If your _client.conf_ is for that earlier cluster,
*init* and *join* replace its endpoints with the new members.

An outage must not send your commands to another cluster. So *raftkvctl* keeps using 127.0.0.1:4711, even while nothing listens there, in
two cases:

- A member without a configuration file has data in _/var/lib/raftkv_.
- Your earlier commands found another server at that address, such as a tunnel. The file _~/.local/state/raftkv/default-endpoint_ (or
  below _$XDG\_STATE\_HOME_) records that, until you remove it.

If the local node requires TLS and you lack the TLS files, *raftkvctl* uses D-Bus, as with *--bus=system*. It does the same if you
are root and your certificate has expired. Over D-Bus, anyone can see the status, and root can do everything. *raftkvctl* does not
fall back to D-Bus for *lock*, *elect*, *push* and *pull*, or if a user or a TLS directory is set.

On a node that was set up by *init* or *join*, root needs no certificate of its own. Whenever *raftkvctl* cannot use D-Bus, it signs
a certificate for the user admin, and keeps that certificate in memory. This happens for long-running commands, if you name members
as endpoints or give *--user*=, or if the local node is down, hangs or has no leader. The other members' addresses are in
_/etc/raftkv/NAME/members_, which *join* writes and root's commands keep current. No certificate is signed if you choose TLS files,
or set _RAFTKV\_TLS=no_. That certificate, and root's own for admin in _~/.config/raftkv_, name the machine's node, and end when that
member is removed.

With *--config*= or _$RAFTKV\_CONFIG_, the default is always 127.0.0.1:4711.

# COMMANDS

## Setting up

*init* and *join* print each step, and can be repeated after an interruption. They never delete data, or change a file that you have
written. They accept no option that selects a connection. On a machine without systemd, they write the files and print which program
to start. Run that program as root or as the user raftkv, and then repeat *init* or *join*. The JSON output of both commands has
_kind_, _name_, _steps_ and _finished_, and also _start_ if _finished_ is false.

*init*, *join*, *leave*, *recover* and *certificate rotate* first examine the machine. _reference/hazards.md_ explains their
refusals, and what *--force* overrides.

*init*
	Creates a cluster of one node, with TLS and access control. Run as root, *init* creates a certificate authority (CA) in
	_/etc/raftkv/authority_, certificates for the node and for the user _admin_, and _/etc/raftkv/NAME.conf_. It enables and starts
	_raftkv@NAME.service_, and a unit that renews the certificate of _admin_. Except in a rehearsal, it enables
	_raftkv-backup@NAME.timer_ unless that is masked, and starts the first backup without waiting for it. If a node was already started without a configuration
	file, *init* adopts that node and restarts it with TLS.

	*--name*=_NAME_
		Name of the node. Default: the name of the machine's only configured node; otherwise that of a node which listens at
		127.0.0.1:4711 and is in no cluster yet; otherwise the host name.

	*--address*=_HOST_,...
		Host names and IP addresses for the node's certificate. Clients and other nodes connect to the first one. The node listens
		on those that belong to this machine, and for clients also on 127.0.0.1. If none belongs to this machine and the first
		resolves to 127.0.1.1, as the host name does on Debian, the node listens on all addresses. Default: the address of the host
		name. If that is a loopback address, the default is the address of the interface with the default route, or of the only
		interface. IPv4 is preferred.

	*--port*=_PORT_
		Port for clients. The next port is for peers. Default: 4711.

	*--etcd-port*=_PORT_
		Serve etcd's API on this port, usually 2379.

	*--metrics-port*=_PORT_
		Serve metrics and probes on this port. It uses neither TLS nor a login.

	*--lifetime*=_TIME_
		Validity period of certificates, as _CertificateLifetimeSec_= in *raftkv.conf*(5). Nodes that join inherit it. Default: 365d.

	*--directory*=_DIR_
		Directory for the certificate of _admin_. Default: _$RAFTKV\_TLS_ or _~/.config/raftkv_.

	*--restore*=_PATH_
		Start with the keys, leases, users and roles of this backup or archive, which is verified first. Without *--authority*=,
		*init* uses the CA of this machine. If the machine has no CA, *init* creates one and lists the users who must be invited
		again. One of *--replace*, *--copy* and *--rehearse* is required, unless the data is a snapshot of etcd.
		Access control is turned on, and _admin_ is an administrator, whatever the data has; see *--access-control* in *raftkvd*(8).

		If an unfinished run has already restored the data, repeat it with the same data: *init* refuses a different backup, or an
		*--until*= that selects a different revision. Even with *--force*, *init* refuses to restore while a running cluster lists
		this node as a member. It can detect such a cluster only if it has that cluster's CA or one of its certificates.

		The defaults of *--etcd-port*=, *--metrics-port*= and *--lifetime*=
		come from the backup, as do the SHARED SETTINGS of *raftkv.conf*(5); a warning says if the backup lacks them.

		_PATH_ may be a pipe, or *-* for standard input. Nothing is changed until the whole backup has arrived. Until then, the data
		is kept in an unnamed temporary file in _$TMPDIR_ or _/var/tmp_.

	*--replace*
		With *--restore*=, replace the original cluster, from which the backup was taken. If both clusters have the same CA, a
		client that has reached the new cluster refuses the original from then on.

	*--copy*
		With *--restore*=, create a second cluster that replaces none, as for staging.

	*--rehearse*
		With *--restore*=, only test the backup: replace no cluster, and leave your certificate and _client.conf_ unchanged. This
		option is implied by *--copy* on a machine that has another node, or a client's configuration or TLS files, because the copy
		must not take over that machine's clients. A rehearsal listens only on loopback, unless you give *--address*=. The default of
		*--port*= is 4721, so that programs that try the default port do not reach it.

		Reach the restored node with *--config*=_/etc/raftkv/NAME/rehearsal/client.conf_. That certificate for _admin_ is not renewed.
		A *--directory*= that has no TLS files gets a certificate for _admin_ too. On a member's machine, give the restored node
		another name with *--name*=. *leave* deletes only what the rehearsal has created.

	*--min-revision*=_N_
		With *--restore*=, make all new revisions higher than _N_ (at most 2^52). See *raftkvd*(8).

	*--continue-revisions*
		With *--restore*=, start new revisions just above that of the restored data. This is for clients that store revisions in 32
		bits. See *raftkvd*(8).

	*--until*=_POINT_
		Restore an archive as of this revision or time.

	*--authority*=_DIR_
		Use this saved copy of the old cluster's _/etc/raftkv/authority_, so that users keep their certificates. If this machine
		already has a different CA, you must first move that CA away, even with *--force*, because it may have replaced the saved
		one.

	*--force*
		Create a cluster even if other nodes are connecting to the peer port, as the members of an existing cluster do after this
		machine was reinstalled. If you have a certificate for another cluster, move that certificate aside. With *--restore*=, also
		move the node's existing data aside, and accept a CA even if the cluster has since replaced it.

*invite* [_NAME_]
	Invites the node _NAME_, and prints a token for *join*. The token works once, and must be kept secret until it is used. It
	replaces earlier tokens for that node. The command needs the rights of an administrator, and a node that has the CA's key.

	*--user*=_NAME_
		Invite a person or an application instead, and create the user if necessary. A *--user*= before the word *invite* names
		the user who logs in.

	*--role*=_ROLE_,...
		Replace the user's roles with these, which must exist, when the token is used. Can be repeated.

	*--ttl*=_SECONDS_
		How long the token is valid, from 1 second to 30 days. Units such as _10min_ are accepted. Default: 1d.

*join* [_TOKEN_]
	Sets up this machine as the node or user that a token from *invite* names. It asks for the token, or reads it from standard
	input. A _TOKEN_ on the command line is erased from the process list, but may stay in the shell's history.
	The private key is created on this machine, and the token's secret is sent only to a
	node of the cluster that issued the token.

	With a node's token, run *join* as root. It saves the node's certificate and a copy of the CA with its key, writes
	_/etc/raftkv/NAME.conf_ with the cluster's SHARED SETTINGS (*raftkv.conf*(5)), and enables and starts the unit. It then waits
	until the node is a voter, by default for up to an hour, and schedules backups as *init* does. The node is not added if it cannot reach the peer ports of the running
	members. If the node was removed earlier, or its cluster was recovered or restored, *join* moves the old data to the
	subdirectory _former_. On a machine without D-Bus, root also gets a certificate for the user _admin_.

	With a user's token, *join* saves the key, the certificate and a _client.conf_, and starts a unit that renews the certificate
	and keeps the endpoints current. If root runs *join* on a member, and the token's user is not an administrator, *--directory*=
	is required. With *--force* instead, root's own commands run as that user from then on.

	With *--cluster*=_NAME_, a user's files go to _~/.config/raftkv/clusters/NAME_, beside those of other clusters. They apply only
	to commands that select that name.

	*--file*=_PATH_
		Read the token from this file.

	*--address*=_HOST_,...
		For a node: as for *init*. Default: the address from which this machine reaches the cluster.

	*--port*=_PORT_
		For a node: as for *init*.

	*--etcd-port*=_PORT_
		For a node: as for *init*. Default: the etcd port of the first member that serves etcd's API on a non-loopback address. If
		no member does, the node does not serve that API.

	*--metrics-port*=_PORT_
		For a node: as for *init*. Default: the metrics port of the member that answers *join*, if that member serves metrics
		without TLS on a non-loopback address.

	*--directory*=_DIR_
		For a user: where to save the files. They belong to the owner of the directory. Default: _$RAFTKV\_TLS_ or _~/.config/raftkv_.

	*--force*
		For a user: replace an existing key, certificate and _ca.crt_, and revoke the old certificate as *leave* does. For a node:
		move the node's data and keys aside even if its old cluster still has a majority, or has a different CA.

*leave*
	Undoes *init* or *join* on this machine, after asking for confirmation. Run as root, *leave* removes the node from its cluster
	if the node is still a member. It disables and stops the node's units, including those for backups and the archive, and then
	deletes the node's data, _/etc/raftkv/NAME.conf_ and TLS files. It also deletes the CA and your own certificate, unless they are
	for another cluster, or another node of this machine uses them. The backups that *init* or *join* has scheduled are deleted
	if the cluster goes on, unless you have changed their units or their place. Other backups and drop-ins are kept, as are files in the data
	directory that are not raftkv's. If no member confirms that it has the CA's key, the machine of a removed node keeps a copy of
	the CA in _/etc/raftkv/authority.former-TIME_. *leave* can be repeated after an interruption.

	On a machine without a node, *leave* deletes a user's key, certificate and _client.conf_, and stops their renewal. The user
	stays in the cluster. With *--cluster*=_NAME_, *leave* does that for the named cluster, and never touches a node.

	With or without a node, *leave* revokes the user's certificate, so that no copy of it works. A cloned machine must not lock out
	the original, so the certificate is revoked only if it was issued to this machine's host name and IP address. Behind NAT,
	a matching host name may be enough, so rename a clone before you run *leave* on it.

	Run as root, *leave* also disables and stops the services for *singleton* and *pull* that use the node or the certificate, and
	the units that those singletons run.

	*--name*=_NAME_
		Name of the node. Default: the machine's only node.

	*--directory*=_DIR_
		Directory of the user's files, as for *init*. Without *--name*=, no node is affected.

	*--yes*
		Do not ask for confirmation. Required if standard input is not a terminal.

	*--force*
		Delete the node even if it cannot leave its cluster, or has the last copy of the CA's key. If it is the only voter, all keys are
		lost. Also delete the data that was set aside in _former_ and _diverged_.

*recover*
	Makes this machine's node the only member of a new cluster, after the permanent loss of a majority. Run as root, *recover* first
	queries all members, and then asks for confirmation. It stops the node, copies its data to the subdirectory _former_, runs
	*raftkvd --recover*, starts the node, and prints a *join* command for each other member (in JSON: _tokens_). Writes that have
	not reached this node are lost. The lost machines must stay off.

	Even with *--force*, *recover* refuses to run if it finds a leader. It can be repeated after an interruption. If the node's data
	turns out to be damaged, use *join* or *init --restore*= instead.

	*--name*=_NAME_
		Name of the node. Default: the machine's only node.

	*--directory*=_DIR_
		Directory of your certificate, as for *init*. It is needed only without D-Bus.

	*--yes*
		Do not ask for confirmation. Required if standard input is not a terminal.

	*--force*
		Go on despite the hazards that need this option; see _reference/hazards.md_.

*invitation* _ACTION_ [_ID_|_NAME_]
	Manages invitations. The actions are:

	*list*
		List the invitations. Their states are _open_, _used_, _joined_, _expired_, _revoked_ and _revoked-after-use_. JSON shows _revoked-after-use_
		as _revoked_, with the time of use in _used_.

	*revoke* _ID_|_NAME_
		Make a token invalid, or all tokens for a node or user. A certificate that was already issued stays valid; see
		*certificate revoke*. The exit status is 7 if a token has been used.

## Keys

Put "--" before an argument that starts with "-", unless it is a number.

*put* _KEY_ _VALUE_
	Sets the key and prints the revision of the write. Returns once a majority of the voters has the write on disk. If _VALUE_ is
	"-", the value is read from standard input.

	At most one *--if* condition is allowed. If it is false, nothing is written and the command fails with CompareFailed.

	*--file*=_PATH_
		Read the value from this file.

	*--if-absent*
		Write only if the key does not exist.

	*--if-revision*=_REVISION_
		Write only if the key was last modified at this revision.

	*--if-value*=_VALUE_
		Write only if the key has this value.

	*--previous*
		Also show the previous value. In JSON, _previous_ is null if the key did not exist.

	*--lease*=_ID_
		Attach the key to this lease. A *put* without this option detaches the key from any lease.

	*--ttl*=_SECONDS_
		Delete the key this long after its last successful *put*. The key gets a lease of its own. A crash of the leader can delay
		the expiry by up to about 30 s.

*get* [_KEY_]
	Prints the value, followed by a newline. On a terminal, a value that is not text is escaped. The result reflects every write
	that was acknowledged before the command started.

	*--raw*
		Print the value without escapes or a trailing newline.

	*--stale*
		Read the node's local state, which may be out of date. This works without a leader or a majority. After a restart, it may
		fail for a while, or go back in time; see "Reads" in *raftkv*(7).

	*--min-revision*=_REVISION_
		Wait until the node has applied this revision. Use it with *--stale* to read your own writes from any node.

	*--revision*=_REVISION_|_TIME_
		Read the key as it was at this revision or time (see TIMES). Fails with Compacted if the revision is no longer retained, and with
		InvalidArgument if it is in the future. A node that has not applied it yet catches up first, even with *--stale*.

	*--prefix*=_PREFIX_
		Equivalent to *list* _PREFIX_. The following options of *list* then apply:

	*--from*=_KEY_
	*--to*=_KEY_
	*--reverse*
	*--limit*=_NUMBER_
	*--keys-only*
	*--count*
	*--consistent*
	*--full*
	*--match*=_PATTERN_
	*--exclude*=_PATTERN_
	*--depth*=_NUMBER_

*edit* _KEY_
	Opens the value in an editor, and writes it back with the key's lease and mode (see *push*). The key must exist. Nothing is
	written if the text is unchanged or the editor fails. The JSON output has _revision_ and _changed_.

	The editor is _$VISUAL_, _$EDITOR_, or the first of *editor*, *nano*, *vim* and *vi* that is installed. The variables may include
	arguments, but no pipes or redirections. The editor must not exit before you have finished, so a graphical one may need an
	option such as *--wait*.

	If the value has no final newline, one final newline is removed from the text, because most editors add it. To add a newline to
	such a value, end the text with an empty line. A value that is not UTF-8, or that contains NUL, is shown with the escapes \\\\, \\r,
	\\t, and \\x followed by two hexadecimal digits.

	The command asks whether to edit again, write or quit:

	- if the new value is empty, or the old one is JSON and the new one is not. Quitting gives the exit status 11.
	- if somebody else has changed the value meanwhile. The command shows that change, and merges it with yours. Where the two
	  overlap, the text has both, between the lines "<<<<<<< yours" and ">>>>>>> theirs". Quitting gives the exit status 14.
	- if the key has been deleted meanwhile. Writing creates it again with its mode. A key that had a lease is not created again,
	  because it would no longer expire. Quitting gives the exit status 14.
	- if the text is too large or the write fails. Quitting gives the exit status of that error.

	Without a terminal, it quits instead of asking.

	The file is in a private directory _raftkv-edit.XXXXXX_ in _$TMPDIR_ or /var/tmp. That directory is removed, unless it has text
	that was not written, for example after you quit or after a signal. The command then prints the file's name. Remove the directory
	when you no longer need it.

*delete* [_KEY_]
	Deletes the key. A key that does not exist is not an error.

	With *--prefix*=, or *--from*= and *--to*=, deletes all selected keys atomically and prints how many. If the timeout expires
	while they are being counted, the output says "at least"; all of them are still deleted.

	The mode of a private or executable file (see *push*) is deleted together with its key. A range that contains all of
	_.file-modes/_ without naming it is refused if a file outside the range has a mode.

	*--if-revision*=_REVISION_
		Delete only if the key was last modified at this revision.

	*--previous*
		Also show the deleted value.

	*--prefix*=_PREFIX_
		Delete all keys that start with this prefix.

	*--from*=_KEY_
		Start of the key range (inclusive).

	*--to*=_KEY_
		End of the key range (exclusive).

*list* [_PREFIX_]
	Lists all keys, or those that start with _PREFIX_, in byte order. A long list is read in pages, all at one revision.
	If a pipe is read slowly, the rest waits in a temporary file in *$TMPDIR* or /var/tmp, so that the history need not keep that
	revision meanwhile.

	The JSON output is an export for *import*. Unless *--keys-only* is given, each item has the _mode_ of its file (see *push*): "644",
	"600", "755" or "700". If the list includes the keys below _.file-modes/_ without naming them as _PREFIX_, those have _is\_mode_
	instead, and *import* leaves them to their files.

	If *--limit*= truncates the list, the JSON output contains _next_ (or _next\_base64_). To continue, pass that key to *--from*=,
	or to *--to*= when using *--reverse*. On a terminal, the last line shows the option to use.

	*--match*=_PATTERN_
		List only keys that match this *glob*(7) pattern, in which \* also matches a slash. The pattern must match the whole key,
		including _PREFIX_. May be repeated; a key must then match one of the patterns. The command reads all keys that start with
		_PREFIX_ and with the patterns' common prefix, so add *--keys-only* if they have large values.

	*--exclude*=_PATTERN_
		Leave out the keys that match this pattern. May be repeated. The limit is 256 patterns of both kinds, each of 4096 bytes.

	*--depth*=_NUMBER_
		Show this many levels after _PREFIX_, from 1 to 4096. Deeper keys are replaced by their folder, whose name ends with a slash.
		A folder is shown if it holds a selected key, and the rest of it is skipped without being read. For *--limit*= and *--count*, a
		folder counts as one key. In JSON, its item has only _folder_ (or _folder\_base64_), and *import* refuses that.

	*--revision*=_REVISION_|_TIME_
		List the keys as they were at this revision, as for *get*.

	*--consistent*
		This is the default.

	*--min-revision*=_REVISION_
		Wait until the node has applied this revision.

	*--stale*
		Read the node's local state, which may be out of date. No page is older than the previous one: if the command changes to a
		node that is behind, it waits for that node to catch up.

	*--from*=_KEY_
		Start of the key range (inclusive).

	*--to*=_KEY_
		End of the key range (exclusive).

	*--reverse*
		List in descending order.

	*--limit*=_NUMBER_
		Show at most this many keys.

	*--keys-only*
		Omit the values. In a pipe, this prints one key per line and escapes keys that are not text.

	*--count*
		Print only the number of keys.

	*--full*
		Show long values whole. By default, they are shortened to fit a terminal; a pipe always gets them whole.

*txn*
	Reads a transaction from standard input and runs it atomically. See *TRANSACTIONS* for the text and JSON formats. Each
	operation prints the same output as the command of that name. The JSON output is one object with _revision_, _succeeded_ and
	the array _results_, where each result is keyed by the name of its operation. Listed items have no _mode_.

	*--file*=_PATH_
		Read the transaction from this file.

	*--full*
		As for *list*.

*diff* [_KEY_]
	Shows the keys whose existence, value, lease or mode differs between two points in the history. A _POINT_ is a revision or a time; see
	*TIMES*. Text values are shown in the unified format of *diff*(1), with control characters escaped. For other values, only the
	sizes are shown. A missing final newline is marked only if the other value has one. The exit status is 0 if there are no
	differences, and 6 if there are any. Status 1 means that the command has failed.

	The JSON output has _from\_revision_, _to\_revision_ and _differences_. Each has _key_, _change_ (added, deleted or changed),
	and _old_ and _new_, which are as for *get*, or null. They have a _mode_ if either is private or executable (see *push*).

	```
	raftkvctl diff --prefix=app/ --from="10 min ago"
	```

	*--prefix*=_PREFIX_
		Instead of _KEY_, select the keys that start with _PREFIX_, which must not be empty.

	*--match*=_PATTERN_
		Select only keys that match this *glob*(7) pattern, in which \* also matches a slash. May be repeated; a key must then match
		one of the patterns. Without *--prefix*=, the command reads all keys that start with the patterns' common prefix. If the
		patterns have no common prefix, the keys below _.rollouts/_ are left out.

	*--exclude*=_PATTERN_
		Leave out the keys that match this pattern. May be repeated.

	*--from*=_POINT_
		The old state. Required without *--source*= or *--source-cluster*=.

	*--to*=_POINT_
		The point of the new state. That state is read from the archive if *--source*= names one, and otherwise from the cluster's
		history. The default is the cluster's current state. Comparing two points of an archive needs no node.

	*--source*=_PATH_
		Read the old state from a backup, the directory of an archive, or a JSON export, as *import* does. For an archive, *--from*=
		defaults to the archive's end. If the archive cannot restore a point, the command fails with _NotFound_, and names the
		nearest points that work.

		A selected key that an export lacks counts as absent, so an export that was cut at a limit is refused. Beyond 32 MiB, the
		selected keys of an export are sorted in *$TMPDIR* or /var/tmp, and may take half of the free space there.

	*--source-cluster*=_NAME_
		Read the old state from another cluster, which has a name as for *--cluster*=. It is read at one revision, by default its
		latest; *--from*= selects another. The global options for connecting and logging in do not apply to that cluster.

	*--keys-only*
		Print only added, deleted or changed, a tab and the key.

*revert* [_KEY_]
	Returns the selected keys to their state at an earlier revision or time, by restoring, overwriting and deleting keys. These
	changes are new writes. *revert* first shows a summary and asks for confirmation; if the answer is no, the exit status is 1. At
	the end, it prints a command that undoes the revert. That command also undoes all later writes to the selected keys.

	The keys of locks and elections, and _reboot/turn_, are left alone, so a revert neither breaks a lock nor revives one.

	In two cases, the command skips a key, names it, and exits with status 7:

	- The key was written after *revert* had read it for the summary. If a key was created and deleted again in that time, only the
	  history shows this. So if the history has been compacted meanwhile, *revert* warns and
	  restores that key.
	- The key's old lease cannot be used, and without a lease the key would never expire. A lease can be used if it still exists,
	  and either it is yours or you are an administrator. A lease from another cluster can be used only if this cluster has
	  inherited it in a restore or recovery. To get the key back anyway, add *--ttl*=.

	Up to 500 keys and about 4 MiB are written atomically. A larger revert takes several transactions, in key order, so clients see
	the intermediate states. A transaction that fails for lack of space is retried at the end. *revert* first copies the old values,
	so that a compaction or a new leader does not disturb it. Beyond 32 MiB, the copy is kept in *$TMPDIR* or /var/tmp. If *revert*
	stops early, it prints how to finish or undo its changes. The timeout applies to each response.

	If a revert takes several transactions, and its keys are at or below a prefix that *push* has written, every *pull* waits for
	the last transaction, as it does for a large push. This protection needs *--prefix*= without *--match*=. Such a revert fails
	with CompareFailed if the keys have changed since the summary. If the cluster is out of space, *revert* warns and continues
	without the protection.

	The JSON output has _skipped_ (with _key_, and the _reason_ lease or changed), the numbers _restored_, _overwritten_ and
	_deleted_, _to\_revision_, _preview\_revision_, _undo\_revision_ (0 if nothing was written) and _finished_.

	```
	raftkvctl revert --prefix=app/ --to="10 min ago"
	```

	*--prefix*=_PREFIX_
		Select the keys that start with _PREFIX_, as for *diff*.

	*--match*=_PATTERN_
		Select the keys that match this pattern, as for *diff*.

	*--exclude*=_PATTERN_
		Leave out the keys that match this pattern.

	*--source*=_PATH_
		Read the old state from a backup, an archive or a JSON export, as for *diff*.

	*--source-cluster*=_NAME_
		Make the keys equal to those of another cluster, as for *diff*. *--to*= is then a point in that cluster's history.

		With this option, and with an export, keys that now have a lease are never changed, because they belong to running
		programs. A missing key that has a lease in the source is written only with *--ttl*=. If a key has a lease on one side and
		none on the other, it is skipped, and the exit status is 7.

	*--to*=_POINT_
		The state to return to. Required without *--source*= or *--source-cluster*=.

	*--only-deleted*
		Only restore keys that are missing.

	*--ttl*=_SECONDS_
		Also write the keys whose lease has ended, including those that have expired, and delete them again after this time. Those of
		one transaction share a new lease. This never applies to a key that is now on a
		program's own lease, or to one that has its old value with a TTL again. So to correct the value or the TTL that such a revert has
		written, delete the keys, and revert again.

	*--dry-run*
		List what would be done to each key, and write nothing. The JSON output has _actions_ (with _key_ and _action_) and
		_counts_.

	*--yes*
		Do not ask. Required unless standard input is a terminal.

*import* [_PATH_]
	Writes the keys in _PATH_ ("-" for standard input) and prints how many. The input is a raftkv backup, the directory of an
	archive, a snapshot of etcd, or the output of
	*raftkvctl list --output=json*, *etcdctl get -w json* or *consul kv export*; the format is detected automatically. Existing
	keys are overwritten, and keys that are not in the input are unchanged. Keys that have a lease in the input, such as locks,
	and _reboot/turn_ are skipped because they would never expire. The exit status is then 7. So it is if the input was cut at a
	limit, or has no keys that *--prefix*= and *--skip*= select.

	An input is refused if any export in it was made with *--keys-only*. *etcdctl* omits empty values, so
	an export of etcd must have at least one key with a value.

	A regular file is validated before anything is written. From a pipe, keys that precede an error may already be written.
	The timeout applies to each response. A batch with an unknown outcome is retried, even over D-Bus.

	A backup is always verified first; from a pipe, it is copied to a temporary file in *$TMPDIR* or /var/tmp for that. Only keys,
	values and the modes of files (see *push*) are imported, not revisions, leases, users or roles. If a JSON item has no _mode_, its
	key keeps the mode that it has, as after *put*.

	If an error, SIGINT, SIGTERM or SIGHUP stops the import, the command fails and reports what it wrote and how to resume.

	*--prefix*=_PREFIX_
		Import only the keys that start with _PREFIX_.

	*--source-cluster*=_NAME_
		Instead of _PATH_, read the keys of another cluster, as for *diff*.

	*--until*=_POINT_
		Read an archive or another cluster at this revision or time, instead of at its latest.

	*--keep-existing*
		Write only keys that do not exist. This also needs the permission to read them.

	*--dry-run*
		List the keys that would be created or overwritten, and write nothing. The JSON output is as for *revert*. Keys whose value
		and mode would not change are only counted, as _rewrite_. A real import writes them too, and watches report that.

	*--skip*=_NUMBER_
		Skip this many keys at the start of the input, to resume an import. With *--prefix*=, only the selected keys count.

*history* _KEY_
	Lists the retained puts and deletes of the key, newest first. On a terminal, it also shows the time of each change, except for a
	version that was written before the history starts.

	On a terminal, *history* also shows the lease of each put, and the lease whose end caused a delete. The last line says where the
	history starts: a key that was deleted before then has no rows. To learn who made a change, see _LogWrites_= in *raftkv.conf*(5).

	The JSON output has the fields _events_, _revision_, _compacted\_revision_ and _more_. Each event is as for *watch*, with an added
	_time_. If _more_ is true, pass the field _next_ to *--revision*= to get the older events.

	```
	raftkvctl history greeting --limit=10
	```

	*--limit*=_NUMBER_
		Show at most this many versions.

	*--revision*=_REVISION_|_TIME_
		Omit the versions after this revision or time.

	*--show-time*
		Show the times, also in a pipe.

	*--keys-only*
		Omit the values.

	*--stale*
		Read the node's local data, which may be out of date.

	*--full*
		As for *list*.

*compact* _REVISION_|_TIME_
	Discards the history before _REVISION_ on all members. That revision can still be read and watched from. Fails with Compacted if
	an earlier *compact* named this revision or a later one. Prints the revision at which the history now starts. This is later than
	_REVISION_ if _REVISION_ had already expired from the history. See also *HistorySec*= in *raftkv.conf*(5).

	A watch from _REVISION_ still gets the values that this revision replaced. To erase a value, compact to a revision after the write that
	removed it, such as the one that *barrier* prints.

	```
	raftkvctl compact 2
	```

*watch* [_KEY_...] [-- _COMMAND_...]
	Watches the given keys, and one range selected by *--prefix*=, *--from*= and *--to*=. Prints one line per change, with
	tab-separated fields: the revision, *put* or *delete*, the key, the value and, with *--previous*, the previous value.

	In JSON, each line is an object with _event_, _revision_ and _key_. A put also has _value_, _create_revision_, _version_ and, if
	the key has one, _lease_. A delete caused by an expired or revoked lease has _ended\_lease_. *--previous* adds _previous_.

	If the node fails, stops responding or is cut off from the cluster, the watch resumes at the next endpoint without losing or
	repeating a change. With *--bus*=, it resumes when the node is back. If no endpoint responds within *--timeout*=, the command
	fails and prints the revision to resume from. A warning is printed when the node has had no leader for 3 seconds.

	The exit status is 0 after SIGINT or SIGTERM, or when the output is closed. It is 21 (Compacted) if the next changes are no
	longer retained. In that case, *list* the keys again and watch from the list's revision plus one.

	If _COMMAND_ is given, it runs once per change, in order, and the changes are not printed:

	```
	raftkvctl watch --prefix=hosts/ -- sh -c 'printf "%s\\n" "$RAFTKV_KEY is now $RAFTKV_VALUE"'
	```

	Its environment contains RAFTKV_EVENT (*put* or *delete*), RAFTKV_REVISION, RAFTKV_KEY, RAFTKV_VALUE and RAFTKV_PREVIOUS.
	Values that contain a NUL byte or exceed 64 KiB are omitted, and a key with a NUL byte is passed in RAFTKV_KEY_BASE64.
	Standard input always carries the value, or the JSON object with *--output=json*. If the command fails, the failure is
	reported and the watch continues.

	A signal that ends the watch is passed on to the command and all its descendants, and *raftkvctl* waits for the command to
	exit. If *raftkvctl* is killed, these processes are killed too. Processes that the command leaves in the background when it exits normally
	keep running, even after the watch ends. The command's process group is chosen as for *lock*.

	*--initial*
		Also run the command once as soon as the watch has started, with RAFTKV_EVENT set to *initial*.

	*--batch*=_SECONDS_
		After a change, wait this long, and then run the command once for all changes so far, with RAFTKV_EVENT set to *batch*.
		Changes that arrive while it runs cause one more run.

		A command that is run because of *--initial* or *--batch*= gets RAFTKV_REVISION but no key or value, and has to read the
		keys itself. If such a run fails, it is repeated after a pause that grows from 1 s to a minute.

	*--kill-descendants*
		When the command exits, kill all processes that it left running.

	*--prefix*=_PREFIX_
		Watch all keys that start with this prefix. An empty prefix selects every key.

	*--from*=_KEY_
		Start of the key range (inclusive).

	*--to*=_KEY_
		End of the key range (exclusive).

	*--from-revision*=_REVISION_|_TIME_
		Start with the changes made at this revision or time. By default, only new changes are shown.

	*--previous*
		Also show the previous value.

	*--keys-only*
		Omit the values.

## Configuration files

*push* and *pull* store each file as a key, whose value is the file's contents. Both commands append "/" to _PREFIX_ if it is
missing, refuse an empty _PREFIX_, and work only over TCP.

*push* _DIRECTORY_ _PREFIX_
	Makes the keys below _PREFIX_ equal to the files in _DIRECTORY_, and writes only the differences. Like *revert*, *push* shows a
	summary, asks for confirmation, and prints a command that undoes the change. The JSON output is that of *revert*, with the added
	field _created_; _to\_revision_ is the revision of the push. If a rollout is stopped (see *pull --one-at-a-time*), the undo
	command and _undo\_revision_ lead to the last version that all running machines have installed, provided that the user may read
	the machines' reports.

	*push* leaves out anything named _.git_, the private directories of *pull*, and empty subdirectories.
	Keys with a lease are left alone. If a file has the name of such a key, the file is skipped, and the exit status is 7. Nothing
	is written if there is no file, or if any file is unreadable, larger than 4 MiB, or not a regular file.

	A file is _private_ if other users cannot read it, or cannot enter _DIRECTORY_. For a file that is private or executable, *push*
	also writes its mode, 600, 700 or 755, to the key _.file-modes/KEY_. A role's rights to _KEY_ apply to that key too.
	*revert*, *import*, *delete* and *txn* restore or delete the mode with its file, and *put* keeps it. Other programs see two
	separate keys.

	Up to 500 changes and about 4 MiB are written in one revision. If the keys have changed since the summary, as by another push,
	nothing is written, and the command fails with CompareFailed. In a prefix of over 1,000 keys, a push that only
	deletes also rewrites one unchanged key, so that a competing push notices it.

	A larger push prints a warning, and takes several revisions. Until the last revision, the prefix and some of its subdirectories
	have a marker key that ends with _//unfinished-push_. While a *pull* sees such a key, it keeps its current files. After an
	interruption, push again or run the *revert* that was printed. The push stops with CompareFailed if another push takes over, or
	if another client writes a key that this push has yet to change.

	*--exclude*=_PATTERN_
		Neither write nor delete the keys that match this pattern. The pattern may match the whole key, or the file's path with or
		without _DIRECTORY_. If a subdirectory matches, everything below it is left out. May be repeated. As in *rsync*(1), a name
		such as _.env_ matches at any depth, and _/.env_ or _./.env_ only at the top. *push* names the keys without a lease
		that a pattern keeps in the cluster. It warns if a pattern matches nothing. It fails instead if a name in that pattern is one
		typo away from the name of a pushed file or directory, unless that name has a wildcard, as in _[.]env_.

	*--dereference*
		Push what symbolic links lead to, also outside _DIRECTORY_. A broken link or a loop is an error. A file is also private if
		its link leads into a directory that other users cannot enter, unless that directory contains _DIRECTORY_.

	*--diff*
		First show the changed lines, as *diff* does. With *--output=json*, they go to standard error. The contents of private files
		(see above) are hidden. While _DIRECTORY_ has a private file, the contents of deleted files are hidden too, because an
		earlier release may have pushed them without their modes.

	*--dry-run*
		List what would be done to each key, and write nothing.

	*--yes*
		Do not ask for confirmation.

	*--wait*
		After the push, wait until each running machine has installed this version, has failed, or is blocked. Then show the
		machines' reports and exit as *rollout* does; in JSON, the reports are a second line of output. The command also fails if a
		machine becomes absent during its update, or if the keys change again. A machine that becomes absent has 5 s to return. The
		wait has no limit, even in an outage, unless *--timeout*= is given.

*pull* _PREFIX_ _DIRECTORY_ [*--* _COMMAND_...]
	Atomically replaces _DIRECTORY_ with a new version that has a file for each key below _PREFIX_, and prints the revision. The
	JSON output has _revision_, _files_ and _changed_. All values are held in memory. Unchanged files keep their modification time.

	The old version stays in these cases:

	- The prefix has no key (NotFound). Once _DIRECTORY_ has received a key without a lease from this prefix, the prefix also counts
	  as empty if only keys with a lease are left.
	- A key cannot be a file (InvalidArgument): it is below another key, has a NUL byte, is more than 64 directories deep, or has a part
	  that is empty, ".", "..", or longer than 255 bytes. An empty key that ends with "/", such as a folder from Consul, is ignored.
	- *--prepare*= or a write fails, or _DIRECTORY_ has a file that *pull* has not written (exit status 1).

	Files get the owner, group, mode, ACL and SELinux label of their directory, without the permission to execute. A file that
	was pushed as executable gets that permission. One that was pushed as private is readable only for its owner, unless the
	directory itself keeps other users out. If a file or
	subdirectory has been made private, it stays private until you change its permissions, even if it is missing from some versions.
	If you widen the mode of _DIRECTORY_, the files directly in it get the wider mode too, but its subdirectories do not. If
	_DIRECTORY_ is on a file system in memory, such as /run, *pull* restores these permissions after a reboot. For that, it saves
	them in _~/.local/state/raftkv/pull_ when it starts, updates and ends.

	If _DIRECTORY_ does not exist, it is created with mode 755, less the umask. _DIRECTORY_ must not be a mount point or a symbolic
	link, and its file system must support RENAME\_EXCHANGE, which NFS does not. The parent directory must be writable, because
	*pull* keeps its state and the previous version there, in the private directory _.NAME.raftkv_. Delete _.NAME.raftkv_ when you
	no longer pull. On overlayfs, a _DIRECTORY_ that comes from a container's image must be empty.

	_COMMAND_ runs after the files have changed, without a time limit. The files count as changed if their contents or permissions
	differ from what _DIRECTORY_ holds, or from what *pull* installed last. If _COMMAND_ fails, the exit status is 1. Until
	_COMMAND_ has succeeded, each later *pull* runs its own _COMMAND_ even if no file has changed. _COMMAND_ and *--prepare*= find
	the revision in *$RAFTKV\_REVISION*.

	Once _COMMAND_ has written to standard output, *pull* prints its own results on standard error, as *backup* does. With *--follow*,
	the results are printed even if both streams go to the same file or pipe.

	systemd ignores a request to reload a service that is still starting. So before *pull* runs _COMMAND_, it waits for a starting
	service if the service's name appears in _COMMAND_, or if the service is ordered after the unit that runs *pull*. If the service
	is still starting after *--timeout*=, *pull* runs _COMMAND_ anyway. It then runs _COMMAND_ again later, unless the service has
	been restarted meanwhile.

	*--prepare*=_COMMAND_
		Run this shell command in the directory of each new version, before that version is installed. The version is rejected if
		the command fails or exceeds *--timeout*=. The last 8 KiB of the command's output are shown. The command runs in a private
		mount namespace, in which the new version also appears at the path of _DIRECTORY_. For that namespace, root needs
		CAP\_SYS\_ADMIN, and other users need user namespaces. If it is unavailable, *pull* exits with status 2.

		The command may create, change and delete files, and create relative symbolic links that stay inside the directory. It may
		also change owners, groups, ACLs and modes. A mode that allows more than the mode of _DIRECTORY_ is reduced, with a warning.
		Permissions that the command does not set follow the rules above.

	*--prepare-is-relative*
		The command of *--prepare*= reads the new files only through its working directory, so it may run without that namespace,
		as in most containers.

	*--stale*
		Start with the keys that the node has, even without a leader, as for *get*. If they are older than the files in
		_DIRECTORY_, *pull* reads through the leader instead. If there is none within *--timeout*=, it keeps the files, and fails,
		because nothing confirms them. With *--follow*, the files follow the cluster once it is back.

	*--follow*
		Keep running until SIGINT or SIGTERM, also through outages and a restore of the cluster. Changes are combined until
		there is a pause of 0.1 s, for at most 2 s. A failed step is repeated after 1 s, and then less often, down to once a minute.

	*--one-at-a-time*
		With *--follow*: take turns with the other pulls of _PREFIX_ that use this option, so that only one machine at a time
		installs a version and runs _COMMAND_. If a turn fails or is interrupted, *pull* rolls back: it puts the previous files
		back, and runs _COMMAND_ again. A turn also fails if *pull* cannot open a new connection to the cluster after _COMMAND_ has
		run.

		A failure with a new version stops the rollout until another version is pushed, or until *rollout --retry*; see
		_guide/configuration.md#when-a-rollout-stops_. Other failures are retried as described for *--follow*.

		If the first version that a machine installs fails, _DIRECTORY_ is left empty. All output of _COMMAND_ goes to standard
		error.

	*--command-timeout*=_SECONDS_
		With *--one-at-a-time*: kill _COMMAND_ after this time, which is a failure. The default is 90.

	*--unit-settings*=_FILE_
		For _raftkv-pull@.service_: check _FILE_, which systemd has read as an *EnvironmentFile*=, and take the remaining settings
		from the environment. It is an error if a setting's name is misspelled, if a value is invalid, or if a comment would become
		part of a value. Any other name sets a variable for the commands, and causes a warning unless _FILE_ refers to that
		variable. A backslash in an unquoted value causes a warning, because systemd removes it.

	_raftkv-pull@NAME.service_ runs *pull --follow* as root, with the settings in _/etc/raftkv/pull/NAME.conf_. That file must set
	_PREFIX=_ and _DIRECTORY=_. It may also set _PREPARE=_, _PREPARE\_IS\_RELATIVE=yes_, the shell command _COMMAND=_, _TIMEOUT=_, _ONE\_AT\_A\_TIME=yes_,
	_COMMAND\_TIMEOUT=_ and the variables listed in *ENVIRONMENT*. systemd considers the unit started as soon as a version is
	installed in the directory. If _PREPARE=_ fails, the unit's status quotes that command's output, but only if all users can read
	the directory.

*rollout* [_PREFIX_]
	Shows the last push, and the report of each *pull --follow* whose prefix overlaps _PREFIX_. *push* and *pull* store these
	records below _.rollouts/PREFIX_, if their users may read and write there. The reports of pulls whose prefix is shorter than
	_PREFIX_ are left out if you may not read those reports.

	The exit status is 0 if all running machines are current, 6 if any is not or the rollout is stopped, and 12 if no machine is
	running. The status is also 12 if some prefix within _PREFIX_ has only absent machines; *push --wait* does not fail in that
	case.

	Each machine has one of these states: *current*, *waiting* (for its turn), *updating*, *stopped* (by another machine's failure),
	*rejected* (it refused the version before installing it), *failed* (after installing the version), *denied* (it may not read the
	keys) or *absent*. A machine is absent once its pull has ended, or has been silent for that pull's *--timeout*= (2 to 20 s).

	If *--prepare*= or the command of a pull has failed, a user who may read the files also sees the last 1,000 bytes of its output.
	For a user who may not read the files, the newest reported version counts as the current one. The JSON output has _complete_,
	and _rollouts_ with _prefix_, _version_, _last\_push_, _stopped\_by_ and _machines_.

	*--retry*
		Resume the stopped rollout of _PREFIX_, so that the machines try the same version again.

	*--forget*=_HOST_
		Delete this host's reports that are in the state absent. This does not resume a stopped rollout.

## Programs with etcd's clients

*proxy* [-- _COMMAND_...]
	Gives the programs of this machine an endpoint with etcd's API, as gRPC and JSON, without TLS. It relays each connection to
	the client port of one member, as the user of its own certificate, and never interprets or repeats a request. It cannot log in
	with a password, and the members need release 0.14.0 or later.

	The proxy chooses its member as *libraftkv*(3) does, and learns the addresses of new members. It leaves a member that hangs, has
	no leader, cannot serve watches or accepts no new connection, and closes the connections to it. For a member that hangs, that takes up
	to 2 s. If that member is the leader and a program waits for it, the proxy moves as soon as there is a new leader. A member that only
	accepts no new connection is left after about 5 s. The programs then reconnect. Each new connection uses the current certificate and
	CAs. It waits for a member for at most *--timeout*=, and is then closed. In etcd's member list, every member has the proxy's URL.

	Only root and the proxy's own account can connect. Up to 4,096 connections are served, or fewer if the hard limit of open files
	is below 8,320; further ones wait. A connection takes at most about 150 KiB of memory, however slowly its program reads.

	With _COMMAND_, the proxy first waits until a member accepts it. It then runs the command with the URL in _ETCD\_ENDPOINTS_ and
	_ETCDCTL\_ENDPOINTS_, passes signals on as *lock --forward-reload* does, and exits with the command's status. Without a
	command, it prints _ETCD\_ENDPOINTS=URL_, and serves until SIGTERM or SIGINT, also through an outage of the cluster.

	*--listen*=_ADDRESS_
		A loopback address such as _127.0.0.1:23790_, or the path of a Unix socket, which must contain a slash. Port 0 selects a
		free port, and is the default with _COMMAND_. The socket has mode 0600, and whoever may write to it is served. A port needs
		AF\_NETLINK and the kernel's module tcp\_diag, which tell who owns a connection.

	*--directory*=_DIR_
		Use the certificate and _client.conf_ that *join --directory*= has written. Root first becomes the owner of _DIR_. The
		proxy exits with status 1 if _DIR_ is replaced or gets a new owner. This cannot be used with _COMMAND_.

	_raftkv-proxy@DIR.service_ runs the proxy for _DIR_, escaped with *systemd-escape --path*. It listens on 127.0.0.1:23790,
	unless a drop-in sets _Environment=LISTEN=ADDRESS_. If the address is in use, the proxy exits with status 2, and the unit stays
	failed. An upgrade of the package restarts a proxy that is running.

## Leases

*lease* _ACTION_ [_SECONDS_|_ID_]
	A lease expires unless it is renewed within its time to live. Keys attached to it are deleted atomically when it expires or is
	revoked. The actions are:

	*grant* _SECONDS_
		Create a lease with this time to live (1 s to 285 years) and print its ID.

	*renew* _ID_
		Restart the time to live. Fails with NotFound if the lease no longer exists, or if you
		may not renew it.

	*revoke* _ID_
		Delete the lease and its keys, and print the number of keys.

	*show* _ID_
		Show the lease and its first 1,000 keys.

	*list*
		List all leases.

## Users and roles

Access control is off until the first role is created. After that, a request must come from a user with a role that allows it.

*user* _ACTION_ [_ARGUMENT_...]
	Manages users. The actions are:

	*set* _NAME_ [_ROLE_...]
		Create a user, or replace the user's roles and account. If a role does not exist, the command fails with NotFound;
		while access control is off, it only warns.

	*password* _NAME_
		Set the password. Connections that logged in with the old password are no longer authenticated.

	*token* _NAME_
		Set a random password for use by a program, and print it once. Nodes verify tokens much faster than other passwords.

	*remove* _NAME_
		Remove the user, and in a cluster from *init* revoke the user's certificates for good. The user's leases remain until they expire.

	*list*
		List all users.

	*--account*=_ID_
		For *set*: the Unix user ID that identifies this user on D-Bus.

	*--file*=_PATH_
		For *password*: read the new password from the first line of this file ("-" for standard input) instead of prompting.

*role* _ACTION_ [_ARGUMENT_...]
	Manages roles. A role is a set of permissions. *read:*_PREFIX_, *write:*_PREFIX_ and *read-write:*_PREFIX_ apply to the keys
	that start with _PREFIX_, or to all keys if it is empty; there are no wildcards. *inspect* allows reading everything, and no change: all
	keys, *backup*, *archive*, *clients*, *verify*, and the lists of leases, users, roles, certificates and invitations.
	*administer* gives full access to keys, members, users and roles.

	A change that would leave no administrator fails with CompareFailed. So create the first administrator, with a password,
	before you create that user's role. The actions are:

	*set* _NAME_ _PERMISSION_...
		Create a role, or replace its permissions.

	*remove* _NAME_
		Remove the role. The last role can be removed only after *auth disable*.

	*list*
		List all roles.

	*--force*
		For *set*: accept a _PREFIX_ that contains an asterisk, which then stands for itself.

*auth* _ACTION_
	Access control is on from the first *role set*, unless it has been disabled. The actions are:

	*disable*
		Allow every request, but keep the users and roles. This lasts until *enable*, or until a role is set after the last was removed.

	*enable*
		Enforce the roles. Fails with CompareFailed if there is no administrator.

	*status*
		Print _enabled_ or _disabled_.

*whoami*
	Shows which user you are authenticated as, your roles, and whether you are an administrator. For a named cluster, it also shows
	the name.

## Locks and elections

These commands work only over TCP, except *elect --show*. Names form no hierarchy: _db_ and _db/users_ are independent.

*lock* _NAME_ -- _COMMAND_...
	Acquires the lock _NAME_, runs the command, and releases the lock. The exit status is that of the command, or 128 plus the
	number of the signal that killed it. Waiters are served in order of arrival. *raftkvctl list locks/*_NAME_*/* shows the holder
	and the waiters, each with its host, the process id of *raftkvctl*, and the command's name.

	The command's environment contains RAFTKV_LOCK_NAME, RAFTKV_LOCK_KEY (the holder's key) and RAFTKV_LOCK_TOKEN, a fencing token
	that increases with each new holder. A machine that was suspended can run on for a moment after it has lost the lock. To be
	safe from that, the protected resource must refuse a token lower than the highest it has seen.

	The lock has a lease, which is renewed through any endpoint. If renewals fail, the command gets SIGTERM after two thirds of the
	time to live and SIGKILL after five sixths, before another client can acquire the lock. The same happens if *raftkvctl* is
	stopped with SIGSTOP. If the holder's key is deleted or its lease is revoked, the command is killed immediately. In all these
	cases the exit status is 4. If *raftkvctl* is killed, so is the command, and the lock is free when the lease expires.

	These signals reach all descendants of the command, whatever their process group or session. A helper process named
	*raftkv-job* tracks them through _/proc_. It cannot kill processes of another user, such as those started by *sudo*(8).

	When the command exits, the descendants in its process group are killed before the lock is released. Those that have left the
	group, such as a daemon started with *setsid*(1), keep running. If *raftkvctl* received SIGTERM, SIGINT, SIGHUP or SIGQUIT, or a
	signal killed the command, all descendants get 2 s to exit and are then killed. If the command is killed by a
	SIGTERM that did not go through *raftkvctl*, such as that of *kill 0*, descendants in a session of their own survive.

	SIGTERM, SIGINT, SIGHUP and SIGQUIT are passed on to all descendants. SIGUSR1 and SIGUSR2 are passed on to the command, and to
	the descendants in its process group. While a waiter is suspended, later ones overtake it.

	Without a terminal, the command runs in a new process group, so *kill 0* in it does not reach the calling script. That includes
	a background job whose standard streams are all redirected. With a terminal, it stays in the group of *raftkvctl*, so that
	prompts, pagers and Ctrl-C work as with *flock*(1); start it with *setsid*(1) to confine *kill 0*. A command that is suspended
	with Ctrl-Z keeps the lock.

	*--kill-descendants*
		When the command exits, kill all processes that it left running, daemons included.

	*--ttl*=_SECONDS_
		Time to live of the lease: how long others must wait after the holder's machine fails. The default is 10 s. Below 5 s, a
		slow leader election in the cluster can make the holder lose the lock.

	*--nonblock*
		Exit with status 5 if the lock is held, instead of waiting. The message names the holder, as it does after *--timeout*=.

	*--retry*
		Keep waiting while the cluster is unreachable or cannot serve requests, even when *lock* has just started. *lock* still
		exits if a request is refused, as for a missing permission, or if it loses a lock that it held.

	*--forward-reload*
		Pass SIGHUP, SIGUSR1 and SIGUSR2 only to the command itself, and ignore them while waiting. Use this for a service that
		reloads or reopens its logs on these signals.

	With *--timeout*=, the exit status is 5 if the lock is not acquired in that time. Without *--timeout*=, *lock* waits
	indefinitely for the lock. But unless *--retry* is given, it exits with status 1 if no node can be reached at the start, or if
	none responds for 20 s.

*elect* _NAME_ [-- _COMMAND_...]
	With *--value*=, runs as a candidate: waits until it is elected, and then behaves like *lock*. Without a command, it prints
	the revision that is its fencing token, and stays elected until SIGTERM or SIGINT. The keys are below elections/_NAME_/.

	*--value*=_VALUE_
		The value that the candidate publishes, such as its address.

	*--ttl*=_SECONDS_
	*--retry*
	*--forward-reload*
	*--kill-descendants*
		As for *lock*.

	*--nonblock*
		Exit with status 5 if another candidate is elected, instead of waiting.

	*--show*
		Print the value of the elected candidate. Fails with NotFound if there is none.

	*--follow*
		Wait until a candidate is elected and print its value. Then print a line whenever the candidate or its value changes, until SIGTERM or SIGINT, or
		until the output is closed. When no candidate is left, the line is empty; in JSON, it is an object with _elected_
		set to false and _revision_.

*singleton* [_UNIT_]
	A singleton runs a systemd unit on only one machine at a time; the other machines wait as standbys. Without _UNIT_, the command
	lists the singletons whose lock a machine holds or waits for, and those that are enabled on this machine. This needs the right
	to read _locks/_. The JSON output has _singletons_, each with _unit_, _state_, _host_, _token_ and the array _standby_. The
	state is active, starting, restarting, exited (the unit's daemon is gone), stopping, blocked (another program holds the lock) or
	stopped (no machine holds the lock; there is no _host_ or _token_).

	With _UNIT_, runs that systemd unit while this machine holds the lock of the same name. This is the program of
	_raftkv-singleton@.service_, and is not run by hand.
	On each machine, leave the unit itself disabled, and enable its singleton:

	```
	systemctl enable --now raftkv-singleton@report.service
	systemctl enable --now raftkv-singleton@cleanup.timer.service
	```

	_UNIT_ is a service, or a timer, path or socket unit. For the last three, the lock also covers the service that the unit
	activates. *systemctl status* shows "active here" or "standby; active on _HOST_". A drop-in in _/run/systemd/system_ gives the
	service the environment variables of *lock*, and keeps the service from being started on a standby. For an enabled singleton,
	_raftkv-singleton-generator_ blocks the unit from early boot on. A unit whose work is found to escape the lock is
	not suitable; the status and the journal name the cause.

	If the lock's lease cannot be renewed, the unit is stopped and killed like the command of *lock*. If the unit fails or ends, the
	next machine takes over. *singleton* waits through outages of any length. It exits with status 2 if the unit does not exist or
	is not suitable, if the unit is enabled while its singleton is not, or if another singleton covers the same service.

	*--ttl*=_SECONDS_
		As for *lock*. Set it with *Environment=TTL=*_SECONDS_ in a drop-in of the singleton.

	*--guard*
		Take no lock, but stop the unit in time if the singleton is killed or frozen. _raftkv-guard@.service_ runs this.

## Members

*status*
	Shows each member's role, state, term and revision, how many log entries it lags behind, and whether it responds. A second table
	shows snapshot transfers in progress. In a pipe, the members are in the order of the cluster's member list, and a member's
	alarms follow "yes:" in the column ANSWERS. The name of a named cluster is in the first line on a terminal, in the column
	CLUSTER in a pipe, and in _cluster_ in JSON.

	On a terminal, the output begins with the cluster's health and its problems, which include alarms and members that do not
	respond. The members follow, sorted by name and with their versions. If that table is wider than the terminal, each member
	gets a paragraph instead.

	On a terminal, two lines show the median of each member's last five syncs of its log, and its round trip from the leader. In JSON,
	these are _sync\_microseconds_ and _round\_trip\_microseconds_. If they make a write take 100 ms or more, a sentence names the
	disks and lines that decide that. In a pipe it goes to standard error, and in JSON it is _slowness_ in _health_.

	A member with _Leadership=avoid_ is named below the table on a terminal, and has _"avoids\_leadership": true_ in
	JSON.

	On a terminal, a line shows the first revision, age and size of the history. In JSON, these are
	_compacted\_revision_, _history\_milliseconds_ and _history\_bytes_. _last\_backup_ is the Unix time of the last backup or
	archived point, or 0 if none is known.

	A change of leader does not count as an outage. If the node had a leader a second ago, and a majority answers but follows no
	common leader, the node asks the members again, normally for up to two seconds.

	In JSON, the object _health_ has _state_, _tolerated\_failures_ (how many voters may fail) and _problems_. The state is
	_healthy_, _degraded_, _unavailable_ (writes fail) or _unknown_ (the node is not a current member, or too few members have
	answered it). Finished repairs, the alarm _quota-near_, differing shared settings, a stuck turn to reboot, and clients whose
	certificates expire soon are listed as _warnings_, and do not change
	the state. In a pipe, the problems go to standard error if the state is unavailable or unknown. The exit status is still 0.
	*status* also warns about members that other machines can reach without TLS; in JSON they have _"unprotected": true_.

*health*
	Exits with 0 if a majority of the voters confirms the leader, and the cluster takes writes. Otherwise exits with 15 (NoLeader),
	17 (Timeout) or 22 (Unavailable), or with 1 if no node can be reached. The default timeout is 5 s. The JSON output has _healthy_, which is true exactly if the exit status
	is 0, and either _leader_ and _term_ or _error_ and _message_.

	To wait for the cluster in a script, as at boot, use: timeout 300 sh -c 'until raftkvctl verify-leader; do sleep 1; done'

	A restart frees no disk space, so a check that restarts containers should use *verify-leader* or the page _/livez_. A load
	balancer should use the page _/readyz_ of each node.

	_state_, _tolerated\_failures_ and _problems_ give the cluster's health as in *status*. The command fails if it is _unavailable_ or _unknown_.
	The state is also _unavailable_ if no node can be reached. If no leader is confirmed, the JSON output takes up to half a second
	longer, to tell _unavailable_ from _unknown_. If the status request fails or times
	out, _state_ is _unknown_, and the other two fields are omitted.

	If the output is not a terminal, problems go to standard error, and the wait for the members' answers is shorter. Over TCP, that
	wait is then limited to the time that it took to confirm the leader, plus half a second, unless the command would fail without
	them. Over D-Bus, a silent member delays the answer by two seconds.

	*--strict*
		Also fail, with 22 (Unavailable), unless it is safe to stop a member. The cluster must be healthy, all members must catch
		up within half of the timeout, and the failure of a voter must be tolerated, which takes at least three voters.

*member* _ACTION_ [_ARGUMENT_...]
	Shows or changes the membership. The actions are:

	*list* [_MEMBER_]
		Lists the committed membership and its configuration index, for use with *--expected-index*=. _MEMBER_ selects one member
		by name or ID. An ID can be given as 16 hexadecimal digits, as shown here and in the journal, or in decimal, as on D-Bus.

	*add* _NAME_ _PEER-ADDRESS_
		Connects to _PEER-ADDRESS_ (_HOST:PORT_), verifies that the node there is _NAME_, and adds it as a non-voter. Returns when
		the node has caught up and has been promoted to voter; increase *--timeout*= for a large data set. Succeeds if the node is
		already a voter.

	*remove* _NAME_
		Removes the member from the cluster. Fails with WouldLoseQuorum unless a majority of the remaining voters stores a test
		entry within ten election timeouts. A voter with a full disk does not count, unless the cluster already refuses writes for
		lack of space. In a cluster from *init*, the removal also revokes root's certificates on the member's machine,
		and clients can no longer use the node's certificate.

	*--stale*
		For *list*: read the node's local state, which may be out of date.

	*--pending*
		For *list*: list the nodes that are waiting to join, with the seconds since each first contacted the current leader. See
		_Join_= and _AllowJoin_= in *raftkv.conf*(5). The JSON output has the array _nodes_.

	*--nonvoter*
		For *add*: add a non-voter, which replicates the data but does not count towards a majority, and do not wait for it to
		catch up. Succeeds if the node is already a non-voter. To promote it, repeat the command without this option.

	*--expected-index*=_INDEX_
		For *add* and *remove*: proceed only if this is the current configuration index.

	*--force*
		For *remove*: skip the quorum check. The removal and all writes are then blocked until enough voters return. If they never
		do, the cluster is lost. The last voter can never be removed.

*members* [_MEMBER_]
	An older name for *member list*.

	*--stale*
	*--pending*
		As for *member list*.

*add-voter* _NAME_ _PEER-ADDRESS_
	An older name for *member add*.

	*--expected-index*=_INDEX_
		As for *member add*.

*add-nonvoter* _NAME_ _PEER-ADDRESS_
	An older name for *member add --nonvoter*.

	*--expected-index*=_INDEX_
		As for *member add*.

*accept* _NAME_
	Adds a node that is waiting to join, like *member add* with the address that the node announced. Fails with NotFound if no such
	node is waiting.

	*--nonvoter*
		Add the node as a non-voter.

	*--expected-index*=_INDEX_
		As for *member add*.

*reject* _NAME_
	Rejects a node that is waiting to join. The current leader stops listing it as pending, but *accept* can still add it.

*remove-server* _NAME_
	An older name for *member remove*.

	*--expected-index*=_INDEX_
	*--force*
		As for *member remove*.

*demote-voter* _NAME_
	Demotes the voter to a non-voter. The quorum check of *member remove* applies.

	*--expected-index*=_INDEX_
		As for *member add*.

	*--force*
		See *member remove*.

*transfer-leadership* [_NAME_]
	Transfers leadership to _NAME_, or to the most up-to-date voter that responds, and returns when the new leader is known. If the
	voter does not catch up in time or its connection breaks, the command fails with Timeout and the leader stays the same. If the
	voter has log entries that it has yet to apply, the transfer also waits until they are applied, but only if another voter would
	make a better leader.

*barrier*
	Appends an empty log entry, waits until the leader has applied it and all earlier entries, and prints its index.

*bug-report* _FILE_
	Writes the facts for a bug report to a new text file that only you can read, or to standard output for "-", and lists the parts.
	Run it as root on the affected node's machine. It works without a leader, and while the node is down. *--timeout*= applies to each
	request. The exit status is 7 if a part is incomplete. The parts are:

	- _versions_: of the system, raftkvctl, the installed raftkvd and their libraries.
	- _status_, _health_ and _metrics_: the output and the errors of those commands.
	- _settings_: the values of *raftkv.conf*(5) for each node in _/etc/raftkv_. Settings from *--set*, and those of
	  *raftkv-etcd*(8), are not included.
	- _journal_: the latest 10,000 entries, at most about 2 MiB, of this machine's nodes, and of systemd about their units. The
	  entries of _LogWrites_= are left out, and so is the output of other programs in those units.

	The report holds no values, private keys, passwords or tokens, and nothing from the environment. Of a comment or an invalid line
	in a configuration file, it shows at most the place. It can name keys, such as that of a refused request, and users, hosts and
	addresses.

	The JSON output has _file_ and _parts_, each with _name_ and _problem_, which is empty if the part is complete.

*verify-leader*
	Asks the leader to confirm its leadership with a majority of the voters, and prints its name and term.

*usage* [_PREFIX_]
	Shows how much space the keys below _PREFIX_ and their history take, like *du*(1). Keys form a group if they are equal up to the
	first separator after _PREFIX_. A key without such a separator is a group of its own. The output has the largest groups and the
	total. Sizes are those of keys and values, not of files. Whoever may read _PREFIX_ may run this.
	Without *--timeout*=, the scan may take an hour.

	The JSON output has _groups_, _total_, _omitted_ and _revision_. A group has _prefix_, _keys_, _bytes_, _history\_versions_ and
	_history\_bytes_.

	*--depth*=_NUMBER_
		Group this many levels deep (default: 1).

	*--separator*=_CHAR_
		Character between levels (default: /).

	*--limit*=_NUMBER_
		Show at most this many groups (default: 50; at most 1000).

	*--stale*
		Read the node's local state, which may be out of date.

*verify*
	Compares the keys, users and roles of all members at one revision, while the members keep serving requests. The alarm
	_data-differs_ is raised for a member that differs from the majority, and cleared for one that agrees. Members that are down or
	far behind are reported as unchecked. Without *--timeout*=, the comparison may take an hour.

	_guide/disk-space.md#verify-the-data_ says what to do if a member differs.

	The JSON output has _revision_ and _members_. A member has _name_, _verdict_ (agrees, differs or unchecked) and _detail_, and
	also _hash_ and _keys_ if it answered.

*operations*
	Lists the node's operations that are running, or have finished in the last 5 minutes. An operation is a membership change, a
	leadership transfer, a snapshot or a backup. Each is shown with its progress, and with a token that identifies it. *await* and
	*cancel* accept the token as shown here, the operation's D-Bus path, or the decimal number at the end of that path. In a D-Bus
	path, the token's 16 digits are accepted too. A failed operation with the phase _outcome unknown_ may still take effect; check
	with *member list*.

*await* _TOKEN_
	Waits for an operation on the node to finish, and reports the same result or error as the command that started it. For a backup,
	reports only that it was read completely. Increase *--timeout*= to wait longer than 20 s.

*cancel* _TOKEN_
	Reports the operation as cancelled to all clients that wait for it. A backup is aborted, and an operation that is still waiting
	for a leader is dropped. Other work that has started continues; use *member remove* to undo the addition of a member.

## State

*stats*
	Shows the node's statistics since it started: Raft, log, state, snapshots, requests and connections. *org.raftkv1*(5) describes
	them. The JSON output maps each name to a number or, for latencies, to an object with _count_, _mean_, _maximum_, _p50_, _p90_,
	_p99_ and _p999_.

*metrics*
	Prints the node's metrics in the Prometheus text format. This works without _ListenMetrics_= and without a leader. The JSON
	output has the same _text_; use *stats* for numbers in JSON.

*clients*
	Lists the node's TCP, etcd and D-Bus connections, and then the load that each user puts on the whole cluster. In both lists, the
	user with the highest cost, which is an estimate of the nodes' work, comes first. This command needs the permission *inspect*. The
	request rate of a connection covers the last 5 to 10 seconds. A lease counts for the connection that last created or renewed it.
	The JSON output has _total_ and _clients_, each with _interface_, _address_, _user_, _connected_ms_, _requests_,
	_requests_per_minute_, _received_bytes_, _sent_bytes_, _watches_ and _leases_.

	The load covers the last minute, including closed connections. In a pipe, the list of loads goes to standard error. The JSON
	output has _users_, each with _user_, _cost_microseconds_, _requests_, _received_bytes_, _read_bytes_, _refused_writes_ and
	_connections_. _missing_members_ lists the members that did not report their load within 2 s.

	The list of loads has these columns:

	- USER: the user, or the IP address of a client without one.
	- COST: estimated from requests, scanned and written keys, bytes, watch events, new connections and logins. Use it to compare
	  users; it is not measured time.
	- RECEIVED: bytes of requests; only approximate for etcd's JSON gateway.
	- READ: bytes of results and of watch events.
	- REFUSED: writes that failed for lack of space, capacity or permission.
	- CONNECTIONS: the user's connections that are open now, and have made a request.
	- BUSIEST: the user's machine with the highest cost on all members together, and its part of COST. That part leaves out the check
	  of a correct password, which a member does once for all machines of the user. A client on a member's own machine appears as
	  "127.0.0.1 on nodeB" or "D-Bus on nodeB". In JSON, these are _address_ and _address_cost_microseconds_.

	Each node records the load of up to 1,024 users and 1,024 machines, and forgets the least active ones first. etcd and D-Bus
	connections appear after their first call.

	*--limit*=_NUMBER_
		Show at most this many connections, up to 5000, and as many users, up to 1024. The default is 1000.

*snapshot*
	Compacts the node's log: flushes the state to disk and discards old entries, keeping the last _TrailingEntries_=.
	This does not create a backup. Prints the index
	of the snapshot and the time taken. Nodes also take snapshots automatically; see *raftkv.conf*(5).

*backup* _FILE_ [*--* _COMMAND_...]
	Writes a consistent copy of all data to _FILE_, or to standard output for "-", while writes continue. The backup holds every
	write that was acknowledged before the command started. If the node does not catch up with the leader within *--timeout*=,
	the command fails with _Timeout_.

	If no leader answers within *--timeout*=, the command fails with _NoLeader_, and leaves _FILE_ as it is.

	_FILE_, or its target if it is a symbolic link, is replaced only by a complete, synced backup. Only its owner can read it.
	The timeout applies to each step, not to the whole backup. To restore it, see *raftkvd*(8).

	_COMMAND_ runs after _FILE_ has been saved and verified, and gets the backup on standard input. It has no time limit.
	If _COMMAND_ fails, the exit status is 1, and _FILE_ is kept.

	*status* and the metrics do not count a backup if its _COMMAND_ has failed, or if it was written to a device. A backup to a pipe
	counts if the reader has read all of it, and is still running a second later. raftkvctl cannot see whether the reader fails
	after that, so prefer _COMMAND_ to a pipe.

	If _COMMAND_ writes to standard output, the summary of the backup goes to standard error, so that "backup FILE -- gzip > COPY" gives
	an intact copy. The summary is left out if standard error goes to that copy too. A terminal or the journal always gets the summary.
	If _COMMAND_ leaves processes behind, raftkvctl waits up to 2 seconds to see whether they write to standard output. Output that
	starts later appears after the summary, so make _COMMAND_ wait for its processes.

	If standard error goes to the same file or pipe as the backup, as under *nohup*(1), no summary is printed. A successful *backup -*
	then prints no warnings either. With _COMMAND_, a warning of raftkvctl or of the command would still end up in the command's copy
	and damage it, so redirect standard error elsewhere.

	*--keep*=_NUMBER_
		Treat _FILE_ as a directory, and create it if necessary. The backup is read back, verified, and named
		_TIME_-_CLUSTER_.backup. Only then are the oldest backups of the same cluster removed, so that _NUMBER_ remain.

		On the node's own file system, the backup leaves 128 MiB plus half the size of the state free for the node, and fails if it
		does not fit in the remaining space. The command assumes that the directory is on that file system if both have about the same
		free space. It does not allow for a raised _ReserveBytes_=. Other backups and the archive have no such check.

	*--force*
		With *--keep*=, do not check whether the backup takes the space that the node needs.

	*--require-leader*
		The default.

	*--stale*
		Save what the node has, without a leader, and mark the backup as possibly stale. It may lack acknowledged writes, so do
		not overwrite another backup with it. A login needs a leader, so use a certificate or *--bus*= instead of *--user*=.

*archive* _DIRECTORY_
	Continuously archives the cluster's data in _DIRECTORY_. The archiver first saves an ordinary backup, called a base. It then
	saves every change of keys, leases, users and roles, at most two seconds after the change was made. It creates and locks
	_DIRECTORY_, and continues an archive that it finds there. The command needs the same permission as *backup*, and version 0.3 on
	all members. It runs until SIGTERM, SIGINT or SIGHUP, and then stores the last changes. Under *nohup*(1), it ignores SIGHUP.

	While no node or leader can be reached, or the disk is full, the archiver logs the cause and tries again. It records a gap and
	takes a new base if the cluster's history no longer has the changes that the archive lacks, if the cluster was restored, or if
	the cluster's clock was set. *--timeout*= applies to each request. Except for _latest.idle_ and _latest.ca_, a file never changes once
	it has its name, so the files can be copied at any time.

	The archiver also takes a new base if the last base or a later file is missing or damaged. If its password is refused, it reads
	the password file again. If _DIRECTORY_ is removed or replaced, it exits with status 1.

	*--retention*=_TIME_
		Keep the files that are needed to restore any point this far back (default: 7d). The oldest base that remains is
		verified before anything is removed. Only the time for which an archiver was running counts.
		Here and in *--base-interval*=, _TIME_ must have a unit.

	*--base-interval*=_TIME_
		Take a new base this often (default: 1d). A restore replays the changes since the last base before its point.

*backup-etcd* _URL_ _FILE_
	Copies a running etcd (3.4 or later) into a backup for *raftkvd --restore*: all keys at one revision, with their revisions,
	versions and leases. _URL_ is the client URL of one member. Needs no node, and does not change etcd.

	Before the new backup replaces _FILE_, it is read back and compared with a second reading of etcd. The exit status is 7 if etcd
	was written to meanwhile, or has users or roles, which are not copied. An etcd with authentication is refused with _Unsupported_;
	restore its snapshot instead.

	If etcd is written to during the copy, the backup is consistent, but lacks those writes; an expiring lease also counts as a write.
	If a lease expires or is revoked meanwhile, its keys are copied, and deleted a second after the new cluster starts. The copy
	continues if the connection breaks. If it fails or is interrupted, the partial file is removed.

	Keys, values and leases above raftkv's limits are listed, and the command fails with _TooLarge_. If etcd compacts the
	revision, the copy starts again, for five attempts in all. The timeout applies to each request. The
	options *--cacert*=, *--cert*= and *--key*= are for etcd's TLS; their environment variables are ignored.

	The JSON output has _cluster\_id_, _revision_, _keys_, _bytes_, _size_, _leases_, _expired\_leases_, _latest\_revision_ and
	_written\_meanwhile_.

*check* _PATH_
	Verifies the backup in _PATH_, or on standard input for "-". Shows what it holds, when it was taken (in UTC) and whether it
	is possibly stale. Needs no node. A damaged backup fails with _InvalidArgument_. If the cluster has replaced others in a restore
	or a recovery, the JSON output has their IDs in _replaces_, separated by commas.

	_PATH_ may also be a snapshot of etcd, or _member/snap/db_ of a stopped member. It is converted in *$TMPDIR* or /var/tmp
	as for a restore, with the same warnings. Without room there, *check*, *diff*, *import* and *revert* use memory for a file in
	etcd's format.

	If _PATH_ is the directory of an archive, verifies all its files, and lists the spans of revisions and times that can be
	restored. If files are damaged or missing, it names them, lists the remaining spans, and fails with _InvalidArgument_.

## Certificates

*certificate* _ACTION_ [_ARGUMENT_...]
	Manages keys and certificates for mutual TLS. Only *user*, *sign*, *renew*, *list*, *revoke*, *update-crl* and *rotate* may connect to
	a node. The actions are:

	*authority* [_NAME_]
		Create a certificate authority (CA).

	*node* _NAME_
		Create a key and certificate for a node.

	*user* _NAME_
		Create a key and certificate for a user. With a CA from *init*, this and *sign* ask the cluster for the user's last
		revocation. If they cannot, they warn, and the certificate may be refused.

	*request* *node*|*user* _NAME_
		Create a key if there is none, and print a certificate signing request.

	*sign* [_FILE_]
		Sign a request and print the certificate, followed by the CA certificate. The subject is shown on standard error.

	*install* [_FILE_]
		Validate a certificate and install it next to its key. CRLs in the file are added to _ca.crl_. The first installation
		trusts only the CA that has issued the certificate. Later ones add root CAs to _ca.crt_ only if it already has one.

	*renew* [_NODE_]
		Renew a node's certificate, or your own, keeping the names and the key. A user certificate from *init* or an invitation is
		renewed by a node, unless *--authority*= or *--days*= is given. To reach that node, *renew* uses the endpoints of the
		_client.conf_ in the certificate's directory, if that file exists. When root runs such a renewal, it acts as the owner of
		the directory. Any other command that succeeds over TCP also renews such a certificate once half of its lifetime is over, if
		you own its directory.

	*list* [_USER_]
		List the certificates of invited users, with the ID of the invitation, and the host name and address that the machine had
		when it joined.

	*revoke* *node*|*user* _NAME_
		Revoke all certificates for this name that the CA has recorded in its _issued.crt_, or that a node has issued or renewed. The
		name's open invitations end too. In a cluster that *init* has created, run the command as root on any member; it takes effect
		on all. An unknown name fails with NotFound, and a node that the majority needs with CompareFailed, unless *--force* is given.
		Without *--authority*=, the command refuses an option or a variable that selects another cluster than this machine's.

		The command also updates the CA's certificate revocation list (CRL), _ca.crl_. If no cluster has recorded the revocation, the
		exit status is 7: copy that file to each node, and reload the nodes; see _reference/revocation.md#when-a-crl-is-needed_.

	*revoke* *invitation* _ID_
		Revoke only the certificate that one machine of a user has got with this invitation.

	*revoke* [_FILE_]
		Revoke the certificate in this file in the same way. If the certificate is renewed automatically, all its renewals are
		revoked too.

	*update-crl*
		Add the cluster's revocations to the CA's _ca.crl_ on this member. Run it before you save the CA, or before a downgrade.

	*rotate* [_KEY_...]
		Replace the CA of a cluster that *init* has created. Run this as root on a member. After you confirm, all members trust a
		new CA, users renew their certificates, the members renew theirs, and the old CA is dropped. Administrators on other
		machines must be invited again, and open invitations become invalid. The command waits up to *--timeout*= for each member,
		and by default a minute for the users. If it gives up, run it again. Each _KEY_ is the hash of a member's public key, as
		*show* prints it. If any _KEY_ is given, every other member must have one of these keys. The output is like that of *init*.

		If the CA has expired, run it on each member; see _guide/certificates.md#an-expired-ca_.

	*show* [_FILE_...]
		Show the subject, issuer and expiry date of certificates and signing requests. If _FILE_ is a node's certificate and the
		node has since renewed it, show the certificate that the node uses. On a terminal and in JSON, the output also has a hash of
		the public key.

	*sign*, *install*, *revoke* and *show* read standard input if _FILE_ is omitted or "-".

	A node's files are in _/etc/raftkv/NAME_, and yours are in _$RAFTKV\_TLS_ or _~/.config/raftkv_. _tls.key_ is the key, _tls.crt_
	the certificate, and _ca.crt_ contains the trusted CAs. A CA's directory contains _ca.key_ and _ca.crt_. Node keys are readable
	by the group _raftkv_, and other keys only by their owner.

	The JSON output has the array _certificates_, whose objects have _file_, _kind_, _signed_, _name_, _addresses_, _issuer_, _from_,
	_until_, _ends\_soon_ and _key_. *request* and *sign* always print PEM.

	*--address*=_HOST_,...
		Host names and IP addresses of the node. _localhost_, _127.0.0.1_ and _::1_ are always included. Can be repeated.

	*--days*=_NUMBER_
		Validity period. Default: 365, or 3650 for a CA. Without *--directory*=, *node* and *renew* _NODE_ default to the
		node's _CertificateLifetimeSec_=. A certificate never expires later than its CA.

	*--authority*=_DIR_
		Directory of the signing CA. Default: _/etc/raftkv/authority_.

	*--directory*=_DIR_
		Directory of the key and certificate files, instead of the defaults above.

	*--follow*
		With *renew*: keep running, and renew the user certificate whenever half of its lifetime is over. Failures are logged and
		retried. The system and user unit _raftkv-renew@DIR.service_ runs this; escape _DIR_ with *systemd-escape --path*.
		If the directory gets a new owner or is replaced, the command exits with status 1, and the unit starts it again.

	*--force*
		Replace existing files. For *rotate*: when the wait is over, continue without the users who have not renewed their
		certificates, and remove the members that are down. Also continue if the members have different CRLs.

	*--stolen*
		For *rotate*: renew no user's certificate, since a thief could have forged it. With *--yes*, each other member's _KEY_ is required.

	*--yes*
		For *rotate*: do not ask for confirmation. Required if standard input is not a terminal.

	*--name*=_NAME_
		For *rotate*: the name of this machine's node, if it has several.

## Help

*help* [_COMMAND_ [_ACTION_]]
	Lists the commands and global options, or describes one command or action and gives examples. *help more* lists the commands that
	are rarely needed.

The command names of etcdctl, such as *del*, *endpoint status* and *snapshot save*, are not accepted. The error names the equivalent.

# OPTIONS

The global options below can appear before or after the command. A command's own options must follow it.

A value follows its option after "=" or as the next word. Use "=" if the value starts with "-". Repeating a setting such as
\--timeout prints a warning, and the last value is used. Repeating an option that selects keys, input or a condition, such as --prefix,
is an error. An option that would have no effect causes a warning, or an error if ignoring it would change the result.

*--endpoints*=_HOST:PORT_,...
	Nodes to connect to over TCP, in order, separated by commas or spaces.

*--bus*=_BUS_
	Connect to a local node over D-Bus: _system_, _session_, or a bus address such as _unix:path=/run/raftkv/bus_. Requires
	*--node*=. The output is the same as over TCP, except that *stats* omits units and descriptions.

*--node*=_NAME_
	Name of the node on D-Bus.

*--output*=_FORMAT_
	_table_ (default), or _json_ for one JSON document per line. 64-bit integers are JSON numbers. A key or value that is not UTF-8
	is encoded in base64, and its member name ends in "\_base64". Short form: *-o* _FORMAT_.

*--timeout*=_SECONDS_
	Time limit, from 0.001 to 3600. Default: 20. Units from *systemd.time*(7) are accepted: _500ms_, _5s_, _1min 30s_.
	For *list*, the default applies to each page, and a given limit to the whole list. A slow line extends the default.
	Over D-Bus, a write that the leader has not confirmed after 20 s fails with an unknown outcome even if the limit is longer,
	because it cannot be sent again.

*--user*=_NAME_
	Log in as this user, with a password. Default: $RAFTKV_USER. Over D-Bus, your Unix user ID identifies you instead.

*--password-file*=_PATH_
	Read the password from the first line of this UTF-8 file. Default: $RAFTKV_PASSWORD_FILE, or prompt on the terminal. Without TLS, a
	node accepts passwords only from its own machine, unless _PlainPasswords_= is enabled in *raftkv.conf*(5).

*--cacert*=_PATH_
	Use TLS with the CAs in this file, instead of the files of $RAFTKV_TLS. The node's certificate is checked as etcdctl does it,
	and TLS 1.2 is allowed. Default: $RAFTKV_CACERT, or with *--cert*= the system's CAs.

*--cert*=_PATH_
	Present this client certificate. Default: $RAFTKV_CERT.

*--key*=_PATH_
	The private key of that certificate. Like every key file, it must not be world-readable, unless it is on a read-only tmpfs, as
	the secrets of a container are. Default: $RAFTKV_KEY_FILE.

*--cluster*=_NAME_
	Use the cluster that you have joined under this name; see NAMED CLUSTERS in *raftkv-client.conf*(5). Confirmations and
	recommended commands then name it. *--endpoints*= may only choose among that cluster's endpoints. Cannot be used with
	*--config*=, *--bus*=, *--directory*= or *--name*=. Default: $RAFTKV_CLUSTER, unless one of those four is given.

*--config*=_FILE_
	Read this file instead of the default ones of *raftkv-client.conf*(5), or no file for _none_. Default: $RAFTKV_CONFIG.

*--no-pager*
	Do not send long output through a pager; see *PAGER*.

*--no-ask-password*
	Fail instead of prompting for the password of *--user*=, and do not let polkit prompt for one.

*--help*
	Show help.

*--version*
	Show the version.

# PAGER

On a terminal, the output of commands that show keys, lists, statistics or help, and that of *--dry-run*, goes through a pager if it
does not fit on the screen. There is no pager in a pipe, in the background, with *--raw*, or if _$TERM_ is unset or _dumb_.

The pager is _$RAFTKV\_PAGER_, _$PAGER_, or the first of *less*, *pager* and *more* that is installed. The variables may include
arguments. An empty value or _cat_ turns the pager off. *less* gets the options in _$RAFTKV\_LESS_, by default _FRSXMK_, instead of
those in _$LESS_. Under *sudo*, *doas* or *pkexec*, only *less* is used, in its secure mode, so that it cannot run commands.

If you quit the pager before the command has finished, the command ends by SIGPIPE. Output that you have not read yet waits in a
temporary file, as for *list*.

# COMPLETION

bash and zsh complete commands, options, members, and keys. A key is completed up to its next slash, from a stale read with the
connection options that are already on the line. You must be allowed to read all keys that start with what you have typed. Completion never
prompts for a password, and gives up within a second. It offers up to about 1,000 keys and folders, and leaves out keys that are not text.

# TIMES

A _TIME_ has one of these forms, which include those of *journalctl --since*, and must not be in the future:

- "10 min ago", "an hour ago" or -10min, with the units s, min, h, d, w, M and y, or their names
- now, today, yesterday or "last Friday"; all but the first mean midnight, unless a time of day follows
- "2026-03-01 14:30:05" or "yesterday 2:30 PM" in the local time zone; the seconds, the time or the date may be omitted
- the same followed by an offset, an abbreviation such as UTC or CEST, or a zone such as Europe/Rome
- what *date*(1) prints in English, also with *-R* or *-Ins*, and the timestamps of common logs, such as "2026/03/01 14:30:05,123"
- "Mar 01 14:30:05", as the journal prints it, also with a weekday or a year; a month that is still to come is last year's
- 20260301T133005Z, as in the names of an archive's files
- @1772371805, in seconds since the epoch

Ambiguous times are refused: a date such as 03/04/2026, the abbreviations CST, IST and AST unless the local zone uses them, and a time
without an offset that a change of the clocks has repeated or skipped.

A time stands for the revision that includes all changes made before that second, by the leader's clock. raftkvctl prints this
revision on standard error. The command fails with Compacted if the time is before the start of the history, or before the leader's
clock was last set. If this machine's clock differs from the leader's, a time is refused unless it selects the same revision by both
clocks. In a transaction, *--revision*= also takes a time.

# TRANSACTIONS

A transaction consists of comparisons followed by operations, one per line. If all comparisons are true, the operations run in order.
If one is false, the operations after the line *otherwise* run instead, and the exit status is 3. If there are no such operations,
the transaction fails with CompareFailed and changes nothing.

*if* _KEY_ *exists*, *if* _KEY_ *absent*
	Tests whether the key exists.

*if* _KEY_ _FIELD_ _RELATION_ _VALUE_
	_FIELD_ is *value*, *version* (the number of writes since the key was created), *create_revision* or *modify_revision*.
	_RELATION_ is *=*, *!=*, *<* or *>*. For a key that does not exist, the numeric fields are 0 and every comparison of the value
	is false.

*put* _KEY_ _VALUE_ [*--previous*] [*--lease*=_ID_]

*get* _KEY_ [*--revision*=_N_]

*delete* _KEY_ [*--previous*], *delete --prefix*=_PREFIX_, *delete --from*=_KEY_ *--to*=_KEY_

*list* [_PREFIX_] [*--from*=_KEY_] [*--to*=_KEY_] [*--reverse*] [*--limit*=_NUMBER_] [*--keys-only*] [*--count*] [*--revision*=_N_]
	These work like the commands of the same name. The limit is 128 comparisons, and 128 operations in each branch. A key that a branch
	puts must not be put again or deleted in it.

Words are separated by spaces. Use double quotes around a word that contains spaces, is empty, or starts with "--". The escapes are
\\\\, \\n, \\r, \\t, \\x followed by two hexadecimal digits, and \\" inside quotes. Lines that start with "#" are comments.

Blank lines are ignored, but *txn* refuses one that would start the failure branch in etcdctl, unless there is a line *otherwise*.
It also refuses a word in single quotes.

The JSON format is an object with the arrays _compares_, _operations_ and _otherwise_:

```
{ "compares": [ { "key": "greeting", "version": 2, "relation": "<" }, { "key": "lock", "exists": false } ],
  "operations": [ { "put": { "key": "lock", "value": "me" } }, { "get": { "key": "greeting" } } ],
  "otherwise": [ { "get": { "key": "lock" } } ] }
```

An operation's members are _key_, _value_, and its options with "-" replaced by "\_". The default _relation_ is "=".

# ENVIRONMENT

These variables override *raftkv-client.conf*(5).

When *raftkvctl* runs a command, as *lock* does, it passes its endpoints and credentials to that command in these variables. The
command may start a second *raftkvctl*, called the child below; the first one is the parent.

The child's own settings take precedence over the inherited ones. Its own settings are its options, the variables that the command has
changed, and a configuration file that the command selects. To select a file, use *--config*=, or change _$RAFTKV\_CONFIG_,
_$XDG\_CONFIG\_HOME_, _$CREDENTIALS\_DIRECTORY_ or _$HOME_. Changing _$HOME_ to the home directory of the child's account does not count
as selecting a file, because *runuser* and *sudo* make that change by themselves.

The child also drops some inherited settings:

- If the child's configuration file names none of the parent's endpoints, the child drops the credentials that came from the
  parent's options and files. If the child is only given *--endpoints*=, it keeps those credentials.
- With *--config=none*, the child drops those credentials and the endpoints, but only if the parent's endpoints came from a file.
- If the child names another user or certificate, it drops the parent's login.

*leave*, *recover* and *certificate rotate* act on this machine. They refuse to run if a variable selects another cluster. *leave*
also refuses to run if a variable selects another node or another user's files. To proceed, name the target with *--name*= or, for
*leave*, *--directory*=.

Of these variables, *init* and *join* use only _$RAFTKV\_TLS_, and *join* also _$RAFTKV\_CLUSTER_, with which it refuses a
node's token. If root has the _$HOME_ of another user, as under *sudo -E*, the
certificate of _admin_ goes to root's own home, unless _$HOME/.config/raftkv_ exists.

_RAFTKV_CLUSTER_
	The default for *--cluster*=. It is an error if it is empty, or if _RAFTKV_ENDPOINTS_ or _RAFTKV_CONFIG_ also selects a cluster.

_RAFTKV_ENDPOINTS_
	The default for *--endpoints*=. Ignored with *--bus*=.

_RAFTKV_INHERITED_
	Records which variables a command has inherited from *raftkvctl*. Do not set it yourself.

_RAFTKV_MEMBERS_FILE_
	*lock*, *elect*, *proxy* and *watch* set this variable for their command. The file that it names lets *raftkvctl* and *libraftkv*(3) find
	members that have joined after the command started, as long as the Unix user and _$RAFTKV\_ENDPOINTS_ are unchanged. Do not set
	it yourself.

_RAFTKV_USER_, _RAFTKV_PASSWORD_FILE_
	The defaults for *--user*= and *--password-file*=. Ignored with *--bus*=.

_RAFTKV_CACERT_, _RAFTKV_CERT_, _RAFTKV_KEY_FILE_
	The defaults for *--cacert*=, *--cert*= and *--key*=. Ignored if _RAFTKV_TLS_ is set. If _RAFTKV_KEY_FILE_ is not set, its
	earlier name _RAFTKV_KEY_ is read. For the command of *watch*, however, _RAFTKV_KEY_ is the key that has changed, and the path
	of the private key is in _RAFTKV_KEY_FILE_.

_RAFTKV_PAGER_, _PAGER_, _RAFTKV_LESS_
	See *PAGER*.

_VISUAL_, _EDITOR_
	The editor for *edit*.

_RAFTKV_CONFIG_
	The default for *--config*=.

_RAFTKV_TLS_
	The directory that contains your key, your certificate and the trusted CAs. For the default, see _TLS_= in
	*raftkv-client.conf*(5). TLS is used if these files exist. The value _no_ disables TLS.

# EXIT STATUS

[[ *Status*
:[ *Meaning*
|  0
:  success
|  1
:  no node could be reached, or another local failure
|  2
:  invalid command line or configuration
|  3
:  *txn*: a comparison failed and the *otherwise* branch ran
|  4
:  *lock*, *elect*: the lock was lost and the command was stopped
|  5
:  *lock*, *elect*: the lock was not acquired in time
|  6
:  *verify*: the data of a member differs; *diff*: there are differences; *rollout*, *push --wait*: a machine is not current
|  7
:  a part of the job was left out, as the output says: keys were skipped, a member was not checked, or a step is left to you
|  11
:  InvalidArgument: the request or input is invalid
|  12
:  NotFound: no such key, lease or member
|  13
:  AlreadyExists: a name, ID or address is already in use
|  14
:  CompareFailed: a condition was false
|  15
:  NoLeader: no leader was found in time; nothing was changed
|  16
:  NotLeader: the node lost leadership; nothing was changed
|  17
:  Timeout: no response in time; a write may or may not take effect
|  18
:  TooLarge: a key, value or request exceeds its limit
|  19
:  Busy: a user's share, or a limit on leases or concurrent work, was reached; nothing was changed
|  20
:  NoSpace: too few voters have free disk space, or the write would exceed _QuotaBytes_=
|  21
:  Compacted: the requested revision is no longer retained
|  22
:  Unavailable: the node cannot serve the request now; a write may or may not take effect
|  23
:  Unauthenticated: a login or TLS is required, or the user name or password is invalid
|  24
:  PermissionDenied: the user is not allowed to do this; the message names any allowed part of a range
|  25
:  ConfigurationConflict: the configuration index is not the expected one
|  26
:  WouldLoseQuorum: the change would leave too few live voters
|  27
:  Unsupported: a node does not support the request or one of its options
|  28
:  Internal: a bug or a disk failure; see the node's journal
|  29
:  SessionEnded: an earlier attempt of the write may or may not have taken effect

If the outcome of a write is unknown, the message says so, and the status is 17, 22, 28 or 29. A command that fails after it has
already written, as *import*, *push* and *revert* can, exits with 22 instead of 15, 16 or 19.

A lack of file descriptors, processes or memory counts as temporary. *watch* and *lock* wait until they can start their command. If
such a shortage keeps *raftkvctl* from reading a configuration file, it exits with 1 instead of 2, so that systemd restarts its unit.

*lock* and *elect* pass on the exit status of their command, which can be any of these values.

# EXAMPLES

Write a key and read it:

```
$ raftkvctl put greeting hello
revision 8
$ raftkvctl get greeting
hello
```

Show a key and its metadata as JSON:

```
$ raftkvctl --output=json get greeting
{ "key": "greeting", "value": "hello", "create_revision": 8, "modify_revision": 8, "version": 1, "revision": 9 }
```

Use the exit status in a script:

```
$ raftkvctl get nothing || echo "status $?"
raftkvctl: NotFound: There is no such key at revision 10.
status 12
```

Store a file as a value:

```
$ raftkvctl put --file=/etc/hostname hosts/this
revision 12
$ raftkvctl list --keys-only hosts/
hosts/this
```

Take a backup and verify it:

```
$ raftkvctl backup saved.raftkv
index 14, 2 keys with 32 bytes, of cluster 8d1b1f06c5a5f10e, written by raftkv 0.14.0, taken 2026-12-01T03:00:00Z
$ raftkvctl check saved.raftkv
index 14, 2 keys with 32 bytes, of cluster 8d1b1f06c5a5f10e, written by raftkv 0.14.0, taken 2026-12-01T03:00:00Z
```

Create a key only if it does not exist, then delete by prefix:

```
$ raftkvctl put --if-absent printers/1 me
revision 15
$ raftkvctl put --if-absent printers/1 you || echo "status $?"
raftkvctl: CompareFailed: The condition does not hold: the key exists.
status 14
$ raftkvctl delete --prefix=printers/
deleted 1 key
```

Export and import keys:

```
$ raftkvctl list --output=json hosts/ > hosts.json
$ raftkvctl import hosts.json
imported 1 key
```

See what has changed since a revision:

```
$ raftkvctl watch --from-revision=8 greeting | head -n 1
8	put	greeting	hello
```

Change two keys atomically if the first still has the expected value:

```
$ printf '%s\n' 'if greeting value = hello' 'put greeting "good morning"' 'delete hosts/this' | raftkvctl txn
revision 17
deleted
$ printf '%s\n' 'if greeting value = hello' 'delete greeting' otherwise 'get greeting' | raftkvctl txn || echo "status $?"
good morning
status 3
```

Run a command on one machine at a time, and write a key that expires after a minute unless its lease is renewed:

```
$ raftkvctl lock report -- sh -c 'echo "$RAFTKV_LOCK_NAME is mine"'
report is mine
$ raftkvctl put hosts/web1 ready --lease=$(raftkvctl lease grant 60)
revision 24
```

Create an administrator, then turn on access control by creating the role:

```
$ echo 'correct horse' > password
$ raftkvctl user set alice admin
raftkvctl: warning: role admin does not exist, and grants nothing until it is created.
revision 28
$ raftkvctl user password alice --file=password
revision 29
$ raftkvctl role set admin administer
revision 30
$ raftkvctl --user=alice --password-file=password whoami
USER   ROLES  ADMINISTERS
alice  admin  yes
$ raftkvctl --user=alice --password-file=password auth disable
revision 31
```

Create a CA and certificates for a node and a user. To use the default locations, run as root and omit *--directory*= and *--authority*=:

```
$ raftkvctl certificate authority --directory=authority
FILE              KIND       NAME               UNTIL       ISSUER             ADDRESSES
authority/ca.crt  authority  raftkv 2026-12-21  2036-12-18  raftkv 2026-12-21  -
$ raftkvctl certificate node nodeA --address=db1.example --authority=authority --directory=nodeA
FILE           KIND  NAME   UNTIL       ISSUER             ADDRESSES
nodeA/tls.crt  node  nodeA  2027-12-21  raftkv 2026-12-21  db1.example,localhost,127.0.0.1,::1
$ raftkvctl certificate user alice --authority=authority --directory=alice
FILE           KIND  NAME   UNTIL       ISSUER             ADDRESSES
alice/tls.crt  user  alice  2027-12-21  raftkv 2026-12-21  -
```

# SEE ALSO

*raftkv*(7), *raftkv-client.conf*(5), *raftkvd*(8), *raftkv.conf*(5), *org.raftkv1*(5)

Pages such as _guide/recovery.md#lost-majority_ are in _/usr/share/doc/raftkv-client/docs_.
