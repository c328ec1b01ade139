# For promtool: each alert must fire for the job "bad", and not for the job "good".
rule_files: [../../../../prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'raftkv_has_leader{job="bad"}', values: '0x9'}
      - {series: 'raftkv_has_leader{job="good"}', values: '1x9'}
      - {series: 'raftkv_voters{job="bad"}', values: '3x9'}
      - {series: 'raftkv_voters{job="good"}', values: '3x9'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvNoLeader", alertstate="firing"})
        eval_time: 2m
        exp_samples: &bad [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'raftkv_peer_contact_seconds{job="bad",peer="b"}', values: '0+60x9'}
      - {series: 'raftkv_peer_contact_seconds{job="good",peer="b"}', values: '0x9'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvMemberDown", alertstate="firing"})
        eval_time: 2m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'up{job="bad"}', values: '1 0x9'}
      - {series: 'up{job="good"}', values: '0x9'}
      - {series: 'raftkv_build_info{job="bad"}', values: '1'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvScrapeFailed", alertstate="firing"})
        eval_time: 9m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_leader_changes_total{job="bad"}', values: '0+1x20'}
      - {series: 'raftkv_leader_changes_total{job="good"}', values: '1x10 2x10'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvLeaderChangesOften", alertstate="firing"})
        eval_time: 20m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_peer_lag_entries{job="bad"}', values: '20000x15'}
      - {series: 'raftkv_peer_lag_entries{job="good"}', values: '50x15'}
      - {series: 'raftkv_peer_reachable{job="bad"}', values: '1x15'}
      - {series: 'raftkv_peer_reachable{job="good"}', values: '1x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvMemberBehind", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_disk_free_bytes{job="bad"}', values: '1000-1x70'}
      - {series: 'raftkv_disk_free_bytes{job="good"}', values: '9000-1x70'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvDiskFillingUp", alertstate="firing"})
        eval_time: 70m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_disk_stall_seconds{job="bad"}', values: '0 20'}
      - {series: 'raftkv_disk_stall_seconds{job="good"}', values: '0 1'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvDiskHangs", alertstate="firing"})
        eval_time: 1m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="bad",le="0.1"}', values: '0x15'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="good",le="0.1"}', values: '0+9x15'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="bad",le="1"}', values: '0+9x15'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="good",le="1"}', values: '0+9x15'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="bad",le="+Inf"}', values: '0+9x15'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="good",le="+Inf"}', values: '0+9x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvSlowDisk", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_request_duration_seconds_bucket{job="bad",request="put",le="0.1"}', values: '0x15'}
      - {series: 'raftkv_request_duration_seconds_bucket{job="good",request="put",le="0.1"}', values: '0+9x15'}
      - {series: 'raftkv_request_duration_seconds_bucket{job="bad",request="put",le="1"}', values: '0+9x15'}
      - {series: 'raftkv_request_duration_seconds_bucket{job="good",request="put",le="1"}', values: '0+9x15'}
      - {series: 'raftkv_request_duration_seconds_bucket{job="bad",request="put",le="+Inf"}', values: '0+9x15'}
      - {series: 'raftkv_request_duration_seconds_bucket{job="good",request="put",le="+Inf"}', values: '0+9x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvSlowRequests", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_requests_total{job="bad",outcome="Busy"}', values: '0+9x15'}
      - {series: 'raftkv_requests_total{job="good",outcome="Busy"}', values: '0+1x15'}
      - {series: 'raftkv_requests_total{job="bad",outcome="NotFound"}', values: '0+90x15'}
      - {series: 'raftkv_requests_total{job="good",outcome="NotFound"}', values: '0+90x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvRequestsFail", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_user_limit_refusals_total{job="bad"}', values: '0+1x3'}
      - {series: 'raftkv_user_limit_refusals_total{job="good"}', values: '5x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvUserAtLimit", alertstate="firing"})
        eval_time: 3m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - series: 'raftkv_client_certificate_expiry_timestamp_seconds{job="bad",user="shop",address="192.0.2.21"}'
        values: '900x3'
      - {series: 'raftkv_certificate_expiry_timestamp_seconds{job="good",kind="node"}', values: '900x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvClientCertificateExpires", user="shop", address="192.0.2.21"})
        eval_time: 3m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_turn_stuck{job="bad",holder="db-2"}', values: '1x3'}
      - {series: 'raftkv_turn_stuck{job="good"}', values: '0x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvTurnStuck", alertstate="firing", holder="db-2"})
        eval_time: 3m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_etcd_connections_refused_total{job="bad"}', values: '0+1x3'}
      - {series: 'raftkv_etcd_connections_refused_total{job="good"}', values: '5x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvConnectionsRefused", alertstate="firing"})
        eval_time: 3m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_health{job="bad",instance="a",state="unavailable"}', values: '1x9'}
      - {series: 'raftkv_health{job="good",instance="a",state="unavailable"}', values: '1x9'}
      - {series: 'raftkv_health{job="bad",instance="b",state="unavailable"}', values: '1x9'}
      - {series: 'raftkv_health{job="good",instance="b",state="unavailable"}', values: '0x9'}
      - {series: 'raftkv_has_leader{job="bad"}', values: '1x9'}
      - {series: 'raftkv_has_leader{job="good"}', values: '1x9'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvWritesFail", alertstate="firing"})
        eval_time: 2m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_tolerated_failures{job="bad"}', values: '0x20'}
      - {series: 'raftkv_tolerated_failures{job="good"}', values: '0x20'}
      - {series: 'raftkv_voters{job="bad"}', values: '2x20'}
      - {series: 'raftkv_voters{job="good"}', values: '1x20'}
      - {series: 'raftkv_health{job="bad",state="unavailable"}', values: '0x20'}
      - {series: 'raftkv_health{job="good",state="unavailable"}', values: '0x20'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvNoFailureTolerated", alertstate="firing"})
        eval_time: 20m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_differing_settings{job="bad"}', values: '1x20'}
      - {series: 'raftkv_differing_settings{job="good"}', values: '0x10 2x10'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvSettingsDiffer", alertstate="firing"})
        eval_time: 20m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_ready{job="bad"}', values: '0x9'}
      - {series: 'raftkv_ready{job="good"}', values: '1 1 0 0 1x5'}
      - {series: 'raftkv_voters{job="bad"}', values: '3x9'}
      - {series: 'raftkv_voters{job="good"}', values: '3x9'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvNotReady", alertstate="firing"})
        eval_time: 3m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_process_start_time_seconds{job="bad"}', values: '1 _ 100 160 _ 280'}
      - {series: 'raftkv_process_start_time_seconds{job="good"}', values: '1 1 100 100 220 220'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvCrashLoop", alertstate="firing"})
        eval_time: 5m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_peer_reachable{job="bad",peer="b"}', values: '1 0 1 0 1 0 1 0 1'}
      - {series: 'raftkv_peer_reachable{job="good",peer="b"}', values: '1 0 0 0 1x4'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvMemberFlaps", alertstate="firing"})
        eval_time: 8m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'up{job="bad",instance="a"}', values: '1 0x9'}
      - {series: 'up{job="good",instance="a"}', values: '1 0x9'}
      - {series: 'up{job="bad",instance="b"}', values: '1 0x9'}
      - {series: 'up{job="good",instance="b"}', values: '1x10'}
      - {series: 'raftkv_build_info{job="bad",instance="a"}', values: '1'}
      - {series: 'raftkv_build_info{job="good",instance="a"}', values: '1'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvClusterDown", alertstate="firing"})
        eval_time: 9m
        exp_samples: *bad
  # One member that is stopped (a), or cut off (b), is not critical while the others have a leader.
  - interval: 1m
    input_series:
      - {series: 'up{job="bad",instance="a"}', values: '1 0x9'}
      - {series: 'up{job="good",instance="a"}', values: '1 0x9'}
      - {series: 'raftkv_build_info{job="bad",instance="a"}', values: '1'}
      - {series: 'raftkv_build_info{job="good",instance="a"}', values: '1'}
      - {series: 'up{job="bad",instance="b"}', values: '1x10'}
      - {series: 'up{job="good",instance="b"}', values: '1x10'}
      - {series: 'raftkv_voters{job="bad",instance="b"}', values: '5x10'}
      - {series: 'raftkv_voters{job="good",instance="b"}', values: '5x10'}
      - {series: 'raftkv_has_leader{job="bad",instance="b"}', values: '0x10'}
      - {series: 'raftkv_has_leader{job="good",instance="b"}', values: '0x10'}
      - {series: 'raftkv_has_leader{job="bad",instance="c"}', values: '0x10'}
      - {series: 'raftkv_has_leader{job="good",instance="c"}', values: '1x10'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{severity="critical", alertstate="firing"})
        eval_time: 9m
        exp_samples: *bad
  # The bad archiver died while a clock was ahead, and its node restarted. The good one moved to another node. The third
  # cluster has none.
  - interval: 1m
    input_series:
      - {series: 'raftkv_archive_timestamp_seconds{job="bad"}', values: '9000 9060 9120 0x6'}
      - {series: 'raftkv_archive_lag_seconds{job="bad"}', values: '1 1 1 0x6'}
      - {series: 'raftkv_archive_lag_seconds{job="good",instance="a"}', values: '0 0+60x8'}
      - {series: 'raftkv_archive_lag_seconds{job="good",instance="b"}', values: '0x9'}
      - {series: 'raftkv_archive_lag_seconds{job="none"}', values: '0x9'}
      - {series: 'raftkv_archive_timestamp_seconds{job="good",instance="a"}', values: '1 60x8'}
      - {series: 'raftkv_archive_timestamp_seconds{job="good",instance="b"}', values: '0+60x9'}
      - {series: 'raftkv_archive_timestamp_seconds{job="none"}', values: '0x9'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvArchiveBehind", alertstate="firing"})
        eval_time: 6m
        exp_samples: *bad
  # The alarms share one test, because promtool evaluates all rules for each minute of each test. Here, each bad job
  # has the name of its only alarm.
  - interval: 1m
    input_series:
      - {series: 'raftkv_alarm{job="data-differs",alarm="data-differs"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="data-differs"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="no-space",alarm="no-space"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="no-space"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="quota-reached",alarm="quota-reached"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="quota-reached"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="quota-near",alarm="quota-near"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="quota-near"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="other-cluster",alarm="other-cluster"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="other-cluster"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="writes-lost",alarm="writes-lost"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="writes-lost"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="old-ca-trusted",alarm="old-ca-trusted"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="old-ca-trusted"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="no-space-for-snapshot",alarm="no-space-for-snapshot"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="no-space-for-snapshot"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="overloaded",alarm="overloaded"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="overloaded"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="certificate-ends",alarm="certificate-ends"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="certificate-ends"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="file-damaged",alarm="file-damaged"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="file-damaged"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="disk-slow",alarm="disk-slow"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="disk-slow"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="repair-blocked",alarm="repair-blocked"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="repair-blocked"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="repaired",alarm="repaired"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="repaired"}', values: '0x15'}
      - {series: 'raftkv_alarm{job="repairing",alarm="repairing"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="repairing"}', values: '0x10 1x4'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RaftkvDataDiffers",job="data-differs"}', value: 1}
          - {labels: '{alertname="RaftkvNoSpace",job="no-space"}', value: 1}
          - {labels: '{alertname="RaftkvQuotaReached",job="quota-reached"}', value: 1}
          - {labels: '{alertname="RaftkvQuotaNear",job="quota-near"}', value: 1}
          - {labels: '{alertname="RaftkvOtherCluster",job="other-cluster"}', value: 1}
          - {labels: '{alertname="RaftkvWritesLost",job="writes-lost"}', value: 1}
          - {labels: '{alertname="RaftkvOldCATrusted",job="old-ca-trusted"}', value: 1}
          - {labels: '{alertname="RaftkvNoSpaceForSnapshot",job="no-space-for-snapshot"}', value: 1}
          - {labels: '{alertname="RaftkvOverloaded",job="overloaded"}', value: 1}
          - {labels: '{alertname="RaftkvCertificateExpires",job="certificate-ends"}', value: 1}
          - {labels: '{alertname="RaftkvFileDamaged",job="file-damaged"}', value: 1}
          - {labels: '{alertname="RaftkvDiskTooSlow",job="disk-slow"}', value: 1}
          - {labels: '{alertname="RaftkvRepairBlocked",job="repair-blocked"}', value: 1}
          - {labels: '{alertname="RaftkvRepaired",job="repaired"}', value: 1}
          - {labels: '{alertname="RaftkvRepairSlow",job="repairing"}', value: 1}
