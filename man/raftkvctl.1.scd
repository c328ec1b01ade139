raftkvctl(1)

# NAME

raftkvctl - read, write and administer a raftkv cluster

# SYNOPSIS

*raftkvctl* [_OPTION_...] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*raftkvctl* sends requests to a node of a raftkv cluster, over TCP or over D-Bus. Every node answers them all: what only the leader
can do is forwarded to it. See *raftkv*(7) for what a cluster is.

Without options it asks the node that listens on 127.0.0.1:4711. Of several endpoints it tries the next one when a machine does not
accept the connection within 2 s, or when the last node reported that it did nothing. When a node does not answer within 2 s, *get*,
*list*, *status*, *members*, *verify-leader* and *health* are sent to the next one.

*put*, *delete*, *txn* and *import* are sent again in the same way, and still take effect once: a write belongs to a session, by
which the cluster recognizes one that it has already carried out. A session costs a write of its own, about as much time as
*raftkvctl* needs to start; for many keys use *txn* or *import*, which need one session. Over D-Bus, and while some members do not
support sessions, a write whose outcome is unknown is reported as such and not sent again. Changes of the membership never are.

On a terminal, commands that take long show their progress, and control characters in values and messages are escaped. In a pipe the
output is plain and always has the same form.

# COMMANDS

## Keys

A key has 1 to 4096 bytes, a value up to 4 MiB, any bytes. An argument that begins with "-" goes behind "--", unless it is a number.

*put* _KEY_ _VALUE_
	Sets the key, and prints the revision of this write. Answered once a majority of the voters has it on disk. With "-" the
	value is read from standard input.

	*--file*=_PATH_
		Read the value from this file.

	*--if-absent*
		Refuse unless there is no such key. When a condition does not hold, it is CompareFailed, and nothing happens. A put
		takes one condition.

	*--if-revision*=_REVISION_
		Refuse unless this write was the last one of the key.

	*--if-value*=_VALUE_
		Refuse unless the key has this value.

	*--previous*
		Show what the key was before, too. As JSON: the member _previous_, which is null when there was no such key.

	*--lease*=_ID_
		Delete the key when this lease ends. Without it a key stays, also when it had a lease before.

*get* [_KEY_]
	Prints the value alone and a newline, so that scripts can use it. On a terminal a value that is not text is shown with
	escapes. It sees every write that was acknowledged before.

	*--raw*
		Print the value without a newline, and never escaped.

	*--stale*
		Let the asked node answer from its own, perhaps old, state. Needs no leader and no majority.

	*--min-revision*=_REVISION_
		Wait until the state that answers has this write. With *--stale* one reads so what one has written, from any node.

	*--prefix*=_PREFIX_
		Do what *list* _PREFIX_ does, instead of printing the value of a key. It takes the options of *list* then:

	*--from*=_KEY_
	*--to*=_KEY_
	*--reverse*
	*--limit*=_NUMBER_
	*--keys-only*
	*--count*

*delete* [_KEY_]
	Deletes the key. It is no error when there is none. Instead of a key it takes *--prefix*=, or *--from*= with *--to*=: then it
	deletes all those keys at once, however many there are, and prints how many there were: "at least" so many, when *--timeout*=
	was too short to count them all. They are deleted then, too.

	*--if-revision*=_REVISION_
		Refuse unless this write was the last one of the key.

	*--previous*
		Show what the key was before, too.

	*--prefix*=_PREFIX_
		All keys that begin with this.

	*--from*=_KEY_
		Start at this key, or the first one after it.

	*--to*=_KEY_
		End before this key.

*list* [_PREFIX_]
	Lists the keys that begin with _PREFIX_, or all, in the order of their bytes. A long list is read in pages; a later page may
	show later writes. When *--limit*= cuts the list, its JSON has the member _next_ (or _next\_base64_): the key that *--from*=
	takes for the next page, or *--to*= with *--reverse*. On a terminal the last line shows that option.

	*--min-revision*=_REVISION_
		Wait until the state that answers has this write.

	*--stale*
		Let the asked node answer from its own, perhaps old, state.

	*--from*=_KEY_
		Start at this key, or the first one after it.

	*--to*=_KEY_
		End before this key.

	*--reverse*
		Show the last keys first.

	*--limit*=_NUMBER_
		Show at most this many.

	*--keys-only*
		Leave the values out. Into a pipe it prints one key a line, with escapes where a key is not text.

	*--count*
		Only say how many there are.

