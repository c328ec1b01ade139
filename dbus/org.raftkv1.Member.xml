<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Member:
      @short_description: A node's view of one cluster member

      Implemented by /org/raftkv1/member/NAME on each node. There is one object for each member of the committed
      configuration, including the node itself. Anyone may read the properties. /org/raftkv1 implements
      org.freedesktop.DBus.ObjectManager, and signals when members are added or removed. PropertiesChanged is emitted at
      most ten times a second per member.

      In the path, each dash and dot of NAME becomes an underscore, and a leading digit gets an underscore before it.

      IDs appear in decimal on D-Bus, and as 16 hexadecimal digits in raftkvctl and the journal. Both forms are accepted
      in place of NAME in the path, and by "raftkvctl member list".

      The properties show local information; the node does not query other members. Some are known only on the leader.
  -->
  <interface name="org.raftkv1.Member">
    <!--
        Name: the member's name.
    -->
    <property name="Name" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        ID: the member's ID. A member that is added again after losing its disk has the same name, but a new ID and a
        new object.
    -->
    <property name="ID" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        Role: "voter" or "non-voter".
    -->
    <property name="Role" type="s" access="read"/>

    <!--
        PeerAddress: HOST:PORT at which the other nodes reach it.
    -->
    <property name="PeerAddress" type="s" access="read"/>

    <!--
        ClientAddress: HOST:PORT at which clients reach it.
    -->
    <property name="ClientAddress" type="s" access="read"/>

    <!--
        Leader: whether it is the leader, as far as this node knows.
    -->
    <property name="Leader" type="b" access="read"/>

    <!--
        Reachable: whether this node is connected to the member; always true for the node itself. A lost connection is
        detected within seconds.
    -->
    <property name="Reachable" type="b" access="read"/>

    <!--
        SnapshotProgress: the bytes transferred and the estimated total of the snapshot being sent to the member, which
        needs entries that are no longer in the log. For the node itself, this describes the snapshot being received.
        Both are 0 if there is no transfer.
    -->
    <property name="SnapshotProgress" type="(tt)" access="read">
      <annotation name="org.qtproject.QtDBus.QtTypeName" value="QPair&lt;qulonglong,qulonglong&gt;"/>
    </property>

    <!--
        MatchIndex: the index up to which the member has stored the leader's log. 0 if this node is not the leader or
        does not know yet. Changes are not signalled.
    -->
    <property name="MatchIndex" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>

    <!--
        LastContactMilliseconds: the time since the member last responded to the leader; 0 for the leader itself.
        18446744073709551615 if this node is not the leader or the member has never responded. Changes are not
        signalled.
    -->
    <property name="LastContactMilliseconds" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>
  </interface>
</node>
