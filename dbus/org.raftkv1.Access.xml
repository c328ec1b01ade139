<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Access:
      @short_description: Users, and the roles that say what they may do

      Implemented by /org/raftkv1 of each node, on the bus name org.raftkv1.NAME. Users and roles are replicated, so every
      node has the same. While there is no role everyone may do everything; from the first one on a caller who is neither root nor the
      user that the daemon runs as has to be a user, by the id of his account, whose roles allow what he asks for.

      Anyone may call WhoAmI, root and the user that the daemon runs as all methods. On the system bus polkit decides
      whether others may: its action is org.raftkv1.manage-cluster, by default for administrators. Who may not gets
      org.raftkv1.Error.PermissionDenied; who is no user, Unauthenticated.

      Options that a node does not know are refused with org.raftkv1.Error.InvalidArgument; results may get further
      entries. The limits on calls under way, and the errors of all methods, are those of org.raftkv1.KV.
  -->
  <interface name="org.raftkv1.Access">
    <!--
        SetRole:
        @role: name (s): 1 to 64 letters, digits and the characters . _ - @ +; administer (b): allows everything; permissions (an array of
            a{sv}, at most 64), each with: range (a{sv}: prefix, from, to, as of DeleteRange; without it all keys), read (b), write (b)
        @options: none yet
        @results: revision (t): of this change

        Makes a role, or replaces the one of this name.

        Errors: org.raftkv1.Error.CompareFailed (nobody could administer the cluster after that: first make a user with a
        password or an account who has a role that may), TooLarge (there would be too many).
    -->
    <method name="SetRole">
      <arg name="role" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        RemoveRole:
        @name: its name
        @options: none yet
        @results: revision (t): of this change

        Removes a role. Without the last one everyone may do everything again.

        Errors: org.raftkv1.Error.NotFound, CompareFailed as for SetRole.
    -->
    <method name="RemoveRole">
      <arg name="name" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        SetUser:
        @user: name (s): as of a role; roles (as): at most 32; account (u): the id of the user's account on the machines of
            the nodes, 0: none
        @options: password (s): at most 1024 bytes, of which only a hash is kept; remove_password (b); only_password (b): roles and
            account stay as they are
        @results: revision (t): of this change

        Makes a user, or replaces the roles and the account of the one of this name. The password stays as it is without an option.

        Errors: org.raftkv1.Error.AlreadyExists (another user has the account), NotFound (with only_password),
        CompareFailed as for SetRole, TooLarge.
    -->
    <method name="SetUser">
      <arg name="user" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        RemoveUser:
        @name: his name
        @options: none yet
        @results: revision (t): of this change

        Removes a user. His leases end when their time is over.

        Errors: org.raftkv1.Error.NotFound, CompareFailed as for SetRole.
    -->
    <method name="RemoveUser">
      <arg name="name" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        GetAccess:
        @options: none yet
        @results: roles and users (arrays of a{sv}): as SetRole and SetUser take them; of a user also has_password (b)

        All users and roles.
    -->
    <method name="GetAccess">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>

    <!--
        WhoAmI:
        @options: none yet
        @results: user (s): the caller's name, empty: none; roles (as): those of his that there are; administers (b): he may do
            everything; open (b): there are no roles, so everyone may

        Who the caller is, as this node knows it.
    -->
    <method name="WhoAmI">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
    </method>
  </interface>
</node>
