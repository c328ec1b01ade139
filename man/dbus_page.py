#!/usr/bin/python3
"""Generates the scdoc source of org.raftkv1(5).

Usage: dbus_page.py PROTO-FILE XML-FILE...

The interfaces come from the comments in the introspection XML, the permission table from the file "permissions" in
the same directory, and the errors from the proto file. tests/unit/api/test_bus_introspection.py checks that the XML is
complete.
"""

import os
import re
import sys
import textwrap
import xml.etree.ElementTree as ElementTree

HEAD = """org.raftkv1(5)

# NAME

org.raftkv1 - the D-Bus interfaces of raftkvd

# DESCRIPTION

The node _NAME_ exports the object _/org/raftkv1_ under the bus name _org.raftkv1.NAME_. It uses the system bus unless
*raftkvd*(8) is started with another *--bus*. Types are given as D-Bus signatures, as shown by
*busctl introspect org.raftkv1.NAME /org/raftkv1*. Each method replies once, when it has completed.

On a machine with one node, the name _org.raftkv1_ reaches it too. With several, that name belongs to any one of them.

D-Bus does not allow a digit after a dot, so the bus name has a dash there: the node _db.1a_ is _org.raftkv1.db.-1a_.
*systemctl service-log-level* does not find such a node.

All error names below have the prefix _org.raftkv1.Error._; see *ERRORS*. The error message explains what was wrong
and what is allowed.

The object _/org/freedesktop/LogControl1_ implements *org.freedesktop.LogControl1*(5), so
*systemctl service-log-level* can show and change the node's log level.

# PERMISSIONS

Anyone may read a node's properties, status, statistics, local member list and pending join requests, may have the
leader confirm its leadership, and may list and wait for the node's operations. Root and the daemon's user may do
everything. On the system bus, other callers need these *polkit*(8) actions:

*org.raftkv1.read-keys*
	Read and watch keys, list leases, take backups, and read the member list as confirmed by the leader.

*org.raftkv1.write-keys*
	Write and delete keys, and grant, renew and revoke leases. A write also needs *org.raftkv1.read-keys* if it
	returns or compares the previous value, or belongs to a session. A read-only transaction needs only
	*org.raftkv1.read-keys*.

*org.raftkv1.manage-cluster*
	Manage members, users and roles, transfer leadership, write a barrier, compact the log, cancel
	operations, and set the log level.

Once a role exists, the caller's roles must also allow the request; see the interface *org.raftkv1.Access*.

By default, polkit grants all three actions to administrators (on Debian, the group _sudo_) after asking for their
password. This requires an authentication agent: the desktop's, or *pkttyagent*(1) started for the calling process.
A rule in _/etc/polkit-1/rules.d_ can grant an action without a password. This one lets the group _operators_ write:

```
polkit.addRule(function(action, subject) {
    if (action.id == "org.raftkv1.write-keys" && subject.isInGroup("operators"))
        return polkit.Result.YES;
});
```
"""

TAIL = """
# EXAMPLES

_$NODE_ is the name of the node, and _$BUS_ is the address of its bus. Omit *--address*= for the system bus.

## Keys

Write a key, read it, and change it only if it still has the same value. Then read a property:

```
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV Put ss colour blue
tb 3 true
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV Get s colour
st "blue" 3
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV PutWithOptions 'vva{sv}' s colour s red 1 only_if 'a{sv}' 1 value s blue
a{sv} 2 "revision" t 4 "created" b false
$ busctl --address=$BUS get-property org.raftkv1.$NODE /org/raftkv1 org.raftkv1.Node Role
s "voter"
```

## Transactions

Create two keys atomically, provided that _job/owner_ does not exist. Then delete both. *busctl* expects the number
of elements before each array or dictionary.

```
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV Transact 'aa{sv}a(sa{sv})a{sv}' 1 2 key s job/owner exists b false 2 put 2 key s job/owner value s alice put 2 key s job/state value s running 0
a{sv} 4 "revision" t 5 "succeeded" b true "failed_compare" u 0 "results" a(sa{sv}) 2 "put" 2 "revision" t 5 "created" b true "put" 2 "revision" t 5 "created" b true
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV DeleteRange 'a{sv}a{sv}' 1 prefix s job/ 0
a{sv} 5 "revision" t 6 "existed" b true "deleted" t 2 "previous" a(ayayttt) 0 "at_least" b false
```

## Leases

Grant a lease for 60 seconds and save its ID, which is the last word of the reply. Attach a key to the lease, renew
it, and revoke it, which deletes the key:

```
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV GrantLease 'ta{sv}' 60000 0 | cut -d' ' -f5 > lease.id
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV PutWithOptions 'vva{sv}' s workers/1 s up 1 lease t $(cat lease.id)
a{sv} 2 "revision" t 8 "created" b true
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV RenewLeases 'ata{sv}' 1 $(cat lease.id) 0
a{sv} 4 "ended" at 0 "ttl_ms" at 0 "revision" t 8 "refused" at 0
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.KV RevokeLease 'ta{sv}' $(cat lease.id) 0
a{sv} 2 "revision" t 9 "deleted" t 1
```

## Users and roles

Run these commands as root. The first role enables access control for the whole cluster, so start by creating an
administrator, here with the Unix user ID 1500. Then create that user's role, and a role that may read _config/_:

```
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.Access SetUser 'a{sv}a{sv}' 3 name s alice roles as 1 admin account u 1500 0
a{sv} 3 "revision" t 10 "disabled" b false "revoked" b false
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.Access SetRole 'a{sv}a{sv}' 2 name s admin administer b true 0
a{sv} 3 "revision" t 11 "disabled" b false "revoked" b false
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.Access SetRole 'a{sv}a{sv}' 2 name s reader permissions 'aa{sv}' 1 2 range 'a{sv}' 1 prefix s config/ read b true 0
a{sv} 3 "revision" t 12 "disabled" b false "revoked" b false
```

To turn access control off again:

```
$ busctl --address=$BUS call org.raftkv1.$NODE /org/raftkv1 org.raftkv1.Access EditAccess 'sa{sv}' disable 0
a{sv} 3 "revision" t 13 "disabled" b true "revoked" b false
```

# GENERATED CODE

The interfaces are installed in _/usr/share/dbus-1/interfaces_, with annotations for *gdbus-codegen*(1) and
*qdbusxml2cpp*. Qt has no type for a structure with more than two members, so the annotations name five types that your
program must define, with the members that the method or property describes: _RaftkvItem_, _RaftkvMember_,
_RaftkvMemberStatus_, _RaftkvPendingNode_ and _RaftkvTransfer_. Pass their header to *qdbusxml2cpp* with *-i*. Register
each list and pair type that you use with *qDBusRegisterMetaType*().

# SEE ALSO

*raftkv*(7), *raftkvd*(8), *raftkvctl*(1), *busctl*(1), *polkit*(8)
"""


