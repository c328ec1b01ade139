# For promtool: each alert must fire for the job "bad", and not for the job "good".
rule_files: [../../../../prometheus/alerts.yml]
evaluation_interval: 1h
tests:
  # The good node was backed up after a day, and then restarted.
  - interval: 1h
    input_series:
      - {series: 'raftkv_build_info{job="bad"}', values: '1x27'}
      - {series: 'raftkv_build_info{job="good"}', values: '1x27'}
      - {series: 'raftkv_last_backup_timestamp_seconds{job="bad"}', values: '60x27'}
      - {series: 'raftkv_last_backup_timestamp_seconds{job="good"}', values: '60x23 86400 0x3'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftkvBackupTooOld", alertstate="firing"})
        eval_time: 27h
        exp_samples: [{labels: '{job="bad"}', value: 1}]
