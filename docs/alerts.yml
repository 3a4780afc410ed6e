# Alert rules for Prometheus. operate/monitoring.md explains what to do about each.
groups:
  - name: coterie
    rules:
      - alert: CoterieNodeDown
        expr: max by (job, peer) (coterie_peer_suspected) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.peer }} does not respond to the other nodes."
      # This also covers a single node, and a cluster in which every node is down.
      - alert: CoterieScrapeFailed
        expr: up == 0 and on (job, instance) max_over_time(coterie_build_info[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond to Prometheus."
      - alert: CoterieCondition
        expr: coterie_condition{severity="critical"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a critical health condition: {{ $labels.name }} {{ $labels.subject }}"
      - alert: CoterieNoLeader
        expr: coterie_raft_groups_without_leader > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} Raft groups on {{ $labels.instance }} have no leader and refuse writes."
      # Each node reports its own view of a keyspace. As in `coterie status`, the best connected one counts for the
      # failures that are tolerated. A keyspace that was declared with one replica is healthy, and raises nothing.
      - alert: CoterieNoFailureTolerated
        expr: >
          max by (job, keyspace) (coterie_keyspace_failures_tolerated) == 0
          and min by (job, keyspace) (coterie_keyspace_healthy) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} lacks copies, and cannot lose another node."
      - alert: CoterieRedundancyReduced
        expr: min by (job, keyspace) (coterie_keyspace_healthy) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} lacks copies. Stop no node until coterie status --wait healthy returns."
      - alert: CoterieChunksUnreadable
        expr: min by (job, keyspace) (coterie_keyspace_unreadable_chunks) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks of files cannot be read. Start the nodes that are down, and run coterie fs fsck."
      - alert: CoterieChunkDiskNearlyFull
        expr: coterie_chunk_disk_free_bytes / coterie_chunk_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The chunk directory {{ $labels.disk }} of {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
      - alert: CoterieDiskNearlyFull
        expr: coterie_disk_free_bytes / coterie_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
      - alert: CoterieCertificateExpiring
        expr: coterie_certificate_left_seconds < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days."
      # A node forgets the time of the last backup at a restart, so this looks back over a week. The second part
      # finds a cluster that ran 26 hours ago and has no backup in that week, or never had one.
      - alert: CoterieBackupTooOld
        expr: >
          time() - max by (job, keyspace) (max_over_time(coterie_backup_last_success_timestamp_seconds[7d])) > 26 * 3600
          or (
            count by (job) (coterie_build_info)
            and on (job) max_over_time(coterie_build_info[7d] offset 26h)
            unless on (job) max_over_time(coterie_backup_last_success_timestamp_seconds[7d]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if $labels.keyspace }}The newest backup of keyspace {{ $labels.keyspace }} is more than 26 hours old.
            {{- else }}Cluster {{ $labels.job }} has no backup from the last 7 days.{{ end }}
      # For a keyspace that the backups leave out. `backup create` cannot save pbft keyspaces.
      - alert: CoterieKeyspaceNotBackedUp
        expr: >
          count by (job, keyspace) (coterie_keyspace_info{replication!="pbft"})
          and on (job, keyspace) max_over_time(coterie_keyspace_info[7d] offset 26h)
          and on (job) max_over_time(coterie_backup_last_success_timestamp_seconds[7d])
          unless on (job, keyspace) max_over_time(coterie_backup_last_success_timestamp_seconds[7d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} is in no backup from the last 7 days."
      # A failed run is retried after 5 s, and then with growing pauses.
      - alert: CoterieBackupScheduleFailing
        expr: count by (job, subject) (coterie_condition{name="backup_failed"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Backup schedule {{ $labels.subject }} is failing."
      - alert: CoterieBackupScheduleOverdue
        expr: count by (job, subject) (coterie_condition{name="backup_overdue"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Backup schedule {{ $labels.subject }} is overdue."
      - alert: CoterieArchiveStalled
        expr: count by (job, subject) (coterie_condition{name="archive_stalled"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive of backup schedule {{ $labels.subject }} lacks recent writes."
      - alert: CoterieDeliveryBacklog
        expr: count by (job, subject) (coterie_condition{name="delivery_backlog"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Records or events of database {{ $labels.subject }} are waiting for their destination."
      - alert: CoterieSlotAbandoned
        expr: count by (job, subject) (coterie_condition{name="slot_abandoned"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The consumer of replication {{ $labels.subject }} has stopped confirming changes."
      - alert: CoterieUndeliveredEffects
        expr: count by (job, subject) (coterie_condition{name="undelivered"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A destination has refused records or events of database {{ $labels.subject }}."
      - alert: CoterieDamageFound
        expr: coterie_recent_rebuilds > 0 or coterie_condition{name="replicas_differ"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data."
      - alert: CoterieChunksDegraded
        expr: coterie_chunks_degraded > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} {{ $labels.state }} chunks of files lack fragments. Run coterie fs fsck."
      - alert: CoterieConsumerLag
        expr: coterie_consumer_lag_records > 10000 and delta(coterie_consumer_lag_records[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value }} records behind on {{ $labels.stream }}, and its lag is growing."
      - alert: CoterieDeadLetters
        expr: coterie_queue_messages{state="dead"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.stream }} has {{ $value }} dead letters."
      - alert: CoterieSlowRequests
        expr: >
          histogram_quantile(0.99, sum by (instance, door, le) (
            rate(coterie_request_duration_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of {{ $labels.door }} requests on {{ $labels.instance }} exceeds 1 s."
      - alert: CoterieSlowDisk
        expr: >
          histogram_quantile(0.99, sum by (instance, le) (
            rate(coterie_wal_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of write-ahead log syncs on {{ $labels.instance }} exceeds 100 ms."
      - alert: CoterieBehind
        expr: sum by (instance) (coterie_leaderless_pending_bytes) > 64e6
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Other replicas lack {{ $value | humanize }}B of writes that {{ $labels.instance }} has accepted."
