<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Operation:
      @short_description: A long-running request

      Implemented by /org/raftkv1/operation/N on each node. There is one object for each membership change, leadership
      transfer, snapshot or backup requested from this node through any interface. All chunks of a backup belong to one
      operation. N is the operation's token, in decimal or as the 16 hexadecimal digits that raftkvctl shows. raftkvctl
      also accepts the object path.

      An object remains for 5 minutes after its operation finishes. A node keeps at most 64, and discards finished ones
      early if necessary. /org/raftkv1 implements org.freedesktop.DBus.ObjectManager, and signals when operations are
      added or removed. PropertiesChanged is emitted at most ten times a second per operation. Anyone may read the
      properties and call Await.
  -->
  <interface name="org.raftkv1.Operation">
    <!--
        Await:
        @results: the results of the method that started the operation: configuration_index (t) for a membership change,
            leader (s) for a transfer, index (t) and milliseconds (t) for a snapshot, last (b) for a completed backup

        Waits until the operation has finished, if it has not already, and returns its results or its error. This can
        take longer than the default D-Bus timeout of 25 s, so call it with a longer one. At most 64 calls per user, and
        256 in total, may be in flight.

        Errors: the operation's own error; org.raftkv1.Error.NotFound, Busy, Timeout (not finished within an hour),
        Unavailable.
    -->
    <method name="Await">
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        Cancel:

        Cancels the operation. Calls that are waiting for it fail with Unavailable. An operation that is still waiting
        for a leader is dropped, and a backup is aborted. Other operations continue if they have started; use
        RemoveServer to undo an addition that is in progress. Finished operations are not affected.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.manage-cluster.

        Errors: org.raftkv1.Error.NotFound, Busy, Unavailable, PermissionDenied.
    -->
    <method name="Cancel"/>

    <!--
        Kind: the type of operation, such as "add-voter" or "snapshot".
    -->
    <property name="Kind" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        Subject: the name of the affected member; may be empty.
    -->
    <property name="Subject" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        AskedBy: the origin of the request: "TCP", "D-Bus", "join" (accepted by AllowJoin=), or the member that
        forwarded it.
    -->
    <property name="AskedBy" type="s" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="const"/>
    </property>

    <!--
        State: "running", "done" or "failed". Await returns the error of a failed operation.
    -->
    <property name="State" type="s" access="read"/>

    <!--
        Phase: a description of the current step; may be empty. It is "outcome unknown" if
        the operation has failed but may still take effect.
    -->
    <property name="Phase" type="s" access="read"/>

    <!--
        Progress: the completed and total amounts of work; both 0 if unknown.
    -->
    <property name="Progress" type="(tt)" access="read">
      <annotation name="org.qtproject.QtDBus.QtTypeName" value="QPair&lt;qulonglong,qulonglong&gt;"/>
    </property>

    <!--
        Unit: the unit of Progress: "entries" of the log, or "bytes" of a snapshot or of a flush; empty if the progress
        is unknown.
    -->
    <property name="Unit" type="s" access="read"/>

    <!--
        Milliseconds: the elapsed time, or the total duration of a finished operation. Changes are not signalled.
    -->
    <property name="Milliseconds" type="t" access="read">
      <annotation name="org.freedesktop.DBus.Property.EmitsChangedSignal" value="false"/>
    </property>
  </interface>
</node>
