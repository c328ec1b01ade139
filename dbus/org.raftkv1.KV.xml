<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.KV:
      @short_description: Keys and values

      Implemented by /org/raftkv1 of each node, on the bus name org.raftkv1.NAME. Every node answers every method:
      what only the leader can do is forwarded to it.

      A key has 1 to 4096 bytes, a value 0 to 4194304 (4 MiB), any bytes. The methods without "Bytes" are for text:
      UTF-8 without NUL and without Unicode's noncharacters, as D-Bus strings are. Where a stored key or value is not
      text they answer org.raftkv1.Error.InvalidArgument with a message that names the method to use instead.

      A revision is the index of the write in the replicated log: it grows with every write to the cluster.

      The methods whose names end in "WithOptions", DeleteRange, Transact and those of leases take text as well as bytes:
      where a key or value stands in a variant, an option included, it is a string (s) or an array of bytes (ay). Options
      that are left out are 0, false or empty. One that there is not, or that has another type, is
      org.raftkv1.Error.InvalidArgument, with a message that names what is allowed. Their results are a dictionary, to
      which newer versions may add; in it keys and values are always bytes, and an item is (ayayttt): key, value, create
      revision, modify revision, version (how often it was written since its creation, from 1). Where a key has a lease, it
      stands beside the item under the item's name with "_lease" behind it, as in item_lease (t); beside several items, as
      in items_leases (at), there is one for each, 0 for none. Other methods do not tell leases.

      A lease lives as long as it is renewed, and its keys are deleted when it ends. A session is a lease whose owner can send
      a write again when its outcome is unknown: it takes effect once, and gets the same answer. Methods that write and
      have options take for it: session (t): the lease; number (t): of the write, from 1, the same when it is sent again;
      answered (t): the caller has the answers of all writes up to this number. Errors of such a write:
      org.raftkv1.Error.SessionEnded when the lease has ended, and it is unknown whether an earlier try took effect;
      TooLarge when the results would have more than 64 KiB; nothing happened.

      A condition (a{sv}) holds when what the key has now stands in the given relation to what the condition names. It
      names one of: exists (b); create_revision, modify_revision, version (t), which are 0 for a missing key; value (s or
      ay), where none holds for a missing key. The relation (s) is "equal" unless it is given as "not-equal", "less" or
      "greater", as in "version less 5".

      Root and the user that the daemon runs as may call these methods. On the system bus polkit decides whether others
      may: its actions are org.raftkv1.read-keys and org.raftkv1.write-keys, by default for administrators. A write that
      answers what was there before, or compares it, or belongs to a session, takes both. Who may not gets org.raftkv1.Error.PermissionDenied. A sender may have 256 calls and 16 MiB of arguments under way at a time, a user
      through all connections 1024 calls and 32 MiB, all users together 4096 calls and 128 MiB; above that a call is answered with org.raftkv1.Error.Busy and nothing
      happens. Answers wait in the node while their caller has 8 MiB of others, or its user 32 MiB, to read. Calls that may have
      large results are delayed until then. When a sender leaves the bus, its calls are dropped; a write that was begun goes on. That is also so for
      calls that want no reply: their sender has to stay until they took effect.

      Errors of all methods: org.raftkv1.Error.InvalidArgument (the message says what is allowed), TooLarge (a key or
      value above its limit), NoLeader (no leader was known within 20 s; nothing happened), NotLeader (the leader
      changed; nothing happened), Busy (nothing happened), NoSpace (the disks of a majority are full), Unavailable
      (this node can't answer now), Timeout (no answer within 20 s), Internal (a defect or a failed disk; see the
      node's journal), PermissionDenied. A write whose outcome is unknown says so in its message.
  -->
  <interface name="org.raftkv1.KV">
    <!--
        Put:
        @key: the key, as text
        @value: its new value, as text
        @revision: the revision of this write
        @created: whether the key was not there before

        Sets a key. Answered once a majority of the voters has it on disk and the leader has applied it.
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
        @created: whether the key was not there before

        As Put, for any bytes.
    -->
    <method name="PutBytes">
      <arg name="key" type="ay" direction="in"/>
      <arg name="value" type="ay" direction="in"/>
      <arg name="revision" type="t" direction="out"/>
      <arg name="created" type="b" direction="out"/>
    </method>

    <!--
        Get:
        @key: the key, as text
        @value: its value, as text
        @revision: the revision of the state that answered

        Reads a key, linearizably: it sees every write that was acknowledged before the call.

        Errors: org.raftkv1.Error.NotFound when there is no such key; InvalidArgument when the value is not text: use
        GetBytes.
    -->
    <method name="Get">
      <arg name="key" type="s" direction="in"/>
      <arg name="value" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetBytes:
        @key: the key
        @value: its value
        @create_revision: the revision of the write that created the key
        @modify_revision: the revision of the last write to it
        @version: how often it was written since its creation, from 1
        @revision: the revision of the state that answered

        As Get, for any bytes.

        Errors: org.raftkv1.Error.NotFound when there is no such key.
    -->
    <method name="GetBytes">
      <arg name="key" type="ay" direction="in"/>
      <arg name="value" type="ay" direction="out"/>
      <arg name="create_revision" type="t" direction="out"/>
      <arg name="modify_revision" type="t" direction="out"/>
      <arg name="version" type="t" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        GetStale:
        @key: the key, as text
        @value: its value, as text
        @revision: the revision of the state that answered

        Reads a key from this node's own state, however old that is: the revision says. It needs no leader.

        Errors: org.raftkv1.Error.NotFound when that state has no such key; InvalidArgument when the value is not
        text: use GetStaleBytes; Unavailable until a restarted node has caught up with what it may have shown before.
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
        @version: how often it was written since its creation, from 1
        @revision: the revision of the state that answered

        As GetStale, for any bytes.

        Errors: org.raftkv1.Error.NotFound when that state has no such key; Unavailable until a restarted node has
        caught up with what it may have shown before.
    -->
    <method name="GetStaleBytes">
      <arg name="key" type="ay" direction="in"/>
      <arg name="value" type="ay" direction="out"/>
      <arg name="create_revision" type="t" direction="out"/>
      <arg name="modify_revision" type="t" direction="out"/>
      <arg name="version" type="t" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        Delete:
        @key: the key, as text
        @revision: the revision of this delete
        @existed: whether the key was there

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
        @existed: whether the key was there

        As Delete, for any bytes.
    -->
    <method name="DeleteBytes">
      <arg name="key" type="ay" direction="in"/>
      <arg name="revision" type="t" direction="out"/>
      <arg name="existed" type="b" direction="out"/>
    </method>

    <!--
        List:
        @prefix: list the keys that begin with this; empty: all
        @from: start at the first key that is not less than this; empty: at the first
        @limit: the most items to give, at most 10000; 0: 1000
        @items: keys and values, in the order of the keys' bytes
        @continuation: empty when the list is complete, else the key to give as "from" for the next page
        @revision: the revision of the state that answered

        Lists keys with their values, linearizably. A page holds up to 1 MiB of keys and values, but at least one
        item. A later page may see later writes.

        Errors: org.raftkv1.Error.InvalidArgument when a key or value of the page, or the key to continue from, is not
        text. The message names the key, and the next one to list from; ListBytes lists all.
    -->
    <method name="List">
      <arg name="prefix" type="s" direction="in"/>
      <arg name="from" type="s" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="items" type="a(ss)" direction="out"/>
      <arg name="continuation" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        ListBytes:
        @prefix: list the keys that begin with this; empty: all
        @from: start at the first key that is not less than this; empty: at the first
        @limit: the most items to give, at most 10000; 0: 1000
        @max_bytes: the most bytes of keys and values to give, at most 4194304 (4 MiB), but at least one item is given;
            0: 1048576 (1 MiB)
        @continuation: empty, or what the previous page returned; it replaces "from"
        @items: for each key, in the order of the keys' bytes: key, value, create revision, modify revision, version
        @next_continuation: empty when the list is complete, else what to give as "continuation" for the next page
        @revision: the revision of the state that answered

        As List, for any bytes.
    -->
    <method name="ListBytes">
      <arg name="prefix" type="ay" direction="in"/>
      <arg name="from" type="ay" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="max_bytes" type="t" direction="in"/>
      <arg name="continuation" type="ay" direction="in"/>
      <arg name="items" type="a(ayayttt)" direction="out"/>
      <arg name="next_continuation" type="ay" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        ListStale:
        @prefix: list the keys that begin with this; empty: all
        @from: start at the first key that is not less than this; empty: at the first
        @limit: the most items to give, at most 10000; 0: 1000
        @items: keys and values, in the order of the keys' bytes
        @continuation: empty when the list is complete, else the key to give as "from" for the next page
        @revision: the revision of the state that answered

        As List, from this node's own state, however old that is: the revision says. It needs no leader.

        Errors: those of List, which name ListStaleBytes; Unavailable until a restarted node has caught up with what it may
        have shown before.
    -->
    <method name="ListStale">
      <arg name="prefix" type="s" direction="in"/>
      <arg name="from" type="s" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="items" type="a(ss)" direction="out"/>
      <arg name="continuation" type="s" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        ListStaleBytes:
        @prefix: list the keys that begin with this; empty: all
        @from: start at the first key that is not less than this; empty: at the first
        @limit: the most items to give, at most 10000; 0: 1000
        @max_bytes: the most bytes of keys and values to give, at most 4194304 (4 MiB), but at least one item is given;
            0: 1048576 (1 MiB)
        @continuation: empty, or what the previous page returned; it replaces "from"
        @items: for each key, in the order of the keys' bytes: key, value, create revision, modify revision, version
        @next_continuation: empty when the list is complete, else what to give as "continuation" for the next page
        @revision: the revision of the state that answered

        As ListStale, for any bytes.

        Errors: org.raftkv1.Error.Unavailable until a restarted node has caught up with what it may have shown before.
    -->
    <method name="ListStaleBytes">
      <arg name="prefix" type="ay" direction="in"/>
      <arg name="from" type="ay" direction="in"/>
      <arg name="limit" type="u" direction="in"/>
      <arg name="max_bytes" type="t" direction="in"/>
      <arg name="continuation" type="ay" direction="in"/>
      <arg name="items" type="a(ayayttt)" direction="out"/>
      <arg name="next_continuation" type="ay" direction="out"/>
      <arg name="revision" type="t" direction="out"/>
    </method>

    <!--
        PutWithOptions:
        @key: the key (s or ay)
        @value: its new value (s or ay)
        @options: only_if (a{sv}): a condition of this key; previous (b): answer with what it was before; lease (t): delete
            the key when this lease ends; 0: keep it, also when it had a lease before
        @results: revision (t): of this write; created (b): whether the key was not there before; previous (an item):
            where it was asked for, and the key was there

        Sets a key, as Put. For example, with the options only_if = {exists: false} it only creates it, and with only_if =
        {modify_revision: 17} it changes it only if nobody else has since that revision.

        Errors: org.raftkv1.Error.CompareFailed when the condition does not hold; NotFound when there is no such lease;
        TooLarge when it would have more than 10,000 keys or 64 MiB of them; nothing happened.
    -->
    <method name="PutWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="value" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        GetWithOptions:
        @key: the key (s or ay)
        @options: stale (b): from this node's own state, as GetStale; min_revision (t): wait until the state that
            answers has come that far
        @results: item (an item): the key with its value; item_lease (t): its lease, if it has one; revision (t): of the
            state that answered

        Reads a key, as Get.

        Errors: org.raftkv1.Error.NotFound when there is no such key; Timeout when the state did not come that far within
        20 s.
    -->
    <method name="GetWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        DeleteWithOptions:
        @key: the key (s or ay)
        @options: only_if (a{sv}): a condition of this key; previous (b): answer with what it was before
        @results: revision (t): of this delete; existed (b): whether the key was there; deleted (t): how many keys that
            were; previous (an array of items): where it was asked for

        Deletes a key, as Delete.

        Errors: org.raftkv1.Error.CompareFailed when the condition does not hold; nothing happened.
    -->
    <method name="DeleteWithOptions">
      <arg name="key" type="v" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        DeleteRange:
        @range: prefix, from, to (s or ay): the keys that begin with the one, are not less than the next and less than
            the last. What is left out bounds nothing: an empty range is all keys
        @options: previous (b): answer with what was deleted
        @results: those of DeleteWithOptions; at_least (b): there were more keys than "deleted", which were not all counted
            within 20 s

        Deletes some of the keys at once: no read sees some of them gone and others not. Watches are told of more than 100
        keys in portions.

        Errors: org.raftkv1.Error.TooLarge when "previous" would be more than 6 MiB, or 10,000 keys; nothing happened.
    -->
    <method name="DeleteRange">
      <arg name="range" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        ListWithOptions:
        @options: prefix, from, to (s or ay): as the range of DeleteRange; reverse (b): the last keys first; limit (u): the
            most items to give, at most 10000, 0: 1000; max_bytes (t): as for ListBytes; keys_only (b): leave the values
            out; count_only (b): only count the keys, up to 100000 a page; continuation (ay): of the previous page's
            results, to the same list; stale (b): from this node's own state, as ListStale; min_revision (t): wait until
            the state that answers has come that far
        @results: items (an array of items); items_leases (at): the lease of each, 0 for none, if any has one; continuation
            (ay): empty when the list is complete; next (ay): the first key of the next page, as it is now; count (t): with
            count_only, the keys of this page; revision (t): of the state that answered

        Lists keys in the order of their bytes, as List.

        Errors: org.raftkv1.Error.Timeout when the state did not come that far within 20 s.
    -->
    <method name="ListWithOptions">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        Transact:
        @compares: conditions, each with the key that it is about as "key" (s or ay); at most 128
        @operations: what to do when all conditions hold; at most 128
        @options: otherwise (an array as operations): what to do when one does not
        @results: succeeded (b): whether all conditions held; failed_compare (u): otherwise the first that did not, from
            0; revision (t): of what was written, or of the state that was read; results (an array): of each operation
            that was carried out its name and its results, in their order

        Carries out several operations, all or none, in their order, with no other write in between. An operation is
        (sa{sv}), its name and its arguments. They are "get", "put", "delete" and "list", with the arguments, options and
        results of GetWithOptions, PutWithOptions, DeleteWithOptions and ListWithOptions by their names; "delete" takes
        instead of "key" a "range" (a{sv}), as DeleteRange. An operation has no condition of its own (only_if), and reads
        neither stale, nor from a revision, nor with a continuation. A "get" of a missing key has no "item" in its results.
        Each key is written once at most, and all that is written has one revision.

        Errors: org.raftkv1.Error.CompareFailed when a condition does not hold and there is nothing to do otherwise;
        TooLarge when the results would have more than 6 MiB; nothing happened.
    -->
    <method name="Transact">
      <arg name="compares" type="aa{sv}" direction="in"/>
      <arg name="operations" type="a(sa{sv})" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        Watch:
        @options: keys (as or aay), ranges (aa{sv}, each as for DeleteRange): what to watch, together at least one and at
            most 128; from_revision (t): the first revision that is wanted, at most one above the newest, 0: from now on;
            keys_only (b): leave the values out; previous (b): also tell what a key was before; without_puts,
            without_deletes (b)
        @watch: the path of an object with the interface org.raftkv1.Watch

        Makes an object that tells of changes once its method Start is called, to this caller alone. What is wrong with
        the options' values is told by Start.

        Errors: org.raftkv1.Error.Busy (the user has too many watches).
    -->
    <method name="Watch">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="watch" type="o" direction="out"/>
    </method>

    <!--
        GrantLease:
        @ttl_ms: its time to live in milliseconds, 1000 to 2592000000 (30 days)
        @options: those of sessions
        @results: lease (t): its id

        Begins a lease. It never ends by itself when it is renewed at least once in its time to live.

        Errors: org.raftkv1.Error.Busy when there are 1,000,000 leases; nothing happened.
    -->
    <method name="GrantLease">
      <arg name="ttl_ms" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        RenewLeases:
        @leases: their ids, 1 to 10000
        @options: none yet
        @results: ended (at): those that there are no longer; all others were renewed

        Gives leases their whole time to live again, counted from before this call.
    -->
    <method name="RenewLeases">
      <arg name="leases" type="at" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        RevokeLease:
        @lease: its id
        @options: those of sessions
        @results: revision (t): of this write; deleted (t): how many keys the lease had

        Ends a lease now, and deletes its keys.

        Errors: org.raftkv1.Error.NotFound when there is no such lease.
    -->
    <method name="RevokeLease">
      <arg name="lease" type="t" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        ListLeases:
        @options: lease (t): only this one, with its keys; from (t): the first id that is wanted; limit (u): the most leases
            to give, at most 10000, 0: 1000
        @results: leases (an array of a{sv}), each with: id, ttl_ms, remaining_ms (until it ends, unless it is renewed),
            key_count (t); keys (aay): where one lease was asked for, its first 1000. next (t): list again from this id on,
            0: these were the last ones

        Lists leases in the order of their ids, as the leader knows them.

        Errors: org.raftkv1.Error.NotFound when there is no such lease.
    -->
    <method name="ListLeases">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>
  </interface>
</node>