*txn*
	Carries out several operations at once, with no other write in between, or none of them. It reads them from standard input, a
	line each, or as JSON; *TRANSACTIONS* below has both forms. Prints of each operation what the command of its name
	prints. As JSON: one object with _revision_, _succeeded_, and the array _results_, in which each result is below the name of its
	operation.

	*--file*=_PATH_
		Read from this file instead.

*import* _FILE_
	Writes the keys and values that *list --output=json* has printed into _FILE_, or for "-" those from standard input, and prints how
	many there were. Keys that exist get the value of the list, and keys that the list does not have stay as they are. Keys
	that have a lease in the list are left out, such as those of locks: without their owner they would stay for good.

	A file is checked to its end before anything is written; from a pipe, what was read before a mistake is written. *--timeout*=
	holds for each answer of the node. Over D-Bus, too, a part whose outcome is unknown is sent again: it puts the same values.

	*--skip*=_NUMBER_
		Leave out so many keys from the beginning. An import that ended too early says with which number it goes on.

*watch* [_KEY_...] [-- _COMMAND_...]
	Follows the changes of these keys, and of those that *--prefix*=, *--from*= and *--to*= give, which are others. Prints a line
	for each change as soon as it comes, with tabs between its parts: the revision, *put* or *delete*, the key, the value, and
	with *--previous* the value that the key had before. As JSON each line is an object with _event_, _revision_ and _key_; that
	of a put also has _value_, _create_revision_, _version_ and, where the key has a lease, _lease_, and with *--previous* each has
	_previous_. A previous value that is no longer retained is left out. That of a delete by the end of a lease has
	_ended\_lease_.

	It follows one node. When that fails, does not answer or is cut off from the others, it continues at the next endpoint, and no
	change is lost or comes twice. With *--bus*= there is one node, and it continues when that is back. SIGINT, SIGTERM and a closed
	output end it with status 0. When no endpoint has answered for the time of *--timeout*=, it ends with the status of the error,
	and prints from which revision it can continue. The status is 21 when the next changes are no longer retained: then *list* the
	keys again, and watch from behind the revision of that list.

	With _COMMAND_ it runs that for each change in turn, instead of printing it:

	```
	raftkvctl watch --prefix=hosts/ -- sh -c 'echo "$RAFTKV_KEY is now $RAFTKV_VALUE"'
	```

	The environment has RAFTKV_EVENT (*put* or *delete*), RAFTKV_REVISION, RAFTKV_KEY, RAFTKV_VALUE, and RAFTKV_PREVIOUS for the
	value before. A value with a zero byte, or of more than 64 KiB, can't stand there, and is left out; a key with a zero byte is
	in RAFTKV_KEY_BASE64. Standard input has the value, whatever it is, or the JSON object with *--output=json*. A command that
	fails is reported, and the watch goes on.

	*--prefix*=_PREFIX_
		All keys that begin with this; all there are when it is empty.

	*--from*=_KEY_
		Start at this key, or the first one after it.

	*--to*=_KEY_
		End before this key.

	*--from-revision*=_REVISION_
		Begin with the changes of this revision, not with those to come.

	*--previous*
		Show what the key was before, too.

	*--keys-only*
		Leave the values out.

## Leases

*lease* _ACTION_ [_SECONDS_|_ID_]
	A lease lives as long as it is renewed within its time to live. Keys that were put with it are deleted when it ends, all at
	once. The _ACTION_ is one of

	*grant* _SECONDS_: grants one that lives so long, 1 s to 30 days, and prints its id.++
