raftkv-client.conf(5)

# NAME

raftkv-client.conf - configuration of raftkvctl

# SYNOPSIS

_/etc/raftkv/client.conf_

_$XDG\_CONFIG\_HOME/raftkv/client.conf_, by default _~/.config/raftkv/client.conf_

_$CREDENTIALS\_DIRECTORY/client.conf_, if that directory has a _ca.crt_

_~/.config/raftkv/clusters/NAME/client.conf_, instead of these; see NAMED CLUSTERS

# DESCRIPTION

These files tell *raftkvctl*(1) where to connect, and as whom. All are optional. For each key, a later file of this list overrides
an earlier one, an environment variable overrides the files, and an option overrides the variable. An empty value cancels an
earlier one.

Without _$HOME_, as in a system service, _~_ is the account's home directory from *passwd*(5). _/etc/raftkv/client.conf_ then overrides the
user's file, and the home directory is not searched if _/etc/raftkv/client/ca.crt_ exists.

*--config*=_FILE_ or _$RAFTKV\_CONFIG_ names one file to read instead of these; with the value _none_, no file is read. The
files are not read with *--bus*=, or by *check*, *backup-etcd* and *raftkv-bench*(1). *libraftkv*(3) reads only the
endpoints that *raftkvctl join* has written, unless the program calls *raftkv_client_configure*(), as the Python package
does.

The syntax, the drop-ins in _client.conf.d_ and the checks are those of *raftkv.conf*(5). After an error, *raftkvctl* exits
with status 2. A default file that the user may not read is skipped with a warning.

If _/etc/raftkv/client.conf_ has a [Node] section, it belongs
to a node named _client_, and *raftkvctl* does not read it as its own.

# NAMED CLUSTERS

*raftkvctl join --cluster*=_NAME_ keeps a cluster's files in _~/.config/raftkv/clusters/NAME_. You can also create that directory
and its _client.conf_ yourself. A name has 1 to 63 letters, digits and \_ - . and starts with a letter or a digit.

*--cluster*=_NAME_ or _$RAFTKV\_CLUSTER_ selects such a cluster. The variable also applies to *libraftkv*(3), the Python package and
*raftkv-bench*(1). All settings then come from that one file and its drop-ins, which must set _Endpoints_=. _TLS_= defaults to the
cluster's directory if that has a _ca.crt_, and otherwise to _no_. The other files and variables do not apply.

An unknown or empty name is an error. So is _$RAFTKV\_CLUSTER_ together with _$RAFTKV\_ENDPOINTS_, or with a file in
_$RAFTKV\_CONFIG_.

# [CLIENT] SECTION

*Endpoints*=
	The nodes to connect to, in order: _HOST:PORT_, separated by spaces or commas. Overridden by _$RAFTKV\_ENDPOINTS_ and
	*--endpoints*=. Default: the node of this machine, as described in *raftkvctl*(1). On a machine without a node, the
	default is 127.0.0.1:4711 and the endpoints in _$RAFTKV\_TLS/client.conf_.

	If these nodes fail, a command continues with other members of their cluster. With endpoints from the variable or the option,
	only long-running commands do that, such as *lock*, *watch* and *archive*.

	In a file that *raftkvctl join* has written, this setting is updated when the members change, as long as it contains the
	address of a member. _raftkv-renew@.service_ updates it within seconds, and so does each successful command that the
	file's owner runs. The members are listed in random order, so that clients spread over them. The comment "# Members:"
	records which addresses belong to members, and an update removes those of former members. If you change the order, or
	add an address such as a tunnel or a load balancer, your change stays and new members are appended. To stop these
	updates, remove the first line of the file.

*User*=
	Log in as this user, with a password. A certificate needs no login. Overridden by _$RAFTKV\_USER_, even if that is
	empty, and by *--user*=. Default: no login.

*PasswordFile*=
	The absolute path of a file whose first line is the password or token. If _User_= is set in the same or an earlier
	configuration file, the password is used only for that user. The password file must be private: its mode must be 0600 or less,
	or 0640 if root owns it; on a read-only tmpfs, any mode will do. Overridden by _$RAFTKV\_PASSWORD\_FILE_ and *--password-file*=. Default: prompt on the
	terminal.

*TLS*=
	The absolute path of the directory with _ca.crt_, and optionally _tls.crt_, _tls.key_ and _ca.crl_; or _no_ to disable
	TLS. Overridden by _$RAFTKV\_TLS_. The value in the machine's file does not apply to a user who has
	_~/.config/raftkv/ca.crt_, or to *raftkvctl certificate*. Default: the first of _$CREDENTIALS\_DIRECTORY_,
	_~/.config/raftkv_ and _/etc/raftkv/client_ that has a _ca.crt_. A _ca.crt_ among the credentials also overrides a directory
	that one of the default files names.

# EXAMPLE

```
[Client]
Endpoints=db1.example:4711 db2.example:4711 db3.example:4711
User=shop
PasswordFile=/etc/shop/raftkv.password
TLS=/etc/shop/raftkv
```

# SEE ALSO

*raftkvctl*(1), *raftkv.conf*(5), *raftkv*(7)
