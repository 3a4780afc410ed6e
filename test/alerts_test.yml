# For `promtool test rules`. Node n1 is unwell in each way, and n2 is healthy until it stops.
rule_files: [../docs/alerts.yml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - {series: 'up{job="c",instance="n1"}', values: 1x12}
      - {series: 'up{job="c",instance="n2"}', values: 1 1 0x10}
      - {series: 'up{job="other",instance="x"}', values: 0x12}
      - {series: 'coterie_build_info{job="c",instance="n1"}', values: 1x12}
      - {series: 'coterie_build_info{job="c",instance="n2"}', values: 1 1 stale}
      - {series: 'coterie_peer_suspected{job="c",instance="n1",peer="n2"}', values: 0 0 1x10}
      - {series: 'coterie_peer_suspected{job="c",instance="n1",peer="n3"}', values: 0x12}
      - {series: 'coterie_disk_free_bytes{job="c",instance="n1"}', values: 50 50 10x10}
      - {series: 'coterie_disk_size_bytes{job="c",instance="n1"}', values: 100x12}
      - {series: 'coterie_certificate_left_seconds{job="c",instance="n1"}', values: 2000000 2000000 600000x10}
      - {series: 'coterie_consumer_lag_records{job="c",instance="n1",group="growing"}', values: 20000+100x12}
      - {series: 'coterie_consumer_lag_records{job="c",instance="n1",group="shrinking"}', values: 20000-100x12}
      - {series: 'coterie_backup_last_success_timestamp_seconds{job="c",instance="n2",keyspace="main"}', values: 0 0 stale}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, instance, peer, group) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="CoterieNodeDown",peer="n2"}', value: 1}
          - {labels: '{alertname="CoterieScrapeFailed",instance="n2"}', value: 1}
          - {labels: '{alertname="CoterieDiskNearlyFull",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieCertificateExpiring",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieConsumerLag",instance="n1",group="growing"}', value: 1}
      - expr: count by (alertname, keyspace) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - {labels: '{alertname="CoterieBackupTooOld",keyspace="main"}', value: 1}