*renew* _ID_: gives it its whole time again; NotFound when it has ended.++
*revoke* _ID_: ends it now, and prints how many keys it had.++
*show* _ID_: shows it, with the first 1,000 of its keys.++
*list*: shows all.

## Users and roles

Without a role everyone may do everything. From the first one on a request needs a user, and one of his roles has to allow it.

*user* _ACTION_ [_ARGUMENT_...]
	Makes, changes and shows users.

	*--account*=_ID_
		With *set*: the id of his account on the machines of the nodes, by which they know him over D-Bus.

	*--file*=_PATH_
		With *password*: read it from the first line of this file, or for "-" of standard input. Otherwise it is asked for.

	The _ACTION_ is one of

	*set* _NAME_ [_ROLE_...]: makes a user, or replaces his roles and his account.++
*password* _NAME_: gives him a password, or another one; who has logged in with the old one is nobody from then on.++
*token* _NAME_: the same with a random password, for a program, which is printed this once. Nodes check it much faster.++
*remove* _NAME_: removes him. His leases end when their time is over.++
*list*: shows all.

*role* _ACTION_ [_ARGUMENT_...]
	Makes, changes and shows roles. A role has permissions: *read:*_PREFIX_, *write:*_PREFIX_ and *read-write:*_PREFIX_, for the
	keys that begin so, and for all when the prefix is empty; and *administer*, for everything: all keys, the members, users and
	roles. A change after which nobody could administer is CompareFailed: first make a user who has the role and a password, then
	the role. The _ACTION_ is one of

	*set* _NAME_ _PERMISSION_...: makes a role, or replaces its permissions.++
*remove* _NAME_: removes it.++
*list*: shows all.

*whoami*
	Shows the user that the node takes you for, his roles, and whether he may do everything.

## Locks and elections

These work over TCP only. _NAME_ has no "/".

*lock* _NAME_ -- _COMMAND_...
	Waits until nobody else has the lock _NAME_, runs the command, and ends with its exit status, or with 128 and the number of the
	signal that ended it. Who asked first gets the lock first. *raftkvctl list locks/*_NAME_*/* shows who has it and who waits:
	the host, the process id of *raftkvctl*, and the command without its arguments.

	The command has in its environment RAFTKV_LOCK_NAME, RAFTKV_LOCK_KEY, the key of this holder, and RAFTKV_LOCK_TOKEN: a number
	that is higher each time the lock changes hands. What the command writes to can refuse a number that is lower than one that it
	has seen: _/usr/share/doc/raftkv-client/examples_ has a store that does, and a unit that runs on one machine at a time.

	The lock has a lease, which is renewed at whichever endpoint answers. When nothing confirms it any more, the command and all of
	its process group get SIGTERM after two thirds of the time to live, and SIGKILL after five sixths, before anybody else can
	get the lock; *raftkvctl* ends with 4. When the key of the holder is deleted, or its lease revoked, the command is killed at
	once; also when *raftkvctl* is killed, or stopped for as long as the lease lives.

	Only the token protects from what no program can prevent: a machine, or all of these processes, that is suspended while the lease
	ends, goes on for a moment before the command is killed. A process that has left the group of the command is not ended.

	SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2 are passed on to the process group. When the command has ended, what it
	left running there is killed, and then the lock is free at once.

	*--ttl*=_SECONDS_
		How long the lock is kept without a sign of life, 10 s by default: so long others wait after the machine has failed.
		Less than 5 s gives up the lock when the cluster elects a leader slowly.

	With *--timeout*= it ends with 5 when the lock does not become free within that time; without, it waits as long as it takes.
	It ends with 1 when no node can be reached at first, or none answers for 20 s while it waits.

*elect* _NAME_ [-- _COMMAND_...]
	With *--value*= it is a candidate: it waits until it is elected, and then does what *lock* does. Without a command it prints
	the revision, which is its token, and stays elected until it gets SIGTERM or SIGINT. The keys are below elections/_NAME_/.

	*--value*=_VALUE_
		What others see of the candidate, such as its address.

	*--ttl*=_SECONDS_
		As above.

	*--show*
		Print the value of who is elected. NotFound when nobody is.

	*--follow*
		Print a line for who is elected, and for each new one, until SIGTERM or SIGINT, or until nobody reads it any more.

