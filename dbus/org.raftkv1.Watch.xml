<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Watch:
      @short_description: The changes of some keys

      Implemented by /org/raftkv1/watch/N, one object for each watch that the method Watch of org.raftkv1.KV made. Only the
      connection that made it can start and stop it, and its signals go to that connection alone; no match rule is
      needed on the bus. It ends with that connection, too.

      A caller listens to the object's signals first, and calls Start then: no signal comes before the answer to Start. A
      user may have 1024 watches with 4 MiB of keys, all users together 4096 watches with 16 MiB. A connection that does not
      read gets no further signals while it has 8 MiB of others to read. The watch goes on behind them, and misses nothing
      unless it is so late that the node no longer retains the changes; then it ends.

      When the node leaves the bus its name has no owner any more (the signal NameOwnerChanged of org.freedesktop.DBus),
      and its watches have ended, whether or not they could still say so.
  -->
  <interface name="org.raftkv1.Watch">
    <!--
        Start:
        @revision: changes are seen from the next revision on, or from the one that was asked for

        Begins to watch. Each watch is started once. A watch that can't begin is gone.

        Errors: org.raftkv1.Error.InvalidArgument (keys, ranges or the revision to begin with are wrong; the message says
        what is allowed), Compacted (the changes since that revision are no longer retained), Busy (the node has too many
        watches), Unavailable, PermissionDenied (it is another connection's).
    -->
    <method name="Start">
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        Stop:
        @revision: everything up to it was sent; 0: the watch was not started

        Ends the watch. The signal Ended does not follow.

        Errors: org.raftkv1.Error.PermissionDenied (it is another connection's).
    -->
    <method name="Stop">
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        Changed:
        @events: in the order of their revisions, each with: kind (s): "put" or "delete"; item (an item as in org.raftkv1.KV):
            the key with its new value, of a delete only the key and the delete's revision as modify revision; previous
            (an item): what the key was before, where it was asked for, and there was one; previous_lost (b): there was
            one, but its value is no longer retained; item_lease (t): of a put, the lease of the key, where it has one;
            ended_lease (t): of a delete, the lease whose end deleted the key, 0: somebody deleted it
        @revision: everything up to it was sent
        @more: the next signal has further events of the last event's revision

        None of the changes is left out, and none comes twice. Without events the signal only tells how far the watch has
        come.
    -->
    <signal name="Changed">
      <arg name="events" type="aa{sv}"/>
      <arg name="revision" type="t"/>
      <arg name="more" type="b"/>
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
        @error: why, as the name of an error: org.raftkv1.Error.Compacted, Unavailable (the node stops, or got a new
            state) ...
        @message: the same as a sentence
        @resume_revision: a new watch with this as from_revision misses nothing and repeats nothing; 0: the keys have to be
            listed again

        The watch has ended by itself, and the object is gone.
    -->
    <signal name="Ended">
      <arg name="error" type="s"/>
      <arg name="message" type="s"/>
      <arg name="resume_revision" type="t"/>
    </signal>
  </interface>
</node>
