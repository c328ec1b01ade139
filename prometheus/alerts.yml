# Prometheus alert rules for raftkv. Scrape each cluster as a job of its own.
# The guides named here are in /usr/share/doc/raftkv/docs.
groups:
  - name: raftkv
    rules:
      - alert: RaftkvNoLeader
        expr: raftkv_has_leader == 0 and raftkv_voters > 0 unless on (job) raftkv_has_leader == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has no leader'
          description: >-
            The cluster serves only stale reads. Run "raftkvctl status" to see which voters answer. If a
            majority is down, start those nodes or repair the network; if they are lost for good, follow
            guide/recovery.md#lost-majority.

      - alert: RaftkvWritesFail
        expr: min by (job) (raftkv_health{state="unavailable"}) == 1 and on (job) raftkv_has_leader == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'The cluster has a leader, but writes fail'
          description: >-
            Run "raftkvctl status", which names the cause. Most often, the disks of the leader or of a
            majority are full or hang.

      - alert: RaftkvNoFailureTolerated
        expr: |
          max by (job) (raftkv_tolerated_failures) == 0
          and on (job) raftkv_voters > 1 and on (job) raftkv_health{state="unavailable"} == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The cluster tolerates no further failure'
          description: >-
            Do not stop a member. Run "raftkvctl status", and repair the members that it names. A cluster of
            two voters needs a third.

      - alert: RaftkvSettingsDiffer
        expr: max by (job) (raftkv_differing_settings) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The members have different settings or CRLs'
          description: >-
            The cluster's behavior depends on which member leads or answers. "raftkvctl health" names the
            differences. Give all members the same values, as in guide/members.md#change-a-setting.

      - alert: RaftkvNotReady
        expr: raftkv_ready == 0 and raftkv_voters > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: >-
            Its page /readyz gives the reason. If only this node has no leader, check its connections to the
            peer ports. If it is receiving a snapshot, wait for that.

      - alert: RaftkvMemberDown
        expr: count by (job, peer) (raftkv_peer_reachable == 0 or raftkv_peer_contact_seconds > 10)
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: 'Member {{ $labels.peer }} does not answer'
          description: >-
            The cluster now tolerates fewer failures, so do not stop another member. On the member's machine,
            read "systemctl status raftkv@{{ $labels.peer }}". If it is running, check the network and the
            certificates. If its disk is lost, replace it as in guide/members.md#replace-a-machine.

      - alert: RaftkvCrashLoop
        expr: changes(raftkv_process_start_time_seconds[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} restarts repeatedly'
          description: >-
            Read "journalctl -u raftkv@NAME" for the cause, such as the watchdog, the OOM killer or a damaged
            file. Do not stop another member until this one stays up.

      # Also finds a crash loop of a node that never runs long enough to be scraped.
      - alert: RaftkvMemberFlaps
        expr: max by (job, peer) (changes(raftkv_peer_reachable[30m])) >= 8
        labels:
          severity: warning
        annotations:
          summary: 'The connection to member {{ $labels.peer }} breaks repeatedly'
          description: >-
            On the member's machine, read "journalctl -u raftkv@{{ $labels.peer }}". If it does not restart,
            check the network.

      - alert: RaftkvScrapeFailed
        expr: up{job=~"raftkv.*"} == 0 or (up == 0 and on (job, instance) last_over_time(raftkv_build_info[1d]))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot be scraped'
          description: >-
            Most other alerts cannot fire for this node. Run "raftkvctl status". If the node is running, check
            ListenMetrics= and the firewall.

      - alert: RaftkvClusterDown
        expr: |
          max by (job) (up{job=~"raftkv.*"} or (up and on (job) last_over_time(raftkv_build_info[1d]))) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No node of the cluster can be scraped'
          description: >-
            No other alert can fire. Run "raftkvctl status", and start the nodes if they are down. If the
            cluster is healthy, check ListenMetrics= and the firewall.

      - alert: RaftkvLeaderChangesOften
        expr: max by (job) (increase(raftkv_leader_changes_total[15m])) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The leader changes often'
          description: >-
            Each change interrupts writes. Look in the journals for restarts and closed links, and check for
            slow disks, packet loss and lack of CPU time. On a slow network, raise ElectionTimeoutSec= on all
            members.

      - alert: RaftkvMemberBehind
        expr: raftkv_peer_lag_entries > 10000 and raftkv_peer_reachable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Member {{ $labels.peer }} is far behind the leader'
          description: >-
            If "raftkvctl status" shows a snapshot transfer that makes progress, wait for it. Otherwise the
            member's disk or network is too slow for the write rate, or its disk is full. Find the writers
            with "raftkvctl clients".

      - alert: RaftkvDataDiffers
        expr: raftkv_alarm{alarm="data-differs"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The data of {{ $labels.instance }} differs from that of the other members'
          description: >-
            This member may return wrong data. Run "raftkvctl verify" to confirm it, take a backup from
            another member, and keep a copy of the data directory for analysis. Then check the machine's
            memory and disk, and replace the member as in guide/disk-space.md#verify-the-data.

      - alert: RaftkvRepairBlocked
        expr: raftkv_alarm{alarm="repair-blocked"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is damaged and cannot repair itself'
          description: >-
            "raftkvctl status" says what it waits for, or what you must do; see guide/disk-space.md#damaged-files.

      - alert: RaftkvRepairSlow
        expr: raftkv_alarm{alarm="repairing"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has been in repair for 10 minutes'
          description: >-
            "raftkvctl status" shows the progress, or the member that it waits for. Stop no other member
            meanwhile.

      - alert: RaftkvRepaired
        expr: raftkv_alarm{alarm="repaired"} == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has repaired itself'
          description: >-
            "raftkvctl status" gives the cause. Check the machine's disk, memory and kernel log. The alert
            ends after a day.

      - alert: RaftkvFileDamaged
        expr: raftkv_alarm{alarm="file-damaged"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A file of {{ $labels.instance }} is damaged or missing'
          description: >-
            The node may not start again, so take a backup before you stop it. The journal names the file.
            Check the machine's disk. If another voter is intact, replace the member as in
            guide/members.md#replace-a-machine; otherwise salvage it. If only .history files
            are affected, "raftkvctl compact" is enough; see guide/disk-space.md#damaged-files.

      - alert: RaftkvDiskTooSlow
        expr: raftkv_alarm{alarm="disk-slow"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} is too slow for the cluster to rely on'
          description: >-
            The member avoids leadership, and does not count as healthy. Read the kernel log with "journalctl
            -k", and look for other programs that use the disk. The alarm clears automatically.

      - alert: RaftkvNoSpace
        expr: raftkv_alarm{alarm="no-space"} == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is out of disk space'
          description: >-
            Puts fail once this is true of a majority of the voters. Enlarge the file system, remove other
            files, or delete keys; "raftkvctl usage" shows what takes the space. The alarm clears
            automatically.

      - alert: RaftkvQuotaReached
        expr: raftkv_alarm{alarm="quota-reached"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'The data of {{ $labels.instance }} has reached its quota'
          description: >-
            Writes that grow the data fail. Delete keys, or raise QuotaBytes= on all members; "raftkvctl
            usage" shows what takes the space. The alarm clears automatically.

      - alert: RaftkvQuotaNear
        expr: raftkv_alarm{alarm="quota-near"} == 1
        labels:
          severity: warning
        annotations:
          summary: 'The data of {{ $labels.instance }} is close to its quota'
          description: >-
            Find out with "raftkvctl usage" which keys grow. Delete keys, or raise QuotaBytes= on all members.

      - alert: RaftkvNoSpaceForSnapshot
        expr: raftkv_alarm{alarm="no-space-for-snapshot"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has no space to receive a snapshot'
          description: >-
            The member works, but could not catch up after a long outage. Enlarge the file system, or delete
            keys, until a second copy of the state fits. See guide/disk-space.md#space-for-a-snapshot.

      - alert: RaftkvWritesLost
        expr: raftkv_alarm{alarm="writes-lost"} == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has kept writes that the cluster has lost'
          description: >-
            Disk images were restored. "raftkvctl health" shows the commands that bring the writes back.
            See guide/disk-images.md#bring-lost-writes-back.

      - alert: RaftkvOtherCluster
        expr: raftkv_alarm{alarm="other-cluster"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has met a cluster that claims the same member'
          description: >-
            Members from before a recovery or restore are running, so two clusters may be accepting writes.
            Stop the one that you do not want to keep. See guide/recovery.md#if-the-old-members-return.

      - alert: RaftkvOldCATrusted
        expr: raftkv_alarm{alarm="old-ca-trusted"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has not finished replacing its CA'
          description: >-
            Anyone with the old CA's key may still have access. Repeat "raftkvctl certificate rotate". See
            guide/certificates.md#replace-the-ca.

      - alert: RaftkvOverloaded
        expr: raftkv_alarm{alarm="overloaded"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refuses large reads'
          description: >-
            Clients ask for more lists than the node can serve. Find them with "raftkvctl clients", and
            spread them over the members or make their lists smaller.

      - alert: RaftkvDiskFillingUp
        expr: predict_linear(raftkv_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
          description: >-
            Compare raftkv_state_bytes with the free space to see whether raftkv or another program is
            growing. "raftkvctl usage" shows keys and history by prefix. Delete keys, lower HistoryBytes=, or
            enlarge the file system.

      - alert: RaftkvDiskHangs
        expr: raftkv_disk_stall_seconds > 10
        labels:
          severity: critical
        annotations:
          summary: 'A disk operation hangs on {{ $labels.instance }}'
          description: >-
            Read the kernel log with "journalctl -k", and check the storage. The systemd watchdog will try to
            restart the node. If it is still the leader, move leadership with "raftkvctl transfer-leadership",
            or stop it.

      - alert: RaftkvSlowDisk
        expr: histogram_quantile(0.99, rate(raftkv_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Log syncs are slow on {{ $labels.instance }}'
          description: >-
            Every write waits for the disks of a majority. Look for other programs that use this disk, and for
            throttling by a cloud provider. Give the data directory its own SSD.

      - alert: RaftkvSlowRequests
        expr: |
          histogram_quantile(0.99, sum without (request)
            (rate(raftkv_request_duration_seconds_bucket{request=~"get|put|transaction"}[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Requests are slow on {{ $labels.instance }}'
          description: >-
            Search the node's journal for "Slow request" to see where the time goes; for forwarded requests,
            read the leader's journal. "raftkvctl clients" shows who causes the load.

      - alert: RaftkvRequestsFail
        expr: |
          sum without (request, outcome)
            (rate(raftkv_requests_total{outcome=~"Busy|Cancelled|Internal|NoLeader|NoSpace|Timeout|Unavailable"}[5m]))
          / sum without (request, outcome) (rate(raftkv_requests_total[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'More than 5% of the requests to {{ $labels.instance }} fail'
          description: >-
            Look at raftkv_requests_total by outcome. For Busy, Cancelled and Timeout, find the source of the load with
            "raftkvctl clients". For Internal, read the journal. For the others, run "raftkvctl health
            --strict".

      - alert: RaftkvCertificateExpires
        expr: raftkv_alarm{alarm="certificate-ends"} == 1
        labels:
          severity: warning
        annotations:
          summary: 'A certificate of {{ $labels.instance }} expires soon or has expired'
          description: >-
            Once it has expired, clients and members cannot connect. The journal names the certificate and the
            date, and why an automatic renewal has failed. If it is the CA, run "raftkvctl certificate rotate".
            Otherwise run "raftkvctl certificate renew", and reload the node.

      - alert: RaftkvClientCertificateExpires
        expr: min by (job, user, address) (raftkv_client_certificate_expiry_timestamp_seconds)
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.user }} at {{ $labels.address }} is connected with a certificate that is valid until
            {{ $value | humanizeTimestamp }}
          description: >-
            After that time, the program cannot connect again. Check that the certificate on its machine has
            been renewed, and restart the program. See guide/certificates.md#expiry.

      - alert: RaftkvBackupTooOld
        expr: |
          time() - max by (job) (max_over_time(raftkv_last_backup_timestamp_seconds[26h])) > 26 * 3600
          and on (job) last_over_time(raftkv_build_info[1d] offset 26h)
        labels:
          severity: warning
        annotations:
          summary: 'No member has been backed up for more than a day'
          description: >-
            Read "journalctl -u raftkv-backup@NAME" for the cause, and take a backup with "systemctl start
            raftkv-backup@NAME". If none is scheduled, run "systemctl enable --now raftkv-backup@NAME.timer"
            on at least one member. A backup whose command has failed does not count.

      # Only the node that the archiver uses reports the time, and forgets it when it restarts. The lag
      # is used because the timestamp comes from a clock that may be ahead of this one.
      - alert: RaftkvArchiveBehind
        expr: |
          time() - max by (job) (max_over_time((
            timestamp(raftkv_archive_lag_seconds) - raftkv_archive_lag_seconds and raftkv_archive_timestamp_seconds > 0
          )[1d:1m])) > 180
        labels:
          severity: warning
        annotations:
          summary: 'The archive is more than three minutes behind'
          description: >-
            Read "journalctl -u raftkv-archive@NAME" for the cause. Fix it while the cluster's history still has
            the missing changes; otherwise the archive gets a gap.

      - alert: RaftkvTurnStuck
        expr: max by (job, holder) (raftkv_turn_stuck) == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.holder }} has had the turn to restart or reboot for over an hour'
          description: >-
            No other member is restarted or rebooted meanwhile. Bring that machine back. If it is gone, or is not
            restarting any more, run "raftkvctl delete reboot/turn".

      - alert: RaftkvUserAtLimit
        expr: increase(raftkv_user_limit_refusals_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refuses the requests of a user who is at a limit'
          description: >-
            A user has too many leases, watches or requests. The node's journal names the user and the
            limit. Look for a program that does not release them.

      - alert: RaftkvConnectionsRefused
        expr: |
          increase(raftkv_client_connections_refused_total[5m]) > 0
          or increase(raftkv_etcd_connections_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refuses client connections'
          description: >-
            The node has reached MaxConnections= or its limit of open files. Look for a client that leaks
            connections with "raftkvctl --bus=system --node=NAME clients", which needs no TCP connection.
