<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "https://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
  <!--
      org.raftkv1.Access:
      @short_description: Users and roles

      Implemented by /org/raftkv1 on each node, under the bus name org.raftkv1.NAME. Users and roles are replicated to
      all nodes. Creating the first role enables access control. From then on, a caller's Unix user ID must be the
      account of a user whose roles allow the request. Root and the daemon's user are exempt.

      A node that may not have the current roles, for example while it joins or catches up, delays stale reads, watches,
      snapshots and backups by callers that are not exempt. After 5 s these calls fail with Unavailable.

      Anyone may call WhoAmI. For the other methods, callers on the system bus that are not exempt need the polkit
      action org.raftkv1.manage-cluster, which administrators have by default. Unauthorized calls fail with
      org.raftkv1.Error.PermissionDenied, or with Unauthenticated if the account belongs to no user.

      Unknown options fail with InvalidArgument, and later versions may add entries to the results. The call limits and
      common errors of org.raftkv1.KV apply.
  -->
  <interface name="org.raftkv1.Access">
    <!--
        SetRole:
        @role: name (s): 1 to 64 letters, digits and the characters . _ - @ +; administer (b): allow everything;
            inspect (b): allow reading everything, including backups;
            permissions (aa{sv}): up to 64 permissions, each with read (b), write (b) and range (a{sv}, as for
            DeleteRange; all keys if omitted)
        @options: none are defined
        @results: revision (t): the revision of this change

        Creates or replaces a role.

        Errors: org.raftkv1.Error.CompareFailed if no administrator with a password or an account would exist afterwards
        (create that user first); TooLarge if there would be too many roles.
    -->
    <method name="SetRole">
      <arg name="role" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RemoveRole:
        @name: the name of the role
        @options: none are defined
        @results: revision (t): the revision of this change

        Removes a role. Removing the last role disables access control.

        Errors: org.raftkv1.Error.NotFound; CompareFailed as for SetRole.
    -->
    <method name="RemoveRole">
      <arg name="name" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        SetUser:
        @user: name (s): same syntax as a role name; roles (as): up to 32 role names; account (u): the Unix user ID on
            the nodes' machines, or 0 for none
        @options: password (s): the new password, up to 1024 bytes, stored only as a hash; remove_password (b);
            only_password (b): leave the roles and account unchanged; only_new (b): fail if the user exists
        @results: revision (t): the revision of this change

        Creates a user, or replaces the roles and account of an existing one. The password changes only if an option
        requests it.

        Errors: org.raftkv1.Error.AlreadyExists (the account belongs to another user), NotFound (with only_password),
        CompareFailed (as for SetRole), TooLarge.
    -->
    <method name="SetUser">
      <arg name="user" type="a{sv}" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RemoveUser:
        @name: the name of the user
        @options: none are defined
        @results: revision (t): the revision of this change

        Removes a user. The user's leases remain until they expire.

        Errors: org.raftkv1.Error.NotFound; CompareFailed as for SetRole.
    -->
    <method name="RemoveUser">
      <arg name="name" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        GetAccess:
        @options: only_named (b): return only what the other options name, if it exists; user (s): a user, with its
            roles; role (s): a role
        @results: roles, users (aa{sv}): in the format of SetRole and SetUser; each user also includes has_password (b),
            certificates (aa{sv}) and revoked_until (t), as in UpdateCertificates;
            disabled (b): roles exist, but are not enforced; enforced (b): roles exist, and are enforced;
            revision (t): the revision of the last change; revocations (aa{sv}): those of nodes and removed users,
            each with serial (ay) and revoked (t)

        Returns the users and roles. The options user and role require only_named.
    -->
    <method name="GetAccess">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        WhoAmI:
        @options: none are defined
        @results: user (s): the caller's user name, or empty; roles (as): the caller's roles, omitting any that do not
            exist; administers (b): whether the caller may do everything; open (b): whether access control is off;
            unwritable (aa{sv}): the first 100 ranges of keys that the caller may not write, each with from (ay) and
            to (ay), where an empty bound is no limit

        Returns the caller's identity according to this node.
    -->
    <method name="WhoAmI">
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In0" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        EditAccess:
        @edit: enable, disable, add-role, delete-role, grant-permission, revoke-permission, grant-role or revoke-role
        @options: user (s); role (s); permission (a{sv}): as in SetRole; administer (b): with add-role and grant-role,
            create a missing role as one that administers
        @results: revision (t): the revision of this change; disabled (b): as in GetAccess; revoked (b): whether the
            revoked role or permission had been granted

        Changes one part of a user or role atomically. Only enable and disable turn access control on or off.
        delete-role also revokes the role from all users.

        Errors: org.raftkv1.Error.NotFound, AlreadyExists, TooLarge, CompareFailed (as for SetRole, or the role to grant
        does not exist).
    -->
    <method name="EditAccess">
      <arg name="edit" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        UpdateCertificates:
        @user: the name of the user
        @options: either revoke_until (t): revoke all certificates that were first issued until now, or until this Unix
            time if it is later; or certificate (a{sv}): one certificate, with invitation (t), serial (ay), host (s),
            address (s), and the Unix times issued (t) and revoked (t); or revocations (aa{sv}), with an empty user:
            entries for the cluster's CRL, each with serial (ay) and revoked (t). With a new certificate, roles (as)
            replaces the user's roles
        @results: revision (t): the revision of this change

        Records or revokes certificates of a user, for all members. To revoke one, set its invitation and revoked.

        Errors: org.raftkv1.Error.NotFound, TooLarge.
    -->
    <method name="UpdateCertificates">
      <arg name="user" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>

    <!--
        RenewCertificate:
        @certificate: a user certificate in PEM format, from an invitation or from raftkvctl init
        @options: none are defined
        @results: certificate (s): the new certificate, for the same key and name; crl (s): the CA's revocation list in
            PEM format, or empty

        Renews the caller's certificate. An administrator may also renew that of another user, or an expired one.

        Errors: org.raftkv1.Error.Unsupported (this node does not have the CA's key, or the CA expires first),
        PermissionDenied (the certificate is revoked), NotFound (its user does not exist), Busy.
    -->
    <method name="RenewCertificate">
      <arg name="certificate" type="s" direction="in"/>
      <arg name="options" type="a{sv}" direction="in"/>
      <arg name="results" type="a{sv}" direction="out"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.In1" value="QVariantMap"/>
      <annotation name="org.qtproject.QtDBus.QtTypeName.Out0" value="QVariantMap"/>
    </method>
  </interface>
</node>