## Members

*status*
	Shows every member: its role, its state, the term, the revision of its data, how many log entries it lags behind, and
	whether it answers. While states are sent from one member to another, a second table shows how far each has come. When too few
	voters answer for a majority, or none leads, standard error says so; the exit status is 0 even then. Over TCP it also names
	each member that other machines can reach without TLS; in JSON these have _"unprotected": true_.

*health*
	For scripts and load balancers. Ends with 0 when the leader has confirmed with a majority of the voters that it leads, so that
	reads and writes are answered, and else with the status of the error: 15, 17, or 1 when no node could be reached. Waits 5 s,
	unless *--timeout*= is given. As JSON: one object with _healthy_, and with _leader_ and _term_ or _error_ and _message_.

*members* [_MEMBER_]
	Shows the committed membership with the configuration index, which *--expected-index*= of the commands below takes; with
	_MEMBER_ only this one, by its name or its id. An id is 16 hexadecimal digits here and in the journal, and a decimal number on
	D-Bus; either is understood.

	*--stale*
		Let the asked node answer from its own, perhaps old, state.

	*--pending*
		Show the nodes that ask to join instead (_Join_= and _AllowJoin_= in *raftkv.conf*(5)), and how many seconds ago each
		asked this leader first. As JSON: one object with the array _nodes_.

*add-voter* _NAME_ _PEER-ADDRESS_
	Contacts the node that listens for peers at _PEER-ADDRESS_ (_HOST:PORT_), checks that it is _NAME_, adds it as a non-voter,
	lets it catch up, and promotes it. Answered when it is promoted; give it a longer *--timeout*= when there is much data. Asked
	again for a node that is a voter already, it succeeds.

	*--expected-index*=_INDEX_
		Refuse unless the configuration index (see *members*) is this one.

*add-nonvoter* _NAME_ _PEER-ADDRESS_
	The same for a non-voter, which replicates and does not count in majorities. Answered when it is a member; it catches up
	after that. Asked again for a node that is a non-voter already, it succeeds. *add-voter* makes it a voter.

	*--expected-index*=_INDEX_
		As above.

*accept* _NAME_
	Adds the node of this name that asks to join as *add-voter* does, with the address that it says. NotFound when none asks
	the leader now.

	*--nonvoter*
		Add it as a non-voter.

	*--expected-index*=_INDEX_
		As above.

*reject* _NAME_
	Tells the node of this name that asks to join that it is not added. It is no longer listed while it goes on asking this
	leader; *accept* still adds it.

*remove-server* _NAME_
	Removes the member from the cluster. Refused as WouldLoseQuorum when fewer than a majority of the voters that would remain
	answer.

	*--expected-index*=_INDEX_
		As above.

	*--force*
		Begin it even so. It is done, and writes go on, only when enough of the remaining voters answer again. If they never
		do, the cluster is lost. The last voter can't be removed by force either.

*demote-voter* _NAME_
	Makes the voter a non-voter: it goes on replicating, and does not count in majorities. Refused as *remove-server* is.

	*--expected-index*=_INDEX_
		As above.

	*--force*
		As above.

*transfer-leadership* [_NAME_]
	Hands leadership to the named voter, or to one that answers now, and of those to the one that has most of the log. Answered
	when the new leader is known. When the voter does not catch up in time, or the link to it breaks, it is Timeout, and the old
	leader serves on.

*barrier*
	Writes an entry that does nothing to the log, and waits until the leader has applied it: then everything that was proposed
	before is applied too. Prints the index of the entry.

*verify-leader*
	Has the leader confirm with a majority of the voters that it leads, and prints its name and the term.

*operations*
	Lists the operations of the asked node: changes of the membership, transfers of leadership, snapshots and backups that are
	under way, or ended in the last 5 minutes, with how far they have come. Each has a token. On D-Bus it is the decimal number at
	the end of the operation's path; the path is understood here, too, and there the 16 digits that this shows.

