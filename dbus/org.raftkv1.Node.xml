<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Node:
      @short_description: One node, as it sees itself

      Implemented by /org/raftkv1 of each node, on the bus name org.raftkv1.NAME. Anyone on the bus may read it.

      The properties are the node's own view and are never forwarded. Those that change seldom are announced by
      org.freedesktop.DBus.Properties.PropertiesChanged with their new values, at most ten times a second. CommitIndex, AppliedIndex and LastIndex change with every write, and
      what is said of snapshots as they go on; these are not announced: read them.
  -->
  <interface name="org.raftkv1.Node">
    <!--
        GetStatus:
        @members: for each member, in the configuration's order: name (s); id (t); role (s: "voter", "non-voter" or
            "none"); state (s: "leader", "follower", "candidate" or "unknown"); term (t); the leader's name as this
            member sees it, empty when it knows none (s); commit index (t); applied index, which is the revision of
            its state (t); last index of its log (t); lag: how far its applied index is behind the highest commit
            index among the members (t); whether it answers (b); why it does not, else empty (s); version of its
            software (s); peer address (s); client address (s); first index of its log (t); id of its cluster, 0 when
            it has not joined one yet (t); what is wrong with it, as the property Alarm (s); compactions of its log
            since it started (t); index up to which the last one went, 0 when there was none (t); how many milliseconds
            that took (t); bytes of the entries that it covered and the one before did not (t); the state that it is
            being sent, as the property Receiving (a(stttut)); those that it sends, as the property Sending (a(stttut))

        The status of all members. Each is asked in turn; one that does not answer within 2 s is given with what the
        configuration says of it. A node that is not in a cluster yet gives itself only; one that knows no configuration
        with itself in it, as for a moment after a restart, gives itself behind the others. At most 64 calls of one user
        and 256 of all may be under way.

        Errors: org.raftkv1.Error.Busy, Unavailable, Internal.
    -->
    <method name="GetStatus">
      <arg name="members" type="a(stsststtttbssssttstttta(stttut)a(stttut))" direction="out"/>
    </method>

    <!--
        Snapshot:
        @index: up to which the state holds the log
        @milliseconds: how long it took

        Compacts this node's log now, as the node does by itself when enough has gathered (SnapshotEntries=,
        SnapshotBytes=): its state is flushed, and what of the log the state holds is dropped, but for the trailing
        entries. Never forwarded; returns at once when nothing was applied since the last time. It can take longer than
        D-Bus waits by default (25 s) when the state is large: give busctl a longer timeout. For root and the user that the
        daemon runs as, and for whom polkit permits org.raftkv1.manage-cluster on the system bus.

        Errors: org.raftkv1.Error.Busy, NoSpace, Timeout, Unavailable, PermissionDenied, Internal.
    -->
    <method name="Snapshot">
      <arg name="index" type="t" direction="out"/>
      <arg name="milliseconds" type="t" direction="out"/>
    </method>

    <!--
        ReadBackup:
        @token: 0 begins a backup and asks for its first chunk; after that what the first answer gave
        @sequence: which chunk: 0, 1, 2 and so on; the one given last may be asked for again
        @token: of the backup, for the calls to come
        @header: with chunk 0 what a backup file says of itself, an encoded BackupHeader of proto/snapshot.proto; otherwise
            empty
        @chunk: a chunk as it stands in a backup file, at most 6 MiB
        @last: whether it is the last one

        Gives the whole state of this node at one index, chunk by chunk, while writes go on: the caller asks for the next
        one when it has taken this one, and makes a file of them, as raftkvctl backup does. Never forwarded. A follower may lag.
        The backup holds all acknowledged writes if the index in its header is at least the revision that a call of ListBytes
        returned just before; raftkvctl waits for that. A node has two backups open at a time. One ends with
        EndBackup, when its caller leaves the bus, or when the next chunk was not asked for in 30 s, or less than 64 KiB a
        second were taken since it began, but for the first minute (Timeout). For root and the user that the daemon runs
        as, and for whom polkit permits org.raftkv1.read-keys on the system bus.

        Errors: org.raftkv1.Error.Busy, InvalidArgument, NotFound, NoSpace, Timeout, Unavailable, PermissionDenied,
        Internal.
    -->
    <method name="ReadBackup">
      <arg name="token" type="t" direction="in"/>
      <arg name="sequence" type="t" direction="in"/>
      <arg name="token" type="t" direction="out"/>
      <arg name="header" type="ay" direction="out"/>
      <arg name="chunk" type="ay" direction="out"/>
      <arg name="last" type="b" direction="out"/>
    </method>

    <!--
        EndBackup:
        @token: of the backup

        Lets go of a backup, whether it was read to its end or not. NotFound when there is none.

        Errors: org.raftkv1.Error.NotFound, InvalidArgument, PermissionDenied.
    -->
    <method name="EndBackup">
      <arg name="token" type="t" direction="in"/>
    </method>

    <!--
        Stats:
        @statistics: by name; a number (t), or how often each of many values was seen: how many values there were, their
            mean, the greatest one, and those which 50 %, 90 %, 99 % and 99.9 % of them are not above, off by less than
            1 % (ttttttt)

        What this node has counted and measured since it started. Anyone may call it; at most 64 calls of one user
        and 256 of all may be under way. Names are only ever added. What is not known, or never was, is left out. REQUEST is a kind of
        request, by its name as a command of raftkvctl; OUTCOME is OK or the name of an error.

        raft.term: the current term;
        raft.commit_index: the highest index known to be committed;
        raft.applied_index: the index up to which the log is applied;
        raft.first_index: the first index of the log;
        raft.last_index: the last index of the log;
        raft.leader_contact (ms): since the last message of a leader; not on the leader;
        raft.peers.MEMBER.contact (ms): since the last answer of this member; on the leader only;
        raft.peers.MEMBER.match_index: how far this member has the log; on the leader only;
        raft.peers.MEMBER.reachable: 1 while this node has a link to this member, else 0;
        raft.elections: elections that this node called;
        raft.elections_won: how often it became the leader;
        raft.transfers: how often it handed leadership over when asked to;
        raft.transfers_failed: how often that came to nothing;
        log.entries: entries in the log;
        log.bytes (bytes): the files of the log;
        log.files: files of the log;
        log.flushes: flushes of the log to the disk;
        log.write_latency (us): how long a write to the log took, with its flush;
        state.keys: keys;
        state.bytes (bytes): the pages that hold them;
        state.cache_hits: pages found in the cache;
        state.cache_misses: pages read from the disk;
        leases.count: leases; on the leader only;
        leases.renewed: renewals that this node accepted;
        leases.lapsed: leases that this node ended because their time was over;
        snapshots.count: compactions of the log;
        snapshots.index: up to which the last one went;
        snapshots.bytes (bytes): of the entries that the last one covered;
        snapshots.duration (ms): how long the last one took;
        disk.free (bytes): free space for log and state;
        disk.ballast (bytes): set aside for when other programs fill the disk;
        requests.under_way: requests without an answer yet;
        requests.bytes (bytes): the requests in memory;
        requests.of_members: requests that other members have sent on to this one;
        requests.answered.REQUEST.OUTCOME: requests of users with this outcome;
        requests.latency.REQUEST (us): how long users waited for an answer;
        watches.open: watches on this node;
        watches.behind: those that have not been sent all that is applied;
        watches.bytes (bytes): the keys and ranges of them;
        watches.events: changes sent to watches so far;
        users.USER.requests: requests of this user under way;
        users.USER.bytes (bytes): size of these requests;
        users.USER.watches: open watches of this user;
        users.USER.refused: requests and watches beyond this user's limits so far;
        clients.connections: open client connections;
        clients.accepted: client connections so far;
        clients.turned_away: connections refused because there were too many;
        clients.received (bytes): from clients;
        clients.sent (bytes): to clients;
        peers.connections: connections with other nodes, either way;
        peers.received (bytes): from other nodes;
        peers.sent (bytes): to other nodes;
        bus.connections: D-Bus connections that call or have called;
        bus.calls_under_way: D-Bus calls without a reply yet;
        bus.calls: D-Bus calls so far;
        bus.received (bytes): the arguments of D-Bus calls;
        bus.sent (bytes): the results of D-Bus calls.

        Errors: org.raftkv1.Error.Busy, Timeout, Unavailable.
    -->
    <method name="Stats">
      <arg name="statistics" type="a{sv}" direction="out"/>
    </method>

    <!--
        Barrier:
        @index: of the entry

        Writes an entry that does nothing to the replicated log, and waits until the leader has applied it: then
        everything that was proposed before is applied too. Any node may be asked. For root and the user that the daemon
        runs as, and for whom polkit permits org.raftkv1.manage-cluster on the system bus.

        Errors: org.raftkv1.Error.Busy, NoLeader, Timeout, Unavailable, PermissionDenied, Internal.
    -->
    <method name="Barrier">
      <arg name="index" type="t" direction="out"/>
    </method>

    <!--
        VerifyLeader:
        @leader: the leader's name
        @term: in which it leads

        Has the leader confirm with a majority of the voters that it leads, after the call came. Any node may be asked.
        For root and the user that the daemon runs as, and for whom polkit permits org.raftkv1.manage-cluster on the system
        bus.

        Errors: org.raftkv1.Error.Busy, NoLeader, Timeout, Unavailable, PermissionDenied, Internal.
    -->
    <method name="VerifyLeader">
      <arg name="leader" type="s" direction="out"/>
      <arg name="term" type="t" direction="out"/>
    </method>

    <!--
        Name: the node's name, as in its configuration and its bus name.
    -->
    <property name="Name" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        MemberID: the node's random id, made with its data directory; never 0.
    -->
    <property name="MemberID" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        ClusterID: the id of the cluster; 0 when the node has not joined one yet.
    -->
    <property name="ClusterID" type="t" access="read"/>

    <!--
        Role: "voter", "non-voter" (replicates, does not count in majorities) or "none" (not a member).
    -->
    <property name="Role" type="s" access="read"/>

    <!--
        State: "leader", "follower", "candidate" or "unknown".
    -->
    <property name="State" type="s" access="read"/>

    <!--
        Term: the current term.
    -->
    <property name="Term" type="t" access="read"/>

    <!--
        Leader: the name of the leader as far as this node knows; empty when it knows none.
    -->
    <property name="Leader" type="s" access="read"/>

    <!--
        CommitIndex: the highest index of the log that is known to be committed. Changes are not announced.
    -->
    <property name="CommitIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        AppliedIndex: the index up to which the log is applied, which is the revision of this node's state. Changes
        are not announced.
    -->
    <property name="AppliedIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        LastIndex: the last index of this node's log. Changes are not announced.
    -->
    <property name="LastIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotCount: how often the log was compacted since the node started. Changes are not announced.
    -->
    <property name="SnapshotCount" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotIndex: the index up to which the last compaction went; 0 when there was none. Changes are not announced.
    -->
    <property name="SnapshotIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotMilliseconds: how long the last compaction took. Changes are not announced.
    -->
    <property name="SnapshotMilliseconds" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotBytes: bytes of the entries that the last compaction covered and the one before did not, as SnapshotBytes=
        counts them; entries that were applied before the node started are not counted. Changes are not announced.
    -->
    <property name="SnapshotBytes" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        Receiving: the state that the leader sends to this node because the log no longer holds what it lacks, empty
        when there is none: name of the leader (s); bytes that have arrived (t); about how many there are, an estimate
        from when it began (t); milliseconds since then (t); percent of the estimate, 100 at most (u); bytes a second
        since it began (t). Changes are not announced.
    -->
    <property name="Receiving" type="a(stttut)" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        Sending: the states that this node sends to others: name of the member (s); bytes that have arrived there
        (t); about how many there are, an estimate from when it began (t); milliseconds since then (t); percent of the
        estimate, 100 at most (u); bytes a second since it began (t). Changes are not announced.
    -->
    <property name="Sending" type="a(stttut)" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        PeerAddress: HOST:PORT at which other nodes reach this one.
    -->
    <property name="PeerAddress" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        ClientAddress: HOST:PORT at which clients reach this node.
    -->
    <property name="ClientAddress" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        Version: the version of the node's software.
    -->
    <property name="Version" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        Alarm: what is wrong with the node: "no-space" while its disk has less free space than ReserveBytes= says, or
        something could not be written for want of space, which ends by itself when there is space; "certificate-ends" when
        its certificate for TLS or a CA in its chain expires soon or has expired; otherwise empty.
    -->
    <property name="Alarm" type="s" access="read"/>
  </interface>
</node>
