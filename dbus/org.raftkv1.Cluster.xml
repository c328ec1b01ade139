<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Cluster:
      @short_description: Cluster membership

      Implemented by /org/raftkv1 on each node, under the bus name org.raftkv1.NAME. Any node accepts any method. All
      methods except CreateCluster and GetConfigurationStale require a leader, which performs one change at a time.

      A member name consists of up to 63 ASCII letters, digits, underscores, dashes and dots, like a host name. The
      configuration index is the log index of the latest membership change. If expected_configuration_index is neither 0
      nor the current index, the method fails with org.raftkv1.Error.ConfigurationConflict and changes nothing.

      Anyone may call GetConfigurationStale and GetPending. Root and the daemon's user may call all methods. On the
      system bus, other callers need the polkit action org.raftkv1.read-keys for GetConfiguration, and
      org.raftkv1.manage-cluster for the rest. Administrators have both by default.

      The call limits of org.raftkv1.KV apply. A user may have 16 membership changes, leadership transfers and snapshots
      in flight. A change that has started continues if the caller disconnects or stops waiting, and takes effect either
      completely or not at all.

      Errors of all methods: org.raftkv1.Error.InvalidArgument, NoLeader, NotLeader (the leader changed), Busy (another
      change is in progress, or there are too many calls), Timeout, Unavailable, Internal (see the node's journal),
      Unauthenticated, PermissionDenied. After NoLeader and Busy, nothing has changed. If the outcome of a change is
      unknown, the message says so.
  -->
  <interface name="org.raftkv1.Cluster">
    <!--
        CreateCluster:
        @options: none are defined
        @results: cluster_id (t): the ID of the new cluster

        Makes this node, whose data directory must be empty, the only member of a new cluster. The method returns when
        that is durable. Repeating it changes nothing.

        Errors: org.raftkv1.Error.AlreadyExists (the node belongs to a cluster), ConfigurationConflict (it is configured
        to join a cluster, is being added to one, or has lost the data of a member), NoSpace.
    -->
    <method name="CreateCluster">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        AddVoter:
        @name: the new member's name
        @peer_address: HOST:PORT at which it listens for peers
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a voter

        Adds a node as a voter. The leader contacts the node, verifies its identity, adds it as a non-voter, and
        promotes it once it has caught up. The method returns after the promotion. This can take longer than the default
        D-Bus timeout of 25 s, so call it with a longer one (for example, set busctl's timeout option to 600). The call
        also succeeds if the node is already a voter with this name and address.

        Errors: org.raftkv1.Error.InvalidArgument (the name or address is invalid, or a different node listens there),
        AlreadyExists (the name or address is in use), Unavailable (the node does not respond), ConfigurationConflict,
        Timeout (not promoted within an hour).
    -->
    <method name="AddVoter">
      <arg name="name" type="s" direction="in"/>
      <arg name="peer_address" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        AddNonvoter:
        @name: the new member's name
        @peer_address: HOST:PORT at which it listens for peers
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a non-voter

        Adds a node as a non-voter, which replicates the data but does not count towards the majority. The leader first
        contacts the node and verifies its identity. The method returns when the change is committed, and the node
        catches up afterwards. The call also succeeds if the node is already a non-voter with this name and address.

        Errors: org.raftkv1.Error.InvalidArgument (the name or address is invalid, or a different node listens there),
        AlreadyExists (the name or address is in use, or the member is a voter), Unavailable (the node does not
        respond), ConfigurationConflict.
    -->
    <method name="AddNonvoter">
      <arg name="name" type="s" direction="in"/>
      <arg name="peer_address" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        GetPending:
        @nodes: for each node: name, ID, peer address, client address, milliseconds since its first request to this
            leader

        Lists the nodes that have requested to join (Join=) and are waiting for approval (AllowJoin=ask). Each node
        repeats its request every few seconds, and is dropped from the list when it stops doing so.
    -->
    <method name="GetPending">
      <arg name="nodes" type="a(stsst)" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvPendingNode&gt;"/>
    </method>

    <!--
        Accept:
        @name: the name of a node that has requested to join
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a voter

        Like AddVoter, with the name and address from the node's join request.

        Errors: org.raftkv1.Error.NotFound (no such join request), and those of AddVoter.
    -->
    <method name="Accept">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        AcceptNonvoter:
        @name: the name of a node that has requested to join
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a non-voter

        Like AddNonvoter, with the name and address from the node's join request.

        Errors: org.raftkv1.Error.NotFound (no such join request), and those of AddNonvoter.
    -->
    <method name="AcceptNonvoter">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        Reject:
        @name: the name of a node that has requested to join

        Rejects a join request and notifies the node. This leader no longer lists the node while it repeats its request,
        but it can still be accepted.

        Errors: org.raftkv1.Error.NotFound (no such join request).
    -->
    <method name="Reject">
      <arg name="name" type="s" direction="in"/>
    </method>

    <!--
        RemoveServer:
        @name: the member to remove
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration without it

        Removes a voter or non-voter. Returns when the change is committed.

        Errors: org.raftkv1.Error.NotFound (no such member), WouldLoseQuorum (too few live voters would be left),
        ConfigurationConflict.
    -->
    <method name="RemoveServer">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        ForceRemoveServer:
        @name: the member to remove
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration without it

        Like RemoveServer, but proceeds even if fewer than a majority of the remaining voters are responding. Neither
        the change nor any write can be committed until enough of them return, so use a long timeout. If they never
        return, the cluster is lost. The last voter cannot be removed.

        Errors: org.raftkv1.Error.NotFound (no such member), WouldLoseQuorum (the member is the last voter, or it is the
        leader and no other voter responds), ConfigurationConflict, Timeout (not committed within an hour).
    -->
    <method name="ForceRemoveServer">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        DemoteVoter:
        @name: the voter to demote
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a non-voter

        Demotes a voter to non-voter. It keeps replicating the data, but no longer counts towards the majority. Returns
        when the change is committed.

        Errors: org.raftkv1.Error.NotFound (no such member), WouldLoseQuorum (too few live voters would be left),
        ConfigurationConflict.
    -->
    <method name="DemoteVoter">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        ForceDemoteVoter:
        @name: the voter to demote
        @expected_configuration_index: the current configuration index, or 0 for any
        @configuration_index: the index of the configuration in which it is a non-voter

        Like DemoteVoter, but proceeds even if fewer than a majority of the remaining voters are responding. See
        ForceRemoveServer for the risks.

        Errors: those of ForceRemoveServer.
    -->
    <method name="ForceDemoteVoter">
      <arg name="name" type="s" direction="in"/>
      <arg name="expected_configuration_index" type="t" direction="in"/>
      <arg name="configuration_index" type="t" direction="out"/>
    </method>

    <!--
        TransferLeadership:
        @name: the voter to become leader; empty to select the most up-to-date other voter
        @leader: the name of the new leader

        Transfers leadership. Returns when the new leader is known.

        Errors: org.raftkv1.Error.NotFound (no such voter), Timeout (the voter did not take over, and the leader is
        unchanged).
    -->
    <method name="TransferLeadership">
      <arg name="name" type="s" direction="in"/>
      <arg name="leader" type="s" direction="out"/>
    </method>

    <!--
        GetConfiguration:
        @members: for each member: name, ID, role ("voter" or "non-voter"), peer address, client address, whether it is
            the leader, whether it is being promoted (a non-voter that becomes a voter as soon as it has caught up)
        @configuration_index: the index of this configuration
        @cluster_id: the cluster ID

        Returns the committed configuration. The read is linearizable: it reflects every change that was acknowledged
        before the call.
    -->
    <method name="GetConfiguration">
      <arg name="members" type="a(stsssbb)" direction="out"/>
      <arg name="configuration_index" type="t" direction="out"/>
      <arg name="cluster_id" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvMember&gt;"/>
    </method>

    <!--
        GetConfigurationStale:
        @members: for each member: name, ID, role ("voter" or "non-voter"), peer address, client address, whether it is
            the leader, whether it is being promoted (a non-voter that becomes a voter as soon as it has caught up)
        @configuration_index: the index of this configuration
        @cluster_id: the cluster ID

        Returns this node's copy of the committed configuration, which may be out of date. No leader is required.
    -->
    <method name="GetConfigurationStale">
      <arg name="members" type="a(stsssbb)" direction="out"/>
      <arg name="configuration_index" type="t" direction="out"/>
      <arg name="cluster_id" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvMember&gt;"/>
    </method>

    <!--
        Verify:
        @options: none are defined
        @results: revision (t): the revision that was compared; members (aa{sv}): name (s), verdict (s: agrees, differs or
            unchecked), hash (t), keys (t) and detail (s) of each member

        Compares the data of all members at one revision, and raises or clears the alarm data-differs. Every member reads
        all its data, so use a long timeout.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.manage-cluster.

        Errors: org.raftkv1.Error.Busy, NoLeader, Timeout, Unavailable, PermissionDenied.
    -->
    <method name="Verify">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        CreateInvitation:
        @kind: node or user
        @name: the name of the node or user
        @options: roles (as): replace the roles of the user; ttl_ms (t): how long the token is valid, from 1 second to 30
            days, and one day by default
        @results: token (s): the secret for raftkvctl join, which the cluster does not store; invitation (a{sv}): as in
            ListInvitations

        Creates an invitation. Its token obtains one certificate with this name. A node also receives the CA's key, and
        can become a voter. Earlier invitations of the same node are revoked. A user is created if necessary.

        Errors: org.raftkv1.Error.Unsupported (this node does not have the CA's key), AlreadyExists (a member has the
        name), NotFound (a role does not exist), Busy (1000 invitations are open).
    -->
    <method name="CreateInvitation">
      <arg name="kind" type="s" direction="in"/>
      <arg name="name" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In2" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        ListInvitations:
        @options: id (t): only this invitation
        @results: invitations (aa{sv}): each has id (t), kind (s), name (s), roles (as), state (s: open, used, joined,
            expired or revoked), creator (s), the Unix times created, expires and used (t), key (s: the SHA-256 hash of
            the public key that used it) and peer_address (s); revision (t)

        Lists the invitations, oldest first. They are kept for a week after they expire, unless newer ones need the room.
    -->
    <method name="ListInvitations">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RevokeInvitation:
        @id: the ID of the invitation
        @options: none are defined
        @results: invitation (a{sv}): as in ListInvitations

        Makes the token of an invitation invalid. A certificate that was issued for it stays valid.

        Errors: org.raftkv1.Error.NotFound.
    -->
    <method name="RevokeInvitation">
      <arg name="id" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>
  </interface>
</node>