*await* _TOKEN_
	Waits until the operation of this token, on the asked node, has ended, and ends as the command that began it: it prints the
	same, or fails with the same error. Of a backup it says that all of it was read. Give it a longer *--timeout*= for what takes
	longer than 20 s.

*cancel* _TOKEN_
	Whoever waits for the operation is told that it was cancelled. What waited for a leader does not happen. What was begun goes
	on: *remove-server* takes back an addition that is under way. A backup ends.

## State

*stats*
	Shows what the asked node has counted and measured since it started: raft, log, state, snapshots, requests and connections.
	*org.raftkv1*(5) lists the names, units and meanings. As JSON it is one object with a number for each name, or, for
	latencies, an object with _count_, _mean_, _maximum_, _p50_, _p90_, _p99_ and _p999_.

*snapshot*
	Flushes the state of the asked node, and drops what of its log the state holds, but for the trailing entries. A node does so
	by itself when enough has gathered (see *raftkv.conf*(5)). Prints the index up to which the state holds the log, and how long
	it took.

*backup* _FILE_
	Reads the whole state of the asked node at one index, while writes go on, into _FILE_, or for "-" to standard output. The
	state of a follower may lag behind: the index is shown, and everything up to it is in the backup. _FILE_, or what it leads to
	as a symbolic link, is replaced when the backup is complete and on the disk; only its owner may read it. *--timeout*= holds
	for each answer of the node. *raftkvd*(8) makes a new cluster of a backup.

*check* _FILE_
	Reads the backup in _FILE_, or for "-" from standard input, to its end, checks every byte of it, and shows what it holds.
	Asks no node. A damaged one is InvalidArgument.

## Certificates

*certificate* _ACTION_ [_ARGUMENT_...]
	Makes the keys and certificates with which nodes and users know each other by mutual TLS. Asks no node. The _ACTION_ is one of these:

	*authority* [_NAME_]
		Make an authority, which signs all others.

	*node* _NAME_
		Make the key and the certificate of a node.

	*user* _NAME_
		Make those of a user.

	*request* *node*|*user* _NAME_
		Make a key, unless there is one, and print a request for a certificate.

	*sign* [_FILE_]
		Sign a request, and print the certificate with the authority behind it. Standard error says for whom it is.

	*install* [_FILE_]
		Check a certificate, and put it beside its key. The authorities behind it are added to those that are trusted there.

	*renew* [_NODE_]
		Replace the certificate of a node, or your own, by a new one with the same names, for the same key.

	*show* _FILE_...
		Show for whom certificates and requests are, from whom, and until when.

	Without _FILE_, or with "-", it is standard input. The files of a node are in _/etc/raftkv/NAME_, and yours in _$RAFTKV\_TLS_ or _~/.config/raftkv_:
	_tls.key_ is the key, _tls.crt_ the certificate, and _ca.crt_ has the authorities that are trusted. An authority has _ca.key_ and _ca.crt_. The group
	_raftkv_ can read the keys of nodes; all others can be read by their owner alone. When less than a tenth of a certificate's life is left, standard error says so.

	As JSON: one object with the array _certificates_, whose objects have _file_, _kind_, _signed_, _name_, _addresses_, _issuer_, _from_, _until_ and
	_ends\_soon_. *request* and *sign* print PEM even then.

	*--address*=_HOST_,...
		Host names and addresses at which the node is reached. _localhost_, _127.0.0.1_ and _::1_ always are among them. May stand there several times.

	*--days*=_NUMBER_
		How long the certificate is valid: 365, and that of an authority 3650, by default. None ends later than that of its authority.

	*--authority*=_DIR_
		The directory of the authority that signs, _/etc/raftkv/authority_ by default.

	*--directory*=_DIR_
		Use this directory instead of those above.

	*--force*
		Replace files that are there.

## Help

*help* [_COMMAND_]
	Shows what commands and options there are, or the help of one command.

# OPTIONS

These stand before or after the command.

