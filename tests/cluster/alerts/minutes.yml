# For promtool: each alert must fire for the job "bad", and not for the job "good".
rule_files: [../../../prometheus/alerts.yml]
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
      - {series: 'raftkv_alarm{job="bad",alarm="data-differs"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="data-differs"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvDataDiffers", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_alarm{job="bad",alarm="no-space"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="no-space"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvNoSpace", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_alarm{job="bad",alarm="no-space-for-snapshot"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="no-space-for-snapshot"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvNoSpaceForSnapshot", alertstate="firing"})
        eval_time: 15m
        exp_samples: *bad
  - interval: 1m
    input_series:
      - {series: 'raftkv_alarm{job="bad",alarm="certificate-ends"}', values: '1x15'}
      - {series: 'raftkv_alarm{job="good",alarm="certificate-ends"}', values: '0x15'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvCertificateExpires", alertstate="firing"})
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
      - {series: 'raftkv_etcd_connections_refused_total{job="bad"}', values: '0+1x3'}
      - {series: 'raftkv_etcd_connections_refused_total{job="good"}', values: '5x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvConnectionsRefused", alertstate="firing"})
        eval_time: 3m
        exp_samples: *bad
