# Alerting rules for NexaDB; docs/operating/alerts.md has a section for each. They expect the job
# `nexadb` and the label `cluster` on every target, as in prometheus.yml.
#
# critical: requests fail or data is at risk now. warning: it can wait for working hours.
# In commands, NODE is the client address (HOST:PORT) of the instance and DIR its data directory.
groups:
  - name: nexadb-availability
    rules:
      - alert: NexaDBNotScraped
        expr: absent(up{job="nexadb"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Prometheus has no target in the job nexadb.
          description: >-
            A node that stops would go unnoticed. Check the job's name and its service discovery.
          runbook: docs/operating/alerts.md#nexadbnotscraped

      - alert: NexaDBNodeDown
        expr: up{job="nexadb"} == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not respond."
          description: >-
            Run `nexadb ping --host NODE`. If the node responds, check admin-host and the firewall.
            Otherwise read the end of its log, remove the cause and start it.
          runbook: docs/operating/alerts.md#nexadbnodedown

      # Only replicating nodes export nexadb_role. A fresh follower proves that there is a leader,
      # even one that Prometheus cannot reach.
      - alert: NexaDBNoLeader
        expr: |
          count by (cluster) (nexadb_role{role="leader"})
          unless on (cluster) (nexadb_is_leader == 1 or nexadb_repl_staleness_seconds < 10)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has no leader with a quorum."
          description: >-
            Writes fail. Run `nexadb cluster status NODE` with any member, and start the members
            that are down. Without automatic failover, promote the follower with the newest log.
          runbook: docs/operating/alerts.md#nexadbnoleader

      - alert: NexaDBMultipleLeaders
        expr: count by (cluster) (nexadb_is_leader == 1) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.cluster }} accept writes."
          description: >-
            Run `nexadb cluster status NODE`. Stop a member that belongs to another cluster. If the
            nodes are unrelated, give them different cluster labels in Prometheus.
          runbook: docs/operating/alerts.md#nexadbmultipleleaders

      # Without any leader every node has lost it, which NexaDBNoLeader reports once.
      - alert: NexaDBNodeProblem
        expr: |
          nexadb_problem{kind!="no_leader"} == 1
          or (nexadb_problem{kind="no_leader"} == 1 and on (cluster) nexadb_is_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} reports {{ $labels.kind }}."
          description: >-
            Its disk is stalled, it cannot reach the leader, or its clock is wrong.
            http://{{ $labels.instance }}/health gives the details.
          runbook: docs/operating/alerts.md#nexadbnodeproblem

      # A full disk, a damaged table and the problems above have their own alerts.
      - alert: NexaDBUnhealthy
        expr: |
          nexadb_healthy == 0
          unless on (cluster, instance) (
            nexadb_filesystem_avail_bytes < 128 * 2^20 or nexadb_disk_full == 1
            or nexadb_damaged_tables > 0 or nexadb_problem == 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} fails its health check."
          description: >-
            It cannot write its log or tables, or follows another cluster.
            http://{{ $labels.instance }}/health gives the reason. After an I/O error, check the
            disk and restart the node.
          runbook: docs/operating/alerts.md#nexadbunhealthy

      # Only errors that are the node's fault count. The node counts write concern timeouts apart
      # from other errors. `for` exceeds the range, so that a single burst stays silent.
      - alert: NexaDBRequestErrors
        expr: |
          sum by (cluster, instance) (
            rate(nexadb_errors_total{
              code=~"INTERNAL|STORAGE_FAILED|CORRUPTION|READ_ONLY|OVERLOADED|TIMEOUT"
            }[5m])
            or rate(nexadb_write_concern_timeouts_total[5m])
          )
          / sum by (cluster, instance) (rate(nexadb_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} of
            {{ $labels.cluster }} fail.
          description: >-
            Find the error code on the dashboard. For TIMEOUT and OVERLOADED, look for expensive
            requests with `nexadb ops --host NODE`; for the others, read the node's log.
          runbook: docs/operating/alerts.md#nexadbrequesterrors

  - name: nexadb-replication
    rules:
      - alert: NexaDBFollowerDisconnected
        expr: nexadb_repl_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Follower {{ $labels.peer }} of {{ $labels.cluster }} is disconnected."
          description: >-
            The cluster has one copy fewer. Run `nexadb cluster status NODE`, then start the
            follower or repair its connection. If it is gone for good, remove it and drop its slot.
          runbook: docs/operating/alerts.md#nexadbfollowerdisconnected

      - alert: NexaDBReplicationLag
        expr: |
          nexadb_repl_lag_seconds > 30 and on (cluster, instance, peer) nexadb_repl_connected == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Follower {{ $labels.peer }} of {{ $labels.cluster }} lags by
            {{ $value | humanizeDuration }}.
          description: >-
            Run `nexadb cluster lag NODE`. If the lag does not shrink, check the follower's disk,
            CPU and network.
          runbook: docs/operating/alerts.md#nexadbreplicationlag

      - alert: NexaDBCoordinatorUnreachable
        expr: nexadb_coordination_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot use its witness or etcd."
          description: >-
            Writes stop if either node fails now, so restart neither. `nexadb status --host NODE`
            gives the error under replication.coordination. Start or repair the coordinator.
          runbook: docs/operating/alerts.md#nexadbcoordinatorunreachable

      - alert: NexaDBSlotLost
        expr: nexadb_slot_state{state="lost"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Follower {{ $labels.slot }} of {{ $labels.cluster }} has lost its slot."
          description: >-
            The log is no longer retained for it, so expect it to copy a snapshot when it returns.
            If it is gone for good, run `nexadb cluster slots NODE --drop {{ $labels.slot }}`.
          runbook: docs/operating/alerts.md#nexadbslotlost

      - alert: NexaDBWritesRolledBack
        expr: time() - (nexadb_rollback_timestamp_seconds != 0) < 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has rolled back writes."
          description: >-
            No majority had acknowledged them. Review them with `nexadb rollback export DIR`, apply
            those that are needed, and move the files out of DIR/rollback.
          runbook: docs/operating/alerts.md#nexadbwritesrolledback

      # increase() misses what was counted before the first scrape; the second line covers that.
      - alert: NexaDBReplicationAlarm
        expr: |
          increase(nexadb_repl_alarms_total[1h]) > 0
          or (nexadb_repl_alarms_total > 0 and nexadb_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has raised a replication alarm."
          description: >-
            Search its log for "alarm" and "corrupted in transit". If logs have diverged, keep all
            data directories and compare the members with `nexadb cluster verify`.
          runbook: docs/operating/alerts.md#nexadbreplicationalarm

  - name: nexadb-storage
    rules:
      - alert: NexaDBDiskNearlyFull
        expr: nexadb_filesystem_avail_bytes / nexadb_filesystem_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.cluster }} has
            {{ $value | humanizePercentage }} of its disk left.
          description: >-
            Enlarge the disk or free space. `nexadb cluster slots NODE` shows the log retained for
            followers, and `nexadb compact --host NODE` reclaims the space of deleted documents.
          runbook: docs/operating/alerts.md#nexadbdisknearlyfull

      # Spare segments are only a cache. A holder may yield before the first scrape of a process.
      - alert: NexaDBDiskSpaceLow
        expr: |
          increase(nexadb_disk_yields_total{holder!="spare_segments"}[15m]) > 0
          or (nexadb_disk_yields_total{holder!="spare_segments"} > 0
            and on (cluster, instance) nexadb_uptime_seconds < 900)
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.cluster }} is low on disk space and has taken some
            from {{ $labels.holder }}.
          description: >-
            Change streams, followers, backups or the archive may have lost their position, and
            writes are refused next. Enlarge the disk or free space.
          runbook: docs/operating/alerts.md#nexadbdiskspacelow

      # A node on a nearly full disk recovers and fails in turns; the range bridges the recoveries.
      - alert: NexaDBDiskFull
        expr: |
          (nexadb_filesystem_avail_bytes < 128 * 2^20 or max_over_time(nexadb_disk_full[2m]) == 1)
          and min_over_time(nexadb_healthy[2m]) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} of {{ $labels.cluster }} is full."
          description: >-
            Writes that add data are rejected. Enlarge the disk, drop a collection or delete other
            files, never those in the data directory. The node recovers by itself.
          runbook: docs/operating/alerts.md#nexadbdiskfull

      # A member with a small store repairs itself within `for`.
      - alert: NexaDBCorruption
        expr: nexadb_damaged_tables > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has a damaged table."
          description: >-
            Some reads fail. `nexadb status --host NODE` names the collections and the remedy under
            integrity.damage. A member repairs itself from a healthy one; restore a standalone node
            from a backup.
          runbook: docs/operating/alerts.md#nexadbcorruption

      - alert: NexaDBCorruptionRepaired
        expr: |
          (
            increase(nexadb_damaged_tables_found_total[1h]) > 0
            or (nexadb_damaged_tables_found_total > 0 and nexadb_uptime_seconds < 3600)
          )
          and nexadb_damaged_tables == 0 and nexadb_repairs_total > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has repaired a damaged table."
          description: >-
            The data is intact again, but the disk may be failing. Check the kernel log and the
            disk's SMART data, and compare the members with `nexadb cluster verify`.
          runbook: docs/operating/alerts.md#nexadbcorruptionrepaired

      # A bulk load also waits for the disk, but makes progress. Stalled followers show as lag.
      - alert: NexaDBWritesStalled
        expr: |
          (
            rate(nexadb_engine_write_stall_nanoseconds_total[5m])
            + rate(nexadb_engine_write_delay_nanoseconds_total[5m])
          ) / 1e9 > 0.5
          and rate(nexadb_engine_batch_bytes_total[5m]) < 2 * 2^20 and nexadb_is_leader == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Writes to {{ $labels.instance }} of {{ $labels.cluster }} are stalled."
          description: >-
            Flushes or compactions do not keep up. Check the disk's latency, and look for a manual
            compaction or an index build with `nexadb ops --host NODE`.
          runbook: docs/operating/alerts.md#nexadbwritesstalled

      # The state is replicated, so only the leader reports it.
      - alert: NexaDBIndexFailed
        expr: |
          nexadb_indexes{state="failed"} + nexadb_text_indexes{state="failed"} > 0
          and on (cluster, instance) nexadb_is_leader == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "An index of {{ $labels.cluster }} has failed."
          description: >-
            Queries cannot use it, and it enforces no uniqueness.
            `nexadb shell --host NODE -e 'db.COLLECTION.getIndexes()'` gives the reason. Correct
            the documents and create the index again, or drop it.
          runbook: docs/operating/alerts.md#nexadbindexfailed

  # Only nodes with backup-repository export these metrics. Members share the repository, so what
  # it holds is judged by the member with the newest view of it.
  - name: nexadb-backups
    rules:
      # The window advances on an idle node too, and ends at 0 if there is none. Four intervals
      # leave time for a follower to take over.
      - alert: NexaDBRestorableWindowStale
        expr: |
          time() - max by (cluster) (nexadb_restorable_to_timestamp_seconds)
          > 4 * max by (cluster) (nexadb_archive_interval_seconds > 0) + 60
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Recent writes to {{ $labels.cluster }} cannot be restored."
          description: >-
            The archive has stopped, or no backup connects to it. `nexadb status --host NODE` gives
            the reason under backup.archive_error or backup.backup_error.
          runbook: docs/operating/alerts.md#nexadbrestorablewindowstale

      # An idle node has failures but no lag, and a repository that hangs causes only lag. `for`
      # exceeds the range, so that a short outage stays silent.
      - alert: NexaDBArchiveBehind
        expr: |
          nexadb_archive_lag_seconds > 4 * nexadb_archive_interval_seconds + 60
          or increase(nexadb_archive_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "WAL archiving on {{ $labels.instance }} of {{ $labels.cluster }} fails or lags."
          description: >-
            The node retains its WAL meanwhile. `nexadb status --host NODE` gives the reason under
            backup.archive_error. If there is none, the repository is slow or hangs.
          runbook: docs/operating/alerts.md#nexadbarchivebehind

      # The archive may use the available space down to 1.25 reserves, and always half a reserve.
      - alert: NexaDBArchiveLagNearLimit
        expr: |
          label_replace(nexadb_archive_lag_bytes / nexadb_archive_lag_limit_bytes > 0.5,
            "limit", "archive-lag-bytes", "", "")
          or label_replace(
            (nexadb_archive_lag_bytes > nexadb_disk_reserve_bytes / 4) / (nexadb_archive_lag_bytes
              + clamp_min(nexadb_filesystem_avail_bytes - 1.25 * nexadb_disk_reserve_bytes, 0)) > 0.5,
            "limit", "free disk space", "", "")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The unarchived WAL of {{ $labels.instance }} of {{ $labels.cluster }} is at
            {{ $value | humanizePercentage }} of its limit, {{ $labels.limit }}.
          description: >-
            At the limit the node releases it, which can leave a gap in the archive. Repair the
            repository, or raise archive-lag-bytes or enlarge the disk.
          runbook: docs/operating/alerts.md#nexadbarchivelagnearlimit

      - alert: NexaDBArchiveGap
        expr: |
          increase(nexadb_archive_gaps_total[1h]) > 0
          or (nexadb_archive_gaps_total > 0 and nexadb_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has left a gap in the archive."
          description: >-
            Moments from the gap to the next backup cannot be restored.
            `nexadb backup list REPOSITORY --windows` shows those that can.
          runbook: docs/operating/alerts.md#nexadbarchivegap

      # A backup is dated by its start, so the extra half interval is the time to take the next.
      - alert: NexaDBBackupOverdue
        expr: |
          time() - max by (cluster) (nexadb_backup_last_timestamp_seconds)
          > 1.5 * max by (cluster) (nexadb_backup_interval_seconds > 0)
          or min by (cluster) (nexadb_backup_overdue_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} has no recent backup."
          description: >-
            `nexadb status --host NODE` gives each member's reason under backup.backup_error.
          runbook: docs/operating/alerts.md#nexadbbackupoverdue

      # One failure is enough, because damage to the archive is counted only once.
      - alert: NexaDBBackupFailed
        expr: |
          increase(nexadb_backup_failures_total[1h]) > 0
          or (nexadb_backup_failures_total > 0 and nexadb_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "A backup job on {{ $labels.instance }} of {{ $labels.cluster }} has failed."
          description: >-
            `nexadb status --host NODE` gives the reason under backup.backup_error until a retry
            succeeds. If there is none, read the log and run `nexadb backup verify REPOSITORY`.
          runbook: docs/operating/alerts.md#nexadbbackupfailed

  - name: nexadb-consumers
    rules:
      # Under heavy writes half is too late, so the second line fires if the limit is an hour away.
      # Each node has its own log and disk; the one that is nearest to its limit counts.
      - alert: NexaDBConsumerLagging
        expr: |
          max by (cluster, database, consumer) (
            nexadb_consumer_retention_used_ratio > 0.5
            or (nexadb_consumer_retention_used_ratio > 0.2
              and predict_linear(nexadb_consumer_retention_used_ratio[10m], 3600) > 1)
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Consumer {{ $labels.consumer }} in {{ $labels.database }} of {{ $labels.cluster }} uses
            {{ $value | humanizePercentage }} of the log that can be retained.
          description: >-
            At the limit it loses its history. Start its program or drop it, or raise
            consumer-log-bytes or enlarge the disk. `nexadb status --host NODE` shows the slowest
            under consumers.
          runbook: docs/operating/alerts.md#nexadbconsumerlagging

      - alert: NexaDBConsumerLost
        expr: nexadb_consumers_lost > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has lost a consumer's history."
          description: >-
            Its stream fails there with HISTORY_LOST. `nexadb status --host NODE` names it as
            consumers.first_lost. Unless another node has its history, drop it and copy the data again.
          runbook: docs/operating/alerts.md#nexadbconsumerlost

  - name: nexadb-moves
    rules:
      - alert: NexaDBMoveAbandoned
        expr: min by (cluster, database) (nexadb_move_idle_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The move of {{ $labels.database }} from {{ $labels.cluster }} has no mover."
          description: >-
            The source retains its log for it. Repeat `nexadb move`, or end the move with --abort.
          runbook: docs/operating/alerts.md#nexadbmoveabandoned

      - alert: NexaDBMoveUnconfirmed
        expr: max by (cluster) (nexadb_move_unconfirmed_releases) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has released a database that its target has not taken over."
          description: >-
            The database may be unavailable. The leader's log names it. Start the target, or repeat
            `nexadb move`.
          runbook: docs/operating/alerts.md#nexadbmoveunconfirmed

      - alert: NexaDBMoveThrottling
        expr: sum by (cluster) (rate(nexadb_move_throttled_writes_total[2m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A move from {{ $labels.cluster }} has throttled writes for 15 minutes."
          description: >-
            The target applies writes more slowly than applications send them. Check its load and
            the network, or interrupt the command.
          runbook: docs/operating/alerts.md#nexadbmovethrottling

  - name: nexadb-directory
    rules:
      - alert: NexaDBDirectoryUnreachable
        expr: nexadb_directory_reachable == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot use the directory."
          description: >-
            It creates no database. Its log has the reason: etcd is down or full, or the setting
            directory is missing or wrong.
          runbook: docs/operating/alerts.md#nexadbdirectoryunreachable

      - alert: NexaDBDirectoryRebuilding
        expr: max by (cluster) (nexadb_directory_awaited_clusters) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} waits for a rebuild of the directory."
          description: >-
            No database can be created. `nexadb directory list` names the clusters that are awaited.
            Start them, or remove or skip them.
          runbook: docs/operating/alerts.md#nexadbdirectoryrebuilding

      - alert: NexaDBDirectoryWithholds
        expr: nexadb_directory_serving == 0 or nexadb_directory_withheld_databases > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not serve databases that it has."
          description: >-
            They may be outdated copies. The error of a request for one of them gives the cause and
            the remedy.
          runbook: docs/operating/alerts.md#nexadbdirectorywithholds

      - alert: NexaDBDirectoryConflict
        expr: nexadb_directory_conflicts > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} has a database whose name belongs to another cluster."
          description: >-
            Applications see different data under one name. `nexadb directory list` names the
            databases. Rename one of each pair.
          runbook: docs/operating/alerts.md#nexadbdirectoryconflict

  - name: nexadb-limits
    rules:
      # A healthy node fills its budget with caches, so the budget is no threshold.
      - alert: NexaDBMemoryNearLimit
        expr: process_resident_memory_bytes / nexadb_memory_limit_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }}
            of the memory of its cgroup or machine.
          description: >-
            The kernel may kill it. Lower the setting memory to 80% of the limit, or raise the
            limit, and restart the node. `nexadb ops --host NODE` shows the memory of each request.
          runbook: docs/operating/alerts.md#nexadbmemorynearlimit

      - alert: NexaDBConnectionsNearLimit
        expr: |
          label_replace(nexadb_connections / nexadb_max_connections > 0.8,
            "limit", "max-connections", "", "")
          or label_replace(nexadb_http_connections / nexadb_http_max_connections > 0.8,
            "limit", "http-max-connections", "", "")
          or label_replace(process_open_fds / process_max_fds > 0.8 and nexadb_connections,
            "limit", "open files", "", "")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.cluster }} is at {{ $value | humanizePercentage }}
            of its limit {{ $labels.limit }}.
          description: >-
            At the limit, new connections fail or wait. Look for a client that leaks connections,
            or raise the limit and restart the node.
          runbook: docs/operating/alerts.md#nexadbconnectionsnearlimit

      - alert: NexaDBAuditLogFailing
        expr: |
          nexadb_audit_log_failing == 1 or increase(nexadb_audit_records_lost_total[15m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.cluster }} cannot write its audit log, or has lost
            records.
          description: >-
            The node's log has the cause. Free space on the file system of audit-log.
          runbook: docs/operating/alerts.md#nexadbauditlogfailing

      # The share of the validity keeps short-lived certificates silent while they are renewed.
      - alert: NexaDBCertificateExpiring
        expr: |
          nexadb_tls_certificate_expiry_timestamp_seconds - time() < clamp_max((
            nexadb_tls_certificate_expiry_timestamp_seconds
            - nexadb_tls_certificate_start_timestamp_seconds
          ) / 4, 30 * 86400)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} of {{ $labels.cluster }} has
            {{ $value | humanizeDuration }} left.
          description: >-
            Replace the files tls-cert and tls-key, then send the node SIGHUP.
          runbook: docs/operating/alerts.md#nexadbcertificateexpiring

      - alert: NexaDBCertificateExpiryImminent
        expr: |
          nexadb_tls_certificate_expiry_timestamp_seconds - time() < clamp_max((
            nexadb_tls_certificate_expiry_timestamp_seconds
            - nexadb_tls_certificate_start_timestamp_seconds
          ) / 10, 3 * 86400)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} of {{ $labels.cluster }} has
            {{ $value | humanizeDuration }} left.
          description: >-
            Clients and other nodes reject an expired certificate. Replace the files tls-cert and
            tls-key, then send the node SIGHUP.
          runbook: docs/operating/alerts.md#nexadbcertificateexpiryimminent
