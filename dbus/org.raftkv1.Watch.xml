<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Watch:
      @short_description: Notification of changes to keys

      Implemented by /org/raftkv1/watch/N, which is created by Watch or WatchText of org.raftkv1.KV. Only the connection
      that created a watch can start and stop it. Signals are sent only to that connection, so no match rule is needed.
      The watch ends when the connection closes.

      Install the signal handlers before calling Start. No signal is sent before the reply to Start.

      A user may have 1024 watches with 4 MiB of keys, and all users together 4096 watches with 16 MiB. Signals are
      paused while a connection has 8 MiB of unread data, or all connections of its user have 32 MiB. The watch then
      resumes without missing a change, or ends if the node no longer retains the changes. If the bus's policy does not
      let the node query the unread data, the connection's watches end with Unavailable after about 8 MiB of signals.

      dbus-broker drops signals without notice while other programs of your account have used up its quota, which is 512 MiB
      of unread messages by default. To detect that, start the watch with StartNumbered instead of Start.

      Any local account can send a signal to your connection. So check that the sender of a signal is the node's unique
      name, as GLib's proxies do, and that the sender of NameOwnerChanged is org.freedesktop.DBus. A match rule of sd-bus
      with a well-known sender does not check this.

      When the node disconnects from the bus, its watches end, possibly without an Ended signal. Use the
      NameOwnerChanged signal of org.freedesktop.DBus to detect this.
  -->
  <interface name="org.raftkv1.Watch">
    <!--
        Start:
        @revision: changes after this revision are delivered, unless from_revision was given

        Starts the watch. A watch can be started only once. If it fails to start, the object is removed.

        Errors: org.raftkv1.Error.InvalidArgument (invalid keys, ranges or start revision), Compacted (the changes since
        that revision are no longer retained), Busy (the node has too many watches), NoLeader (the node has not reached
        that revision and has no leader), Unavailable, PermissionDenied (the watch belongs to another connection).
    -->
    <method name="Start">
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        StartNumbered:
        @revision: as for Start

        Like Start, but the watch sends NumberedChanged instead of Changed, so that you can detect a signal that the bus
        has dropped. Count the signals that you receive from the watch, including LeaderAvailable. One was dropped if the
        number in NumberedChanged differs from your count. To detect that the latest signal was dropped, call
        GetSignalCount every few seconds.

        After a loss, stop the watch, and resume with a new one after the last revision that you received completely.
        Ignore the resume_revision of Ended, because it does not account for a dropped signal. The last NumberedChanged
        reports the same position.

        The errors are those of Start.
    -->
    <method name="StartNumbered">
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetSignalCount:
        @count: the number of signals that the watch has sent

        These signals precede the reply. If you have received fewer after handling all queued messages, the bus has
        dropped the others.

        Errors: org.freedesktop.DBus.Error.UnknownObject (the watch has ended), org.raftkv1.Error.PermissionDenied (the
        watch belongs to another connection).
    -->
    <method name="GetSignalCount">
      <arg name="count" type="t" direction="out"/>
    </method>

    <!--
        Stop:
        @revision: all changes up to this revision were sent; 0 if the watch was not started

        Stops the watch. No Ended signal is sent.

        Errors: org.raftkv1.Error.PermissionDenied (the watch belongs to another connection).
    -->
    <method name="Stop">
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        RequestProgress:
        @min_revision: wait until the node has applied this revision; may be 0
        @revision: all changes up to this revision were sent

        Waits until the watch has been sent everything that the node has applied. A Changed signal without events
        precedes the reply.

        Errors: org.raftkv1.Error.Timeout (after 20 s), Busy (an earlier call is still waiting), InvalidArgument (the
        watch has not been started), PermissionDenied (the watch belongs to another connection).
    -->
    <method name="RequestProgress">
      <arg name="min_revision" type="t" direction="in"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        Changed:
        @events: the changes, in revision order
        @revision: all changes up to this revision have been sent
        @more: whether the revision of the last event is incomplete; the next signal continues or completes it

        Delivers each change exactly once. A signal without events only reports progress.

        Each event has kind (s), which is "put" or "delete", and item (see org.raftkv1.KV). For a put, the item holds
        the new value, and item_lease (t) is the key's lease, if any. For a delete, the item holds only the key and, as
        its modify revision, the revision of the delete; ended_lease (t) is the lease whose end deleted the key, or 0
        for an explicit delete.

        If previous items were requested and the key existed, the event also has previous (an item). previous_lost (b)
        is true if an earlier release did not retain the previous value.
    -->
    <signal name="Changed">
      <arg name="events" type="aa{sv}"/>
      <arg name="revision" type="t"/>
      <arg name="more" type="b"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;QVariantMap&gt;"/>
    </signal>

    <!--
        NumberedChanged:
        @number: the number of signals that the watch has sent, including this one
        @events: as for Changed
        @revision: as for Changed
        @more: as for Changed

        Replaces Changed if the watch was started with StartNumbered.
    -->
    <signal name="NumberedChanged">
      <arg name="number" type="t"/>
      <arg name="events" type="aa{sv}"/>
      <arg name="revision" type="t"/>
      <arg name="more" type="b"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out1" value="QList&lt;QVariantMap&gt;"/>
    </signal>

    <!--
        LeaderAvailable:
        @available: false when the node has had no leader for 3 s, true when it has one again

        Without a leader the node may not see the cluster's changes. The watch stays open, and delivers them once a leader
        is available. A new watch assumes that there is a leader until this signal reports otherwise.
    -->
    <signal name="LeaderAvailable">
      <arg name="available" type="b"/>
    </signal>

    <!--
        Ended:
        @error: the error name, such as org.raftkv1.Error.Compacted, or Unavailable if the node is stopping
        @message: a description of the error
        @resume_revision: the from_revision with which a new watch continues without gaps or duplicates; 0 if there is
            none. Never pass 0 on, because it means "start now". After Compacted, list the keys again. After another
            error, continue from the last revision of Start or Changed plus 1.

        The node has ended the watch and removed the object.
    -->
    <signal name="Ended">
      <arg name="error" type="s"/>
      <arg name="message" type="s"/>
      <arg name="resume_revision" type="t"/>
    </signal>
  </interface>
</node>