*--endpoints*=_HOST:PORT_,...
	Nodes to ask over TCP, in this order. Spaces may stand between them, too.

*--bus*=_BUS_
	Ask a node of this machine over D-Bus: _system_, _session_, or the address of a bus such as _unix:path=/run/raftkv/bus_.
	All commands answer as over TCP, but *stats* leaves out units and meanings, which are in *org.raftkv1*(5).
	Needs *--node*=.

*--node*=_NAME_
	The node to ask over D-Bus.

*--output*=_FORMAT_
	Also *-o* _FORMAT_. _table_ (the default) or _json_: one JSON document on a line of its own. Numbers of 64 bits are JSON
	numbers; a key or value that is not UTF-8 is in base64, under a name that ends with "\_base64".

*--timeout*=_SECONDS_
	Give up after this time: 0.001 to 3600, 20 by default. Units are those of *systemd.time*(7): _500ms_, _5s_, _1min 30s_.

*--user*=_NAME_
	The user to be, who has a password; also in the variable RAFTKV_USER. Over D-Bus your account says who you are.

*--password-file*=_PATH_
	The file whose first line is the password; also in RAFTKV_PASSWORD_FILE. Otherwise it is asked for on the terminal. Without TLS a node
	takes passwords only from its own machine, unless _PlainPasswords_= allows others (*raftkv.conf*(5)).

*--help*
	Show what commands and options there are.

*--version*
	Show the version.

# TRANSACTIONS

*txn* reads compares and operations, in this order. All operations are carried out, in their order, when all compares hold. When one
does not, those behind the line *otherwise* are, and the exit status is 3; without such operations it is CompareFailed, and
nothing happens.

*if* _KEY_ *exists*, *if* _KEY_ *absent*
	There is such a key, or there is none.

*if* _KEY_ _WHAT_ _RELATION_ _VALUE_
	_WHAT_ is *value*, *version* (the number of writes since the key was made), *create_revision* or *modify_revision*, the
	revisions of its first and last write. _RELATION_ is *=*, *!=*, *<* or *>*. The numbers of a missing key are 0; no comparison
	with its value holds.

*put* _KEY_ _VALUE_ [*--previous*] [*--lease*=_ID_]

*get* _KEY_

*delete* _KEY_ [*--previous*], *delete --prefix*=_PREFIX_, *delete --from*=_KEY_ *--to*=_KEY_

*list* [_PREFIX_] [*--from*=_KEY_] [*--to*=_KEY_] [*--reverse*] [*--limit*=_NUMBER_] [*--keys-only*] [*--count*]
	These do what the commands do. There are at most 128 of them, and as many compares; none of them writes a key that another one
	writes.

Words are separated by spaces. One that holds spaces, is empty, or begins with "--" stands between double quotes. Any byte can be
written as *list* shows it: \\\\ \\n \\r \\t, or \\x with two hexadecimal digits; a quote between quotes is \\". Lines that begin
with "#" are comments.

As JSON it is an object with the arrays _compares_, _operations_ and _otherwise_:

```
{ "compares": [ { "key": "greeting", "version": 2, "relation": "<" }, { "key": "lock", "exists": false } ],
  "operations": [ { "put": { "key": "lock", "value": "me" } }, { "get": { "key": "greeting" } } ],
  "otherwise": [ { "get": { "key": "lock" } } ] }
```

The members of an operation are _key_, _value_, and the options with "\_" for "-". Without _relation_ a compare is for equality.

# ENVIRONMENT

_RAFTKV_ENDPOINTS_
	The nodes to ask when neither *--endpoints*= nor *--bus*= is given, in the form of *--endpoints*=.

_RAFTKV_TLS_
	The directory with your key, your certificate and the authorities that you trust, instead of _~/.config/raftkv_, or else
	_/etc/raftkv/client_. Where there are such files, connections to nodes are made with TLS. _no_: they are made without.

# EXIT STATUS

