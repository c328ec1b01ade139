<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.KV:
      @short_description: Keys and values

      Implemented by /org/raftkv1 on each node, under the bus name org.raftkv1.NAME. Any node accepts any method, and
      forwards it to the leader if necessary.

      A key is 1 to 4096 bytes long, and a value 0 to 4194304 (4 MiB). Both may contain any bytes. Methods with string
      arguments handle only text that is valid in D-Bus: UTF-8 without NUL or Unicode noncharacters. If a stored key or
      value is not text, they fail with InvalidArgument, and the message names the "Bytes" method to use instead.

      The revision of a write is its index in the replicated log. It increases with every write to the cluster.

      Options: the "WithOptions" methods, DeleteRange, Transact and the lease methods take a dictionary of options.
      Omitted options default to 0, false or empty. An unknown option or a wrong type fails with InvalidArgument, and
      the message says what is allowed. A key or value in a variant, including in an option, may be a string (s) or a
      byte array (ay). A number in an option may have any integer type, if its value fits the documented one.

      GLib: a byte array has no terminating NUL, so create it with g_variant_new_fixed_array(), not as a bytestring. Run
      gdbus-codegen on the files in /usr/share/dbus-1/interfaces. They have the annotations that it needs for byte
      arrays, which a node's introspection data lacks.

      Results: these methods return a dictionary, to which later versions may add entries. Keys and values in it are
      always byte arrays. An item has the type (ayayttt): key, value, create revision, modify revision and version (the
      number of writes since its creation, starting at 1). If the key has a lease, its ID is in a separate entry named
      after the item, such as item_lease (t). For an array of items, an entry such as items_leases (at) has one ID per
      item, with 0 for no lease. Other methods do not return leases.

      Sessions: a lease expires unless it is renewed, and its keys are then deleted. A lease can also serve as a
      session, which makes it safe to retry a write whose outcome is unknown: the write takes effect once, and each
      attempt returns the same result. Write methods with options accept session (t): the lease ID; number (t): the
      sequence number of the write, starting at 1 and unchanged on a retry; answered (t): the number up to which the
      caller has received all replies. If the lease has ended, the write fails with SessionEnded, and an earlier attempt
      may or may not have taken effect. If the results would exceed 64 KiB, it fails with TooLarge and changes nothing.

      Conditions: a condition (a{sv}) compares one attribute of a key with a given value. It contains one of exists (b),
      create_revision (t), modify_revision (t), version (t) and value (s or ay). The optional entry relation (s) is
      "equal" (the default), "not-equal", "less" or "greater". For example, {version: 5, relation: "less"} is true if
      the key's version is below 5. For a missing key, the revisions and the version are 0, and every comparison of the
      value is false. A transaction also accepts absent_since (t): the key has existed neither at this revision nor at a
      later one. That revision must still be in the history.

      Permissions: root and the daemon's user may call all methods. On the system bus, other callers need the polkit
      action org.raftkv1.read-keys or org.raftkv1.write-keys, which administrators have by default. A write needs both
      if it returns or compares the previous value, or belongs to a session. Unauthorized calls fail with
      PermissionDenied.

      Limits: a connection may have 256 calls with 16 MiB of arguments in flight, a user 1024 calls with 32 MiB, and all
      users together 4096 calls with 128 MiB. Further calls fail with Busy. While a connection has 8 MiB of unread
      replies, or its user 32 MiB, the node holds back further replies and delays calls that may have large results.

      When a caller disconnects, its calls are dropped, although a write that has already started continues. A caller
      that requests no reply must therefore stay connected until its calls have taken effect.

      Errors of all methods: org.raftkv1.Error.InvalidArgument, TooLarge (a key or value exceeds its limit), NoLeader
      (no leader within 20 s), NotLeader (the leader changed), Busy, NoSpace (too few voters have disk space),
      Unavailable, Timeout (no result within 20 s), Internal (see the node's journal), Unauthenticated,
      PermissionDenied. After NoLeader, NotLeader and Busy, nothing has changed. If the outcome of a write is unknown,
      the message says so.
  -->
  <interface name="org.raftkv1.KV">
    <!--
        Put:
        @key: the key, as text
        @value: its new value, as text
        @revision: the revision of this write
        @created: whether the key was created

        Sets a key. Returns once a majority of the voters has the write on disk and the leader has applied it.
    -->
    <method name="Put">
      <arg name="key" type="s" direction="in"/>
      <arg name="value" type="s" direction="in"/>
      <arg name="revision" type="t" direction="out"/>
      <arg name="created" type="b" direction="out"/>
    </method>

    <!--
        PutBytes:
        @key: the key
        @value: its new value
        @revision: the revision of this write
        @created: whether the key was created

        Like Put, but for binary data.
    -->
    <method name="PutBytes">
      <arg name="key" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="value" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="revision" type="t" direction="out"/>
      <arg name="created" type="b" direction="out"/>
    </method>

    <!--
        Get:
        @key: the key, as text
        @value: its value, as text
        @revision: the revision of the whole store; for a condition, use GetWithRevision

        Reads a key. The read is linearizable: it sees every write that was acknowledged before the call.

        Errors: org.raftkv1.Error.NotFound if the key does not exist; InvalidArgument if the value is not text (use
        GetBytes).
    -->
    <method name="Get">
      <arg name="key" type="s" direction="in"/>
      <arg name="value" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetWithRevision:
        @key: the key, as text
        @value: its value, as text
        @modify_revision: the revision of the last write to this key

        Like Get, but returns the key's own revision. For a compare-and-swap, pass it to PutWithOptions in the
        condition only_if.

        Errors: org.raftkv1.Error.NotFound and InvalidArgument, as for Get.
    -->
    <method name="GetWithRevision">
      <arg name="key" type="s" direction="in"/>
      <arg name="value" type="s" direction="out"/>
      <arg name="modify_revision" type="t" direction="out"/>
    </method>

    <!--
        GetBytes:
        @key: the key
        @value: its value
        @create_revision: the revision of the write that created the key
        @modify_revision: the revision of the last write to it
        @version: the number of writes since its creation, starting at 1
        @revision: the revision of the data that was read

        Like Get, but for binary data.

        Errors: org.raftkv1.Error.NotFound if the key does not exist.
    -->
    <method name="GetBytes">
      <arg name="key" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="value" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="create_revision" type="t" direction="out"/>
      <arg name="modify_revision" type="t" direction="out"/>
      <arg name="version" type="t" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetStale:
        @key: the key, as text
        @value: its value, as text
        @revision: the revision of the data that was read

        Reads a key from this node's local data, which may be out of date. No leader is required.

        Errors: org.raftkv1.Error.NotFound if the key does not exist locally; InvalidArgument if the value is not text
        (use GetStaleBytes); Unavailable for a while after a restart; see "Reads" in raftkv(7).
    -->
    <method name="GetStale">
      <arg name="key" type="s" direction="in"/>
      <arg name="value" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetStaleBytes:
        @key: the key
        @value: its value
        @create_revision: the revision of the write that created the key
        @modify_revision: the revision of the last write to it
        @version: the number of writes since its creation, starting at 1
        @revision: the revision of the data that was read

        Like GetStale, but for binary data.

        Errors: org.raftkv1.Error.NotFound and Unavailable, as for GetStale.
    -->
    <method name="GetStaleBytes">
      <arg name="key" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="value" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="create_revision" type="t" direction="out"/>
      <arg name="modify_revision" type="t" direction="out"/>
      <arg name="version" type="t" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        Delete:
        @key: the key, as text
        @revision: the revision of this delete
        @existed: whether the key existed

        Deletes a key. Deleting a missing key succeeds and changes nothing.
    -->
    <method name="Delete">
      <arg name="key" type="s" direction="in"/>
      <arg name="revision" type="t" direction="out"/>
      <arg name="existed" type="b" direction="out"/>
    </method>

    <!--
        DeleteBytes:
        @key: the key
        @revision: the revision of this delete
        @existed: whether the key existed

        Like Delete, but for binary data.
    -->
    <method name="DeleteBytes">
      <arg name="key" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="revision" type="t" direction="out"/>
      <arg name="existed" type="b" direction="out"/>
    </method>

    <!--
        List:
        @prefix: list only keys with this prefix; empty for all keys
        @from: the key to start at (inclusive); empty to start at the first key
        @limit: the maximum number of items, up to 10000; 0 means 1000
        @items: the keys and values, sorted by key in byte order
        @continuation: the "from" argument for the next page; empty after the last page
        @revision: the revision of the data that was read

        Lists keys and their values with a linearizable read. A page holds up to 1 MiB of keys and values, or one larger
        item. Later pages may reflect later writes.

        Errors: org.raftkv1.Error.InvalidArgument if a key or value in the page, or the continuation key, is not text.
        The message names that key and the next key to continue from. Use ListBytes to include such keys.
    -->
    <method name="List">
      <arg name="prefix" type="s" direction="in"/>
      <arg name="from" type="s" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="items" type="a(ss)" direction="out"/>
      <arg name="continuation" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;QPair&lt;QString,QString&gt;&gt;"/>
    </method>

    <!--
        ListBytes:
        @prefix: list only keys with this prefix; empty for all keys
        @from: the key to start at (inclusive); empty to start at the first key
        @limit: the maximum number of items, up to 10000; 0 means 1000
        @max_bytes: the maximum total size of keys and values, up to 4194304 (4 MiB); 0 means 1 MiB. The first item is
            returned even if it is larger
        @continuation: empty, or the "next_continuation" of the previous page, which overrides "from"
        @items: for each key, in byte order: key, value, create revision, modify revision, version
        @next_continuation: the "continuation" argument for the next page; empty after the last page
        @revision: the revision of the data that was read

        Like List, but for binary data.
    -->
    <method name="ListBytes">
      <arg name="prefix" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="from" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="limit" type="u" direction="in"/>
      <arg name="max_bytes" type="t" direction="in"/>
      <arg name="continuation" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="items" type="a(ayayttt)" direction="out"/>
      <arg name="next_continuation" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="revision" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvItem&gt;"/>
    </method>

    <!--
        ListStale:
        @prefix: list only keys with this prefix; empty for all keys
        @from: the key to start at (inclusive); empty to start at the first key
        @limit: the maximum number of items, up to 10000; 0 means 1000
        @items: the keys and values, sorted by key in byte order
        @continuation: the "from" argument for the next page; empty after the last page
        @revision: the revision of the data that was read

        Like List, but reads this node's local data, which may be out of date. No leader is required.

        Errors: org.raftkv1.Error.InvalidArgument as for List (use ListStaleBytes); Unavailable as for GetStale.
    -->
    <method name="ListStale">
      <arg name="prefix" type="s" direction="in"/>
      <arg name="from" type="s" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="items" type="a(ss)" direction="out"/>
      <arg name="continuation" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;QPair&lt;QString,QString&gt;&gt;"/>
    </method>

    <!--
        ListStaleBytes:
        @prefix: list only keys with this prefix; empty for all keys
        @from: the key to start at (inclusive); empty to start at the first key
        @limit: the maximum number of items, up to 10000; 0 means 1000
        @max_bytes: the maximum total size of keys and values, up to 4194304 (4 MiB); 0 means 1 MiB. The first item is
            returned even if it is larger
        @continuation: empty, or the "next_continuation" of the previous page, which overrides "from"
        @items: for each key, in byte order: key, value, create revision, modify revision, version
        @next_continuation: the "continuation" argument for the next page; empty after the last page
        @revision: the revision of the data that was read

        Like ListStale, but for binary data.

        Errors: org.raftkv1.Error.Unavailable as for GetStale.
    -->
    <method name="ListStaleBytes">
      <arg name="prefix" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="from" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="limit" type="u" direction="in"/>
      <arg name="max_bytes" type="t" direction="in"/>
      <arg name="continuation" type="ay" direction="in">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="items" type="a(ayayttt)" direction="out"/>
      <arg name="next_continuation" type="ay" direction="out">
        <annotation name="org.gtk.GDBus.C.ForceGVariant" value="true"/>
      </arg>
      <arg name="revision" type="t" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QList&lt;RaftkvItem&gt;"/>
    </method>

    <!--
        PutWithOptions:
        @key: the key (s or ay)
        @value: its new value (s or ay)
        @options: only_if (a{sv}): a condition on this key; previous (b): return the previous item; lease (t): attach
            the key to this lease, or detach it if the value is 0; ignore_value, ignore_lease (b): keep the value or
            the lease of the key, which must exist; ttl_ms (t): delete the key this long after its last successful put
        @results: revision (t): the revision of this write; created (b): whether the key was created; previous (an
            item): present if requested and the key existed

        Sets a key, like Put. For example, only_if = {exists: false} only creates a new key, and only_if =
        {modify_revision: 17} updates the key only if it was last changed at revision 17.

        Errors: org.raftkv1.Error.CompareFailed if the condition is false; NotFound if the lease does not exist;
        TooLarge if the lease would have more than 100,000 keys or 64 MiB. Nothing is changed.
    -->
    <method name="PutWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="value" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In2" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetWithOptions:
        @key: the key (s or ay)
        @options: stale (b): read local data, like GetStale; min_revision (t): wait until the node has reached this
            revision; revision (t): read the key as it was at this revision; allow_missing (b): omit "item" instead of
            failing with NotFound
        @results: item (an item): the key and its value; item_lease (t): its lease, if any; revision (t): the revision
            of the data that was read; current_revision (t): with the option "revision", the latest one

        Reads a key, like Get.

        Errors: org.raftkv1.Error.NotFound if the key does not exist; Timeout if min_revision is not reached within 20
        s; Compacted if the revision is no longer retained; InvalidArgument if it is in the future.
    -->
    <method name="GetWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        DeleteWithOptions:
        @key: the key (s or ay)
        @options: only_if (a{sv}): a condition on this key; previous (b): return the deleted item
        @results: revision (t): the revision of this delete; existed (b): whether the key existed; deleted (t): the
            number of deleted keys; previous (an array of items): empty unless requested

        Deletes a key, like Delete.

        Errors: org.raftkv1.Error.CompareFailed if the condition is false. Nothing is changed.
    -->
    <method name="DeleteWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        DeleteRange:
        @range: prefix (s or ay): the prefix of the keys; from (s or ay): the start key, inclusive; to (s or ay): the
            end key, exclusive. Each is optional, and an empty dictionary selects all keys
        @options: previous (b): return the deleted items
        @results: as for DeleteWithOptions, and at_least (b): "deleted" is a lower bound, because counting did not
            finish within 20 s

        Deletes a range of keys atomically. Watches receive all its events with one revision.

        Errors: org.raftkv1.Error.TooLarge if "previous" would exceed 6 MiB or 10,000 keys. Nothing is changed.
    -->
    <method name="DeleteRange">
      <arg name="range" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        ListWithOptions:
        @options: prefix, from, to (s or ay): as for DeleteRange; reverse (b): use descending order; limit (u),
            max_bytes (t): as for ListBytes; keys_only (b): omit the values; count_only (b): only count the keys, up to
            100000 per page; continuation (ay): from the previous page of the same list; stale (b): read local data,
            like ListStale; min_revision, revision (t): as for GetWithOptions; sort (s): key, version,
            create-revision, modify-revision or value; min_create_revision, max_create_revision, min_modify_revision,
            max_modify_revision (t): omit keys outside these inclusive bounds; with_total (b): also count the range;
            with_sizes (b): with keys_only, return items_value_sizes (at), unless all values are empty
        @results: items (an array of items); items_leases (at): the lease of each item or 0, present if any item has a
            lease; continuation (ay): empty after the last page; next (ay): the key that currently starts the next page;
            count (t): with count_only, the number of keys in this page; revision (t): the revision of the data that was
            read; current_revision (t): as for GetWithOptions; total (t): with with_total, the number of keys in the
            rest of the range, regardless of limits and bounds

        Lists keys, like List. To read all pages at one revision, pass the revision of the first page with each
        continuation. A list that is not sorted by key requires this.

        Errors: org.raftkv1.Error.Timeout if min_revision is not reached within 20 s; Compacted as for GetWithOptions.
    -->
    <method name="ListWithOptions">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        Transact:
        @compares: up to 128 conditions, each with an additional entry "key" (s or ay), or "range" (a{sv}) for a
            condition that must hold for every key in a range; lease (t) compares the lease ID
        @operations: up to 128 operations to run if all conditions are true
        @options: otherwise (a(sa{sv})): the operations to run if a condition is false; always_respond (b): return
            results instead of CompareFailed; stale (b): read local data, if there are no writes
        @results: succeeded (b): whether all conditions were true; failed_compare (u): if not, the zero-based index of
            the first false one; revision (t): the revision of the writes, or of the data that was read; results (an
            array): the name and results of each operation that ran, in order

        Runs several operations atomically and in order. A key that is put may not be written again, and all writes
        share one revision.

        An operation (sa{sv}) consists of a name and a dictionary of arguments and options. "get", "put", "delete" and
        "list" use the same argument, option and result names as the corresponding "WithOptions" methods, except that
        only_if, stale, min_revision and continuation are not allowed. "delete" accepts a "range" (a{sv}), as for
        DeleteRange, instead of "key". A "get" of a missing key returns no "item". "transaction" nests a transaction
        with the entries compares, operations and otherwise. All conditions are evaluated before any operation runs.
        A "put" with ttl_ms must be the only operation.

        Errors: org.raftkv1.Error.CompareFailed if a condition is false and "otherwise" is empty; TooLarge if the
        results would exceed 6 MiB. Nothing is changed.
    -->
    <method name="Transact">
      <arg name="compares" type="aa{sv}" direction="in"/>
      <arg name="operations" type="a(sa{sv})" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QList&lt;QVariantMap&gt;"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QList&lt;QPair&lt;QString,QVariantMap&gt;&gt;"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In2" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        Watch:
        @options: keys (as or aay), ranges (aa{sv}, each as for DeleteRange): what to watch, 1 to 128 in total;
            from_revision (t): the first revision to deliver, at most the latest plus one, or 0 to start now; keys_only
            (b): omit the values; previous (b): include the previous item; without_puts, without_deletes (b): omit these
            events
        @watch: the path of an object with the interface org.raftkv1.Watch

        Creates a watch object. Once its Start method is called, it sends changes to this caller only. Invalid option
        values are reported by Start.

        Errors: org.raftkv1.Error.Busy if the user has too many watches.
    -->
    <method name="Watch">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="watch" type="o" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
    </method>

    <!--
        WatchText:
        @options: as for Watch
        @watch: the path of an object with the interface org.raftkv1.Watch

        Like Watch, but the items in its events have the type (ssttt), with the key and the value as strings. An item
        whose key or value is not text keeps the type (ayayttt), so that no change is lost.
    -->
    <method name="WatchText">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="watch" type="o" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
    </method>

    <!--
        GetHistory:
        @key: the key (s or ay)
        @options: revision (t): omit later versions; limit (u): the maximum number of versions, up to 10000, where 0
            means 1000; keys_only (b): omit the values; stale (b): read the node's local data
        @results: events (aa{sv}): puts and deletes, as in the Changed signal of org.raftkv1.Watch, and with
            time (t), in seconds since the epoch, if it is known; next (t): the
            "revision" option for the next page, or 0 after the last page; revision (t): the revision of the data;
            compacted_revision (t): where the history starts

        Returns the retained versions of a key, newest first. A page also ends after 1 MiB.

        Errors: org.raftkv1.Error.Compacted if the requested revision is no longer retained.
    -->
    <method name="GetHistory">
      <arg name="key" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetRevisionTime:
        @options: revision (t): the revision to find the time of; time (t): the time to find the revision at, in
            seconds since the epoch; stale (b): read the node's local data
        @results: revision (t): the revision; time (t): when the last change up to it was made, or 0 if that is not
            known; compacted_revision (t): where the history starts; now (t): the leader's current time

        Finds the revision at a time, or the time of a revision. The revision at a time has all changes that were
        made before that second. Without either option, it describes the latest revision.

        Errors: org.raftkv1.Error.Compacted if the history does not reach back that far, or the leader's clock was
        set since.
    -->
    <method name="GetRevisionTime">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        Compact:
        @revision: the oldest revision to keep
        @options: only the common options
        @results: revision (t): the revision of the compaction; compacted_revision (t): where the history now starts

        Discards the history before a revision, on all members.

        Errors: org.raftkv1.Error.InvalidArgument (the revision is in the future), Compacted (an earlier call named this
        revision or a later one).
    -->
    <method name="Compact">
      <arg name="revision" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GrantLease:
        @ttl_ms: the time to live in milliseconds, from 1000 to 9000000000000
        @options: lease (t): the ID to use, or 0 to generate one; the session options described above
        @results: lease (t): the lease ID; revision (t): the revision of this write

        Creates a lease, which expires unless it is renewed within its time to live.

        Errors: org.raftkv1.Error.AlreadyExists if the chosen ID is in use;
        Busy if a lease limit is reached. A cluster may have 1,000,000 leases. Once a role
        exists, some of them are reserved, a user who is not an administrator may have 250,000, and a user without a
        role 1,000.
    -->
    <method name="GrantLease">
      <arg name="ttl_ms" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RenewLeases:
        @leases: 1 to 10000 lease IDs
        @options: with_ttl (b): fill in ttl_ms
        @results: ended (at): the leases that no longer exist or were refused; all others were renewed; ttl_ms (at): the
            time to live of each requested lease, or 0; revision (t): the latest revision; refused (at): those in ended that
            exist, but that the caller may not renew

        Resets the remaining time of each lease to its time to live. The caller should count that time from when it sent
        the call.
    -->
    <method name="RenewLeases">
      <arg name="leases" type="at" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QList&lt;qulonglong&gt;"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RevokeLease:
        @lease: the lease ID
        @options: the session options described above
        @results: revision (t): the revision of this write; deleted (t): the number of deleted keys

        Revokes a lease and deletes its keys.

        Errors: org.raftkv1.Error.NotFound if the lease does not exist.
    -->
    <method name="RevokeLease">
      <arg name="lease" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        ListLeases:
        @options: lease (t): return only this lease, with its keys; from (t): the ID to start at; limit (u): the maximum
            number of leases, up to 10000, where 0 means 1000; keys_from (s or ay): the key of a single lease to start at
        @results: leases (aa{sv}): the leases; next (t): the "from" option for the next page, or 0 after the last page;
            next_key (ay): the same for "keys_from"; revision (t): the revision of the data that was read

        Lists the leases known to the leader, sorted by ID. Each has the entries id, ttl_ms, remaining_ms (the time
        until it expires), key_count, granted (the revision of the grant) and owner (a number that stands for its user,
        or 0), all of type t. If a single lease was requested, keys (aay) holds a page of 1000
        keys, except those that the caller may not read.

        Errors: org.raftkv1.Error.NotFound if the requested lease does not exist.
    -->
    <method name="ListLeases">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetUsage:
        @options: prefix (ay); depth (u): separators after the prefix in the name of a group, default 1; separator (ay): one
            byte, default "/"; limit (u): groups to return, default 50, at most 1000; stale (b)
        @results: groups (aa{sv}): prefix (ay), keys (t), bytes (t), history_versions (t) and history_bytes (t) of the largest
            groups; total (a{sv}): the same for the whole prefix; omitted (t): the number of further groups; revision (t)

        Adds up keys and their history by prefix, like du(1). Once roles exist, the caller must be allowed to read the prefix.

        Callers other than root and the daemon's user need the polkit action org.raftkv1.read-keys.

        Errors: org.raftkv1.Error.InvalidArgument, NoLeader, Timeout, Unavailable, PermissionDenied.
    -->
    <method name="GetUsage">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>
  </interface>
</node>