def write_permissions(path):
    """A table of the members and who may call each."""
    print("The table shows what each member requires. _creator_ is the connection that created the watch.\n")
    print("[[ *Member*\n:[ *Permission*")
    with open(path, encoding="utf-8") as file:
        for line in file:
            if not line.startswith("#"):
                member, who = line.split()
                print(f"|  {escape(member)}\n:  {escape(who)}")


def escape(text):
    return re.sub(r"([\\*_`#~\[\]|<>])", r"\\\1", text)


def is_element(node):
    return isinstance(node.tag, str)


class Comment:
    """A documentation comment: a summary line or text, its @arguments and its paragraphs."""

    def __init__(self, text):
        self.arguments, self.paragraphs, self.summary = [], [], ""
        _, _, rest = text.strip().partition(":")
        for block in re.split(r"\n\s*\n", rest):
            self._add(textwrap.dedent(block))

    def _add(self, block):
        plain, argument = [], None
        for line in (line.strip() for line in block.splitlines()):
            described = re.match(r"@(\w+):\s*(.*)", line)
            if described and described[1] == "short_description":
                self.summary = described[2]
            elif described:
                argument = [described[1], described[2]]
                self.arguments.append(argument)
            elif argument:
                argument[1] += " " + line
            elif line:
                plain.append(line)
        if all(re.match(r"\w+\.[\w.]+( \(\w+\))?: ", line) for line in plain):
            self.paragraphs += plain  # a list of statistics, one per line
        else:
            self.paragraphs.append(" ".join(plain))


def described(parent):
    """The elements of a node, each with the comment before it."""
    text = ""
    for node in parent:
        if is_element(node):
            yield node, Comment(text)
            text = ""
        else:
            text = node.text


def signature(member):
    arguments = [f"{a.get('direction', 'out')} {a.get('type')} {a.get('name')}" for a in member.findall("arg")]
    return ", ".join(arguments)


def write_member(member, comment):
    kind, name = member.tag, escape(member.get("name"))
    if kind == "property":
        print(f"\n*{name}* ({escape(member.get('type'))}, {member.get('access')})")
    else:
        print(f"\n*{name}*({escape(signature(member))})")
    for argument, text in comment.arguments:
        print(f"\t_{escape(argument)}_: {escape(text)}\n")
    for paragraph in comment.paragraphs:
        print(f"\t{escape(paragraph)}\n")


def write_interface(interface, comment):
    print(f"\n# INTERFACE {escape(interface.get('name'))}\n\n{escape(comment.summary)}.\n")
    for paragraph in comment.paragraphs:
        print(f"{escape(paragraph)}\n")
    members = list(described(interface))
    for kind, heading in (("method", "Methods"), ("signal", "Signals"), ("property", "Properties")):
        chosen = [(member, text) for member, text in members if member.tag == kind]
        if chosen:
            print(f"\n## {heading}")
        for member, text in chosen:
            write_member(member, text)


def write_errors(path):
    """Each code of enum ErrorCode except OK, with its trailing comment."""
    with open(path, encoding="utf-8") as file:
        codes = re.findall(r"^    ERROR_CODE_(\w+) = [1-9]\d*; *// (.+)$", file.read(), re.MULTILINE)
    print("\n# ERRORS\n")
    for code, meaning in codes:
        name = "".join(word.capitalize() for word in code.split("_"))
        print(f"*org.raftkv1.Error.{name}*\n\t{escape(meaning)}\n")


def main():
    print(HEAD)
    write_permissions(os.path.join(os.path.dirname(sys.argv[2]), "permissions"))
    for path in sys.argv[2:]:
        builder = ElementTree.TreeBuilder(insert_comments=True)
        with open(path, "rb") as file:
            root = ElementTree.fromstring(file.read(), ElementTree.XMLParser(target=builder))
        for node, comment in described(root):
            write_interface(node, comment)
    write_errors(sys.argv[1])
    print(TAIL)


if __name__ == "__main__":
    main()