[[ *Status*
:[ *Meaning*
|  0
:  done
|  1
:  no node could be reached, or another local failure
|  2
:  wrong usage
|  3
:  *txn*: a compare did not hold, and what stands behind *otherwise* was done
|  4
:  *lock*, *elect*: the lock was lost, and the command ended
|  5
:  *lock*, *elect*: the lock did not become free in time
|  11
:  InvalidArgument: the request itself is wrong
|  12
:  NotFound: no such key, lease or member
|  13
:  AlreadyExists: a name, id or address is taken
|  14
:  CompareFailed: a condition did not hold
|  15
:  NoLeader: no leader was known in time; nothing happened
|  16
:  NotLeader: the asked node stopped being leader; nothing happened
|  17
:  Timeout: no answer in time; a write may or may not take effect
|  18
:  TooLarge: a key, value or request above its limit
|  19
:  Busy: a limit on work under way was reached; nothing happened
|  20
:  NoSpace: fewer than a majority of the voters have room on their disks
|  21
:  Compacted: the asked revision is no longer in the log
|  22
:  Unavailable: the node can't answer now
|  23
:  Unauthenticated: there are roles, and who asks is no user, or gave a wrong password
|  24
:  PermissionDenied: who asks may not do this
|  25
:  ConfigurationConflict: the membership has moved on from the expected index
|  26
:  WouldLoseQuorum: the change would leave too few live voters
|  27
:  Unsupported: the node does not know this request
|  28
:  Internal: a defect or a failed disk; the journal of the node says more
|  29
:  SessionEnded: an earlier try of a write may or may not have taken effect

*lock* and *elect* end with the status of their command, whatever it is.

# EXAMPLES

Write a key and read it:

```
$ raftkvctl put greeting hello
revision 8
$ raftkvctl get greeting
hello
```

What is stored, as JSON:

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

Keep a file as a value:

```
$ raftkvctl put --file=/etc/hostname hosts/this
revision 12
$ raftkvctl list --keys-only hosts/
hosts/this
```

Save the state, and look whether the file is sound:

```
$ raftkvctl backup saved.raftkv
index 14, 2 keys with 32 bytes, of cluster 8d1b1f06c5a5f10e, written by raftkv 0.1.0
$ raftkvctl check saved.raftkv
index 14, 2 keys with 32 bytes, of cluster 8d1b1f06c5a5f10e, written by raftkv 0.1.0
```

Write a key only where there is none, and delete all that begin alike:

```
$ raftkvctl put --if-absent printers/1 me
revision 15
$ raftkvctl put --if-absent printers/1 you || echo "status $?"
raftkvctl: CompareFailed: The condition does not hold: the key exists.
status 14
$ raftkvctl delete --prefix=printers/
deleted 1 key
```

Copy keys into a file, and back:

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

Change two keys at once, if nobody has changed the first one:

```
$ printf '%s\n' 'if greeting value = hello' 'put greeting "good morning"' 'delete hosts/this' | raftkvctl txn
revision 17
deleted
$ printf '%s\n' 'if greeting value = hello' 'delete greeting' otherwise 'get greeting' | raftkvctl txn || echo "status $?"
good morning
status 3
```

Run a command on one machine at a time, and put a key that goes after a minute, unless its lease is renewed:

```
$ raftkvctl lock report -- sh -c 'echo "$RAFTKV_LOCK_NAME is mine"'
report is mine
$ raftkvctl put hosts/web1 ready --lease=$(raftkvctl lease grant 60)
revision 24
```

Make a user who may administer, and then the role that says so:

```
$ echo 'correct horse' > password
$ raftkvctl user set alice admin
revision 28
$ raftkvctl user password alice --file=password
revision 29
$ raftkvctl role set admin administer
revision 30
$ raftkvctl --user=alice --password-file=password whoami
USER   ROLES  ADMINISTERS
alice  admin  yes
$ raftkvctl --user=alice --password-file=password role remove admin
revision 31
```

Make an authority, and the certificates of a node and of a user; as root, and without *--directory*= and *--authority*=, they go where raftkv looks for them:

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

*raftkv*(7), *raftkvd*(8), *raftkv.conf*(5), *org.raftkv1*(5)
