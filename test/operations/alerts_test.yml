# For `promtool test rules`. Node n1 is unwell in each way, and n2 is healthy until it stops.
rule_files: [../../docs/alerts.yml]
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

  # Cluster "never" has no backup, "once" had one at the start, "daily" has one every day, and "new" begins after 20 hours.
  - interval: 5m
    input_series:
      - {series: 'coterie_build_info{job="never",instance="n1"}', values: 1x2400}
      - {series: 'coterie_build_info{job="once",instance="n1"}', values: 1x2400}
      - {series: 'coterie_build_info{job="daily",instance="n1"}', values: 1x2400}
      - {series: 'coterie_build_info{job="new",instance="n1"}', values: _x240 1x240}
      - {series: 'coterie_backup_last_success_timestamp_seconds{job="once",instance="n1",keyspace="main"}', values: 0 0 stale}
      - {series: 'coterie_backup_last_success_timestamp_seconds{job="daily",instance="n1",keyspace="main"}', values: -3600+300x2400}
    alert_rule_test:
      - {alertname: CoterieBackupTooOld, eval_time: 25h, exp_alerts: []}
      - alertname: CoterieBackupTooOld
        eval_time: 27h
        exp_alerts:
          - exp_labels: {job: never, severity: warning}
            exp_annotations: {summary: Cluster never has no backup from the last 7 days.}
          - exp_labels: {job: once, keyspace: main, severity: warning}
            exp_annotations: {summary: The newest backup of keyspace main is more than 26 hours old.}
      - alertname: CoterieBackupTooOld
        eval_time: 8d
        exp_alerts:
          - exp_labels: {job: never, severity: warning}
            exp_annotations: {summary: Cluster never has no backup from the last 7 days.}
          - exp_labels: {job: once, severity: warning}
            exp_annotations: {summary: Cluster once has no backup from the last 7 days.}

  # The leader of the control group raises these, so they move from n1 to n2. Schedule "brief" recovers.
  - interval: 5m
    input_series:
      - {series: 'coterie_condition{job="c",instance="n1",name="backup_failed",subject="nightly"}', values: 1 1 stale}
      - {series: 'coterie_condition{job="c",instance="n2",name="backup_failed",subject="nightly"}', values: _ _ 1x4}
      - {series: 'coterie_condition{job="c",instance="n1",name="backup_failed",subject="brief"}', values: _ _ 1 1 stale}
      - {series: 'coterie_condition{job="c",instance="n1",name="backup_overdue",subject="weekly"}', values: 1x6}
      - {series: 'coterie_condition{job="c",instance="n1",name="archive_stalled",subject="nightly"}', values: 1x6}
      - {series: 'coterie_condition{job="c",instance="n1",name="delivery_backlog",subject="shop"}', values: 1x6}
      - {series: 'coterie_condition{job="c",instance="n2",name="undelivered",subject="shop"}', values: 1x6}
      - {series: 'coterie_condition{job="c",instance="n2",name="slot_abandoned",subject="slot s of database shop"}', values: 1x6}
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="CoterieBackupScheduleFailing",subject="nightly"}', value: 1}
          - {labels: '{alertname="CoterieBackupScheduleOverdue",subject="weekly"}', value: 1}
          - {labels: '{alertname="CoterieArchiveStalled",subject="nightly"}', value: 1}
          - {labels: '{alertname="CoterieDeliveryBacklog",subject="shop"}', value: 1}
          - {labels: '{alertname="CoterieUndeliveredEffects",subject="shop"}', value: 1}
          - {labels: '{alertname="CoterieSlotAbandoned",subject="slot s of database shop"}', value: 1}

  # The other alerts. Node n1 is unwell in each way, and n2 stays just below each threshold.
  - interval: 1m
    input_series:
      - {series: 'coterie_condition{instance="n1",severity="critical",name="disk_full"}', values: 1x60}
      - {series: 'coterie_condition{instance="n2",severity="warning",name="disk_nearly_full"}', values: 1x60}
      - {series: 'coterie_raft_groups_without_leader{instance="n1"}', values: 1x60}
      - {series: 'coterie_raft_groups_without_leader{instance="n2"}', values: 0x60}
      - {series: 'coterie_chunks_degraded{instance="n1"}', values: 1x60}
      - {series: 'coterie_chunks_degraded{instance="n2"}', values: 1x20 0x40}
      - {series: 'coterie_recent_rebuilds{instance="n1"}', values: 1x60}
      - {series: 'coterie_recent_rebuilds{instance="n2"}', values: 0x60}
      - {series: 'coterie_queue_messages{instance="n1",state="dead"}', values: 1x60}
      - {series: 'coterie_queue_messages{instance="n2",state="waiting"}', values: 1x60}
      - {series: 'coterie_leaderless_pending_bytes{instance="n1"}', values: 65000000x60}
      - {series: 'coterie_leaderless_pending_bytes{instance="n2"}', values: 63000000x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n1",door="consul",le="1"}', values: 0+980x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n1",door="consul",le="10"}', values: 0+1000x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n1",door="consul",le="+Inf"}', values: 0+1000x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n2",door="consul",le="1"}', values: 0+995x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n2",door="consul",le="10"}', values: 0+1000x60}
      - {series: 'coterie_request_duration_seconds_bucket{instance="n2",door="consul",le="+Inf"}', values: 0+1000x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n1",le="0.1"}', values: 0+980x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n1",le="1"}', values: 0+1000x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n1",le="+Inf"}', values: 0+1000x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n2",le="0.1"}', values: 0+995x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n2",le="1"}', values: 0+1000x60}
      - {series: 'coterie_wal_sync_duration_seconds_bucket{instance="n2",le="+Inf"}', values: 0+1000x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="CoterieCondition",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieNoLeader",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieChunksDegraded",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieDamageFound",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieDeadLetters",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieBehind",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieSlowRequests",instance="n1"}', value: 1}
          - {labels: '{alertname="CoterieSlowDisk",instance="n1"}', value: 1}

  # "last" has lost its spare copies, "reduced" one of several, and "single" never had any. In "cut", only n2 is cut off.
  - interval: 1m
    input_series:
      - {series: 'coterie_keyspace_failures_tolerated{job="c",instance="n1",keyspace="last"}', values: 0x60}
      - {series: 'coterie_keyspace_healthy{job="c",instance="n1",keyspace="last"}', values: 0x60}
      - {series: 'coterie_keyspace_failures_tolerated{job="c",instance="n1",keyspace="reduced"}', values: 1x60}
      - {series: 'coterie_keyspace_healthy{job="c",instance="n1",keyspace="reduced"}', values: 0x60}
      - {series: 'coterie_keyspace_failures_tolerated{job="c",instance="n1",keyspace="single"}', values: 0x60}
      - {series: 'coterie_keyspace_healthy{job="c",instance="n1",keyspace="single"}', values: 1x60}
      - {series: 'coterie_keyspace_failures_tolerated{job="c",instance="n1",keyspace="cut"}', values: 1x60}
      - {series: 'coterie_keyspace_healthy{job="c",instance="n1",keyspace="cut"}', values: 0x60}
      - {series: 'coterie_keyspace_failures_tolerated{job="c",instance="n2",keyspace="cut"}', values: 0x60}
      - {series: 'coterie_keyspace_healthy{job="c",instance="n2",keyspace="cut"}', values: 0x60}
      - {series: 'coterie_keyspace_unreadable_chunks{job="c",instance="n1",keyspace="lost"}', values: 2x60}
      - {series: 'coterie_keyspace_unreadable_chunks{job="c",instance="n1",keyspace="cut"}', values: 0x60}
      - {series: 'coterie_keyspace_unreadable_chunks{job="c",instance="n2",keyspace="cut"}', values: 9x60}
      - {series: 'coterie_chunk_disk_free_bytes{job="c",instance="n1",disk="/a"}', values: 14x60}
      - {series: 'coterie_chunk_disk_size_bytes{job="c",instance="n1",disk="/a"}', values: 100x60}
      - {series: 'coterie_chunk_disk_free_bytes{job="c",instance="n1",disk="/b"}', values: 16x60}
      - {series: 'coterie_chunk_disk_size_bytes{job="c",instance="n1",disk="/b"}', values: 100x60}
    promql_expr_test:
      - expr: count by (alertname, keyspace, disk) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="CoterieNoFailureTolerated",keyspace="last"}', value: 1}
          - {labels: '{alertname="CoterieRedundancyReduced",keyspace="last"}', value: 1}
          - {labels: '{alertname="CoterieRedundancyReduced",keyspace="reduced"}', value: 1}
          - {labels: '{alertname="CoterieRedundancyReduced",keyspace="cut"}', value: 1}
          - {labels: '{alertname="CoterieChunksUnreadable",keyspace="lost"}', value: 1}
          - {labels: '{alertname="CoterieChunkDiskNearlyFull",disk="/a"}', value: 1}

  # The backups of cluster "c" have only main. "young" is created after 20 hours. Cluster "never" has an alert of its own.
  - interval: 5m
    input_series:
      - {series: 'coterie_backup_last_success_timestamp_seconds{job="c",instance="n1",keyspace="main"}', values: 0+300x330}
      - {series: 'coterie_keyspace_info{job="c",instance="n1",keyspace="main",replication="raft"}', values: 1x330}
      - {series: 'coterie_keyspace_info{job="c",instance="n1",keyspace="forgotten",replication="raft"}', values: 1x330}
      - {series: 'coterie_keyspace_info{job="c",instance="n1",keyspace="young",replication="raft"}', values: _x240 1x90}
      - {series: 'coterie_keyspace_info{job="c",instance="n1",keyspace="dropped",replication="raft"}', values: 1 1 stale}
      - {series: 'coterie_keyspace_info{job="c",instance="n1",keyspace="ledger",replication="pbft"}', values: 1x330}
      - {series: 'coterie_keyspace_info{job="never",instance="n1",keyspace="main",replication="raft"}', values: 1x330}
    alert_rule_test:
      - {alertname: CoterieKeyspaceNotBackedUp, eval_time: 25h, exp_alerts: []}
      - alertname: CoterieKeyspaceNotBackedUp
        eval_time: 27h
        exp_alerts:
          - exp_labels: {job: c, keyspace: forgotten, severity: warning}
            exp_annotations: {summary: Keyspace forgotten is in no backup from the last 7 days.}
