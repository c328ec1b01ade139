<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Node:
      @short_description: Status and maintenance of a node

      Implemented by /org/raftkv1 on each node, under the bus name org.raftkv1.NAME. Anyone may read the properties,
      which always show the node's local view.

      Properties that rarely change emit org.freedesktop.DBus.Properties.PropertiesChanged with their new values, at
      most ten times a second. CommitIndex, AppliedIndex, LastIndex and the snapshot properties change too often for
      that, and must be polled.
  -->
  <interface name="org.raftkv1.Node">
    <!--
        GetStatus:
        @members: for each member, in configuration order: name (s); ID (t); Role (s); State (s); Term (t); Leader (s);
            CommitIndex (t); AppliedIndex (t); LastIndex (t); lag of the applied index behind the highest commit index
            of any member (t); whether it responded (b); the reason if it did not, otherwise empty (s); Version (s);
            PeerAddress (s); ClientAddress (s); first index of its log (t); ClusterID (t); Alarm (s); SnapshotCount (t);
            SnapshotIndex (t); SnapshotMilliseconds (t); SnapshotBytes (t); Receiving (a(stttut)); Sending (a(stttut)).
            Capitalized names refer to the properties of this interface on that member

        Queries the status of all members. For a member that does not respond within 2 s (up to 5 s if it is distant), only the information from the
        configuration is returned. A node that has not joined a cluster returns only itself. A node that is missing from
        its own configuration, as happens briefly after a restart, lists itself last. At most 64 calls per user, and 256
        in total, may be in flight.

        Errors: org.raftkv1.Error.Busy, Unavailable, Internal.
    -->
    <method name="GetStatus">
      <arg name="members" type="a(stsststtttbssssttstttta(stttut)a(stttut))" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvMemberStatus&gt;"/>
    </method>

    <!--
        GetStatusWithOptions:
        @options: cluster (b): also query the other members
        @results: self (a{sv}): the status of this node; protocol (u): its protocol version; members (aa{sv}): with
            "cluster", the status of each member; health (a{sv}): with "cluster", the results of GetHealth,
            warnings (as), and slowness (s), which says why writes are slow if they are

        Returns the same status as over TCP. Each status has an entry for every field of MemberStatus in raftkv.proto, so
        later versions may add entries. Alarms are (ss): name and message. It has the limits of GetStatus.

        Errors: org.raftkv1.Error.InvalidArgument, Busy, Unavailable, Internal.
    -->
    <method name="GetStatusWithOptions">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetHealth:
        @state: "healthy"; "degraded" if a member has a problem; "unavailable" if writes fail; "unknown" if this node
          is no current member, or has too few answers to tell
        @tolerated_failures: how many more voters may fail before writes do
        @problems: what is wrong, in words; empty if the cluster is healthy

        Returns the health of the cluster as seen from this node. It queries all members like GetStatus, and has the same
        limits.

        Errors: org.raftkv1.Error.Busy, Unavailable, Internal.
    -->
    <method name="GetHealth">
      <arg name="state" type="s" direction="out"/>
      <arg name="tolerated_failures" type="u" direction="out"/>
      <arg name="problems" type="as" direction="out"/>
    </method>

    <!--
        Snapshot:
        @index: the index of the last log entry included in the snapshot
        @milliseconds: the duration

        Flushes this node's state and compacts its log, retaining the trailing entries. The node also does this
        automatically (see SnapshotEntries= and SnapshotBytes=). The call is never forwarded, and returns immediately if
        nothing was applied since the last snapshot. With a large state it can exceed the default D-Bus timeout of 25 s,
        so use a longer one.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.manage-cluster.

        Errors: org.raftkv1.Error.Busy, NoSpace, Timeout (not finished within an hour), Unavailable, PermissionDenied,
        Internal.
    -->
    <method name="Snapshot">
      <arg name="index" type="t" direction="out"/>
      <arg name="milliseconds" type="t" direction="out"/>
    </method>

    <!--
        ReadBackup:
        @token: 0 to start a backup; in later calls, the token from the first reply
        @sequence: the chunk number, starting at 0; the most recent chunk may be requested again
        @token: the token for subsequent calls
        @header: with chunk 0, the header of the backup file (an encoded BackupHeader, see proto/snapshot.proto);
            otherwise empty
        @chunk: a chunk in the backup file format, up to 6 MiB
        @last: whether this is the last chunk

        Returns this node's full state at one index, while writes continue. The caller requests the chunks one at a time
        and writes them to a file, as "raftkvctl backup" does.

        The call is never forwarded, and a follower may lag. To be sure that the backup includes all acknowledged
        writes, call ListBytes first, and check that the index in the header is at least the returned revision.
        raftkvctl waits until this is the case.

        A node allows two concurrent backups. A backup ends when the caller calls EndBackup or disconnects. It fails
        with Timeout if no chunk is requested for 30 s, or if the average rate is below 64 KiB per second, after a grace
        period of one minute.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.read-keys.

        Errors: org.raftkv1.Error.Busy, InvalidArgument, NotFound, NoSpace, Timeout, Unavailable, PermissionDenied,
        Internal.
    -->
    <method name="ReadBackup">
      <arg name="token" type="t" direction="in"/>
      <arg name="sequence" type="t" direction="in"/>
      <arg name="token" type="t" direction="out"/>
      <arg name="header" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="chunk" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="last" type="b" direction="out"/>
    </method>

    <!--
        EndBackup:
        @token: the token of the backup

        Releases a backup, whether or not it was read completely.

        Errors: org.raftkv1.Error.NotFound (no such backup), InvalidArgument, PermissionDenied.
    -->
    <method name="EndBackup">
      <arg name="token" type="t" direction="in"/>
    </method>

    <!--
        Stats:
        @statistics: the statistics by name. Each is a number (t) or a distribution (ttttttt): count, mean, maximum, and
            the 50th, 90th, 99th and 99.9th percentiles, accurate to within 1%

        Returns this node's statistics since it started. Anyone may call it. At most 64 calls per user, and 256 in
        total, may be in flight.

        Later versions may add names, but do not remove any. Statistics without a known value are omitted. REQUEST is a
        request type, named like the raftkvctl command. OUTCOME is OK or an error name.

        alarms.ALARM: 1 while the alarm is raised, otherwise 0;
        raft.has_leader: 1 if this node is in contact with a leader or is one, otherwise 0;
        raft.is_leader: 1 on the leader, otherwise 0;
        raft.leader_changes: terms in which this node has seen a leader;
        raft.voters: voters in the cluster;
        raft.voters_reachable: voters that this node is connected to, including itself;
        raft.term: the current term;
        raft.commit_index: the highest index known to be committed;
        raft.applied_index: the index up to which the log is applied;
        raft.apply_lag: committed entries that are not applied yet;
        raft.first_index: the first index of the log;
        raft.last_index: the last index of the log;
        raft.leader_contact (ms): time since the last message from a leader (not on the leader);
        raft.peers.MEMBER.contact (ms): time since the member's last response (leader only);
        raft.peers.MEMBER.match_index: the last index replicated to the member (leader only);
        raft.peers.MEMBER.lag: committed entries that the member lacks (leader only);
        raft.peers.MEMBER.reachable: 1 if this node is connected to the member, otherwise 0;
        raft.elections: elections started by this node;
        raft.elections_won: elections won by this node;
        raft.transfers: requested leadership transfers that succeeded;
        raft.transfers_failed: requested leadership transfers that failed;
        log.entries: entries in the log;
        log.bytes (bytes): size of the log files;
        log.files: number of log files;
        log.flushes: flushes of the log to the disk;
        log.write_latency (us): duration of log writes, including the flush;
        snapshots.count: compactions of the log;
        snapshots.index: index of the last log compaction;
        snapshots.bytes (bytes): size of the entries covered by the last log compaction;
        snapshots.duration (ms): duration of the last log compaction;
        state.keys: number of keys;
        state.bytes (bytes): size of the state on the disk;
        state.files: number of files that hold the state;
        state.cache_hits: pages found in the cache;
        state.cache_misses: pages read from the disk;
        readers.lanes: threads that may read from the disk at a time;
        readers.busy: reader lanes that are running a job;
        readers.waiting: jobs that wait for a reader lane;
        readers.jobs: jobs that the reader lanes have run;
        merges.count: completed merges of the state's files;
        merges.bytes (bytes): data written by merges;
        merges.duration (us): time spent on merges;
        merges.backlog (bytes): data that is waiting to be merged;
        history.compacted_revision: the oldest revision that can be read;
        history.bytes (bytes): size of the history, as counted against HistoryBytes=;
        history.compactions: compactions of the history;
        disk.free (bytes): free space for log and state;
        disk.ballast (bytes): space reserved in case other programs fill the disk;
        disk.stall (ms): age of the oldest disk operation in progress;
        backups.last_time (s): Unix time of the last backup of this node; 0 if there was none since it started;
        backups.last_revision: revision of the last backup;
        backups.last_bytes (bytes): size of the last backup;
        archive.time (s): Unix time through which the continuous archive is complete, or 0;
        archive.lag (s): how long ago that was;
        scrub.passes: completed passes over all files of this node;
        scrub.bytes (bytes): data read to check the files;
        scrub.last_time (s): when the last pass ended, also before a restart; 0 if none has;
        scrub.damaged_files: files that are known to be damaged or missing;
        repair.recent: repairs of this member since its last day without one;
        verify.runs: comparisons of the members' data that this node completed;
        verify.revision: revision of the last of these comparisons;
        requests.under_way: requests in flight;
        requests.bytes (bytes): size of the requests in memory;
        requests.of_members: requests forwarded by other members;
        requests.answered.REQUEST.OUTCOME: client requests with this outcome;
        requests.latency.REQUEST (us): response time of client requests;
        requests.slow: requests that took at least SlowRequestSec=;
        leases.count: number of leases (leader only);
        leases.renewed: renewals that this node accepted;
        leases.lapsed: leases expired by this node;
        watches.open: watches on this node;
        watches.behind: watches with undelivered changes;
        watches.bytes (bytes): size of the watched keys and ranges;
        watches.events: changes sent to watches;
        limits.refused: requests refused because their user was at a limit of leases, watches or requests;
        users.USER.requests: the user's requests in flight;
        users.USER.bytes (bytes): size of these requests;
        users.USER.watches: open watches of this user;
        users.USER.refused: requests and watches refused because of the user's share;
        users.USER.cost (microseconds): estimated work for this user in the last minute;
        users.USER.refused_writes: the user's writes that were refused in the last minute;
        clients.connections: open connections to the client port;
        clients.accepted: connections accepted on the client port;
        clients.turned_away: connections refused because there were too many;
        clients.received (bytes): data received on the client port;
        clients.sent (bytes): data sent on the client port;
        etcd.connections: open connections to the etcd port;
        etcd.accepted: connections accepted on the etcd port;
        etcd.turned_away: connections to the etcd port refused because there were too many;
        etcd.received (bytes): data received on the etcd port;
        etcd.sent (bytes): data sent on the etcd port;
        peers.connections: incoming and outgoing peer connections;
        peers.received (bytes): data received from other nodes;
        peers.sent (bytes): data sent to other nodes;
        bus.connections: D-Bus connections that have made calls;
        bus.calls_under_way: D-Bus calls in flight;
        bus.calls: D-Bus calls received;
        bus.received (bytes): size of the arguments of D-Bus calls;
        bus.sent (bytes): size of the results of D-Bus calls;
        certificates.KIND.expiry (s): Unix time at which the first certificate or CRL of this kind expires;
        process.start_time (s): Unix time at which the node started;
        process.cpu (us): user and system CPU time;
        process.resident (bytes): resident memory;
        process.virtual (bytes): virtual memory;
        process.open_fds: open file descriptors;
        process.max_fds: limit on open file descriptors.

        Errors: org.raftkv1.Error.Busy, Timeout, Unavailable.
    -->
    <method name="Stats">
      <arg name="statistics" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetMetrics:
        @options: none are defined
        @results: text (s): the metrics in the Prometheus text format

        Returns this node's metrics, even without a leader or with a hung disk. Anyone may call it. Unlike Stats, it includes
        histogram buckets, so two calls give the latencies of the time between them.

        Errors: org.raftkv1.Error.Busy, Unavailable.
    -->
    <method name="GetMetrics">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        ListClients:
        @options: limit (u): the maximum number of connections, up to 5000; the default is 1000
        @results: total (t): the number of connections; clients (aa{sv}): each with interface (s), address (s), user (s),
            connected_ms (t), requests (t), requests_per_minute (t), received_bytes (t), sent_bytes (t), watches (t), leases (t),
            needs_login (b): it has no TLS and belongs to another account;
            users (aa{sv}): each with user (s), cost_microseconds (t), requests (t), received_bytes (t), read_bytes (t),
            refused_writes (t), connections (t), address (s): the user's machine with the highest cost, address_cost_microseconds (t):
            that machine's cost; missing_members (as): those whose load is not included; counts_users (b): true

        Lists this node's client connections, and the load of each user on the whole cluster in the last minute. The user with
        the highest cost comes first in both.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.manage-cluster.

        Errors: org.raftkv1.Error.InvalidArgument, Busy, Unavailable, PermissionDenied.
    -->
    <method name="ListClients">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        ReadChanges:
        @options: after (a{sv}): the result "through" of the previous call, without which only the current position is returned;
            archived_time (t): the time through which the caller's archive can be restored, for this node's metrics
        @results: changes (ay): an encoded Changes message of snapshot.proto; more (b): further changes were left out;
            through (a{sv}): with cluster_id (t), revision (t), time (t), last_change (t), partial_revision (t), partial_changes (u);
            authority (ay): the SHA-256 of the answering node's CA

        Reads a page of the changes of keys, leases, users and roles, for an archive. It is linearizable. Compacted means that
        the history lacks some of the changes, and CompareFailed that the position is not part of this cluster's history.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.read-keys.

        Errors: org.raftkv1.Error.InvalidArgument, Compacted, CompareFailed, Busy, NoLeader, Timeout, Unavailable,
        PermissionDenied, Internal.
    -->
    <method name="ReadChanges">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RecordBackup:
        @taken: the time of the backup, in seconds since 1970
        @revision: its revision
        @size: its size in bytes
        @options: none are defined
        @results: none are defined

        Reports that a current backup from ReadBackup is safely stored. The node shows it in its metrics until it restarts.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.read-keys.

        Errors: org.raftkv1.Error.InvalidArgument, Busy, Unavailable, PermissionDenied.
    -->
    <method name="RecordBackup">
      <arg name="taken" type="t" direction="in"/>
      <arg name="revision" type="t" direction="in"/>
      <arg name="size" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In3" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        Barrier:
        @index: the index of the barrier entry

        Appends a no-op entry to the replicated log and waits until the leader has applied it, and therefore all earlier
        entries. Any node accepts this call.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.manage-cluster.

        Errors: org.raftkv1.Error.Busy, NoLeader, Timeout, Unavailable, PermissionDenied, Internal.
    -->
    <method name="Barrier">
      <arg name="index" type="t" direction="out"/>
    </method>

    <!--
        VerifyLeader:
        @leader: the leader's name
        @term: the leader's term

        Makes the leader confirm its leadership with a majority of the voters, after the call has arrived. Any node
        accepts this call, and anyone may make it.

        Errors: org.raftkv1.Error.Busy, NoLeader, Timeout, Unavailable, Internal.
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
        MemberID: the node's random ID, generated with its data directory; never 0.
    -->
    <property name="MemberID" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        ClusterID: the cluster ID; 0 if the node has not joined a cluster.
    -->
    <property name="ClusterID" type="t" access="read"/>

    <!--
        Role: "voter", "non-voter" (replicates, but does not count towards the majority) or "none" (not a member).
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
        Leader: the name of the leader according to this node; empty if unknown.
    -->
    <property name="Leader" type="s" access="read"/>

    <!--
        CommitIndex: the highest index of the log that is known to be committed. Changes are not signalled.
    -->
    <property name="CommitIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        AppliedIndex: the index up to which the log is applied, which is the revision of this node's state. Changes are
        not signalled.
    -->
    <property name="AppliedIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        LastIndex: the last index of this node's log. Changes are not signalled.
    -->
    <property name="LastIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        CompactedRevision: the oldest revision that can be read and watched from. Changes are not signalled.
    -->
    <property name="CompactedRevision" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        HistoryMilliseconds: the age of the oldest retained change. Changes are not signalled.
    -->
    <property name="HistoryMilliseconds" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        HistoryBytes: the size of the history. Changes are not signalled.
    -->
    <property name="HistoryBytes" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotCount: the number of log compactions since the node started. Changes are not signalled.
    -->
    <property name="SnapshotCount" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotIndex: the index of the last compaction; 0 if there was none. Changes are not signalled.
    -->
    <property name="SnapshotIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotMilliseconds: how long the last compaction took. Changes are not signalled.
    -->
    <property name="SnapshotMilliseconds" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        SnapshotBytes: the size of the entries between the last two compactions, as counted for SnapshotBytes=. Entries
        applied before the node started are excluded. Changes are not signalled.
    -->
    <property name="SnapshotBytes" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        Receiving: the snapshot that this node is receiving because it needs entries that are no longer in the leader's
        log; empty if there is none. The fields are: leader's name (s); bytes transferred (t); total bytes as estimated
        at the start (t); elapsed milliseconds (t); percentage of the estimate, at most 100 (u); average bytes per
        second (t). Changes are not signalled.
    -->
    <property name="Receiving" type="a(stttut)" access="read">
      <annotation name="org.qtproject.QtDBus.QtTypeName" value="QList&lt;RaftkvTransfer&gt;"/>
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        Sending: the snapshots that this node is sending. The fields are those of Receiving, with the name of the
        receiving member. Changes are not signalled.
    -->
    <property name="Sending" type="a(stttut)" access="read">
      <annotation name="org.qtproject.QtDBus.QtTypeName" value="QList&lt;RaftkvTransfer&gt;"/>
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
        LastBackup: the Unix time of the cluster's newest backup or archived point, or 0 if none is known. One that another
        member has served may count a minute later. Changes are not signalled.
    -->
    <property name="LastBackup" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        AvoidsLeadership: whether the node has Leadership=avoid. Changes are not signalled.
    -->
    <property name="AvoidsLeadership" type="b" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        Alarm: the most severe alarm, or empty. "no-space" means that free disk space is below ReserveBytes= or that a write
        failed for lack of space; it clears automatically. "certificate-ends" means that the node's TLS certificate or a
        CA in its chain expires soon or has expired.
    -->
    <property name="Alarm" type="s" access="read"/>

    <!--
        Alarms: all active alarms, the most severe first. Each has a name and a short description.
    -->
    <property name="Alarms" type="a(ss)" access="read">
      <annotation name="org.qtproject.QtDBus.QtTypeName" value="QList&lt;QPair&lt;QString,QString&gt;&gt;"/>
    </property>
  </interface>
</node>
