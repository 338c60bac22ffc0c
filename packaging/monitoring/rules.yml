# Alerts for Prometheus. Each cluster is a job whose name begins with "decree":
# see docs/operations/monitoring.md.
groups:
  - name: decree-store
    rules:
      - alert: DecreeMemberDown
        expr: up{job=~"decree.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} does not answer.'
          description: >-
            Run "decree status" on another member, and "journalctl -u decreed" on this host. Start
            the member. If its data is lost, run "decree member replace".

      - alert: DecreeAllMembersDown
        expr: max without (instance) (up{job=~"decree.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No member of {{ $labels.job }} answers.'
          description: >-
            Run "decree status". If the members run, read the error on the targets page of
            Prometheus. If not, start them. Hosts keep their files meanwhile.

      - alert: DecreeNoLeader
        expr: etcd_server_has_leader{job=~"decree.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Member {{ $labels.instance }} has no leader, and cannot write.'
          description: >-
            Its log names the members that it cannot reach. Start them, or repair the network
            between the peer ports. If they are lost, see "The majority is lost" in
            docs/operations/cluster.md.

      - alert: DecreeLinkDown
        expr: |
          etcd_network_active_peers{job=~"decree.*"} == 0
          and on (job, instance) etcd_server_is_leader == 1
          unless decree_relay_up
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The leader {{ $labels.instance }} cannot reach member {{ $labels.Remote }}.'
          description: >-
            Run "decree status". If this member runs, check the firewall of its peer port, and its
            peer URL in "decree member list".

      - alert: DecreeRelayDown
        expr: |
          max without (instance) (decree_relay_up{job=~"decree.*"}
            and on (job, instance) etcd_server_is_leader == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Relay {{ $labels.Remote }} does not report to the leader.'
          description: >-
            Its hosts use another relay or the members. Run "decree status". Start the relay, check
            the firewall of its peer port, or run "decree member remove".

      - alert: DecreeRelayBehind
        expr: |
          max without (instance) (decree_relay_lag_entries{job=~"decree.*"}) > 5000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Relay {{ $labels.Remote }} is {{ $value }} entries behind.'
          description: >-
            Its hosts get changes late. Check its disk, its processor time, and its line to the
            leader. If you stop it, its hosts move away.

      - alert: DecreeLeaderChangesOften
        expr: |
          max without (instance) (increase(etcd_server_leader_changes_seen_total{job=~"decree.*"}[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The leader of {{ $labels.job }} changes more often than a rolling restart explains.'
          description: >-
            Look for restarts, slow disks and lost packets in the dashboard. If the members are far
            apart, raise election-timeout on all of them.

      - alert: DecreeMembersDiffer
        expr: max without (instance) (decree_alarm_corrupt{job=~"decree.*"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'The members of {{ $labels.job }} have different data. Writes are refused.'
          description: >-
            "decree alarm list" names the member. Follow "Members differ" in docs/operations/cluster.md.

      - alert: DecreeRepairStuck
        expr: decree_repairing{job=~"decree.*"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has lost data, and still does not vote.'
          description: >-
            Search its log for "under repair", and start the member that it waits for. Check its
            disk.

      - alert: DecreeDiskFull
        expr: decree_disk_full{job=~"decree.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Member {{ $labels.instance }} has no room for its log.'
          description: >-
            Free space on the disk of its data directory. Deleting keys does not help. The member
            goes on by itself.

      - alert: DecreeQuotaReached
        expr: max without (instance) (decree_alarm_nospace{job=~"decree.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The keys of {{ $labels.job }} fill the quota. Writes are refused.'
          description: >-
            Delete keys with "decree del", or raise quota-backend-bytes on all members. The alarm
            ends by itself.

      - alert: DecreeQuotaNear
        expr: |
          max without (instance) (decree_live_bytes{job=~"decree.*"} / etcd_server_quota_backend_bytes) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The keys of {{ $labels.job }} fill {{ $value | humanizePercentage }} of the quota.'
          description: >-
            Delete keys with "decree del", or raise quota-backend-bytes on all members if they have
            the memory. Compaction does not help.

      - alert: DecreeDiskSlow
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~"decree.*"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} for a sync.'
          description: >-
            Move other writers off this disk, or the data directory to a faster disk. If this member
            leads, run "decree move-leader" meanwhile.

      - alert: DecreeOverloaded
        expr: rate(etcd_server_heartbeat_send_failures_total{job=~"decree.*"}[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The leader {{ $labels.instance }} sends its heartbeats late.'
          description: >-
            Check its host for swapping and for a lack of processor time. See "Is it overloaded?" in
            docs/operations/troubleshooting.md.

      - alert: DecreeClientsRefused
        expr: |
          rate(decree_api_refused_requests_total{job=~"decree.*"}[5m])
          + rate(decree_api_refused_connections_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} refuses clients that ask for too much.'
          description: >-
            Search its log for "holds most", and slow down the client at this address.

      - alert: DecreeRequestsFail
        expr: |
          sum by (job, instance) (rate(grpc_server_handled_total{job=~"decree.*", grpc_type="unary",
            grpc_method!~"Lock|Campaign",
            grpc_code=~"Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total{grpc_type="unary"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail.'
          description: >-
            Run "decree status", and read the log of this member. The dashboard shows the codes; for
            DeadlineExceeded, compare the time limits of clients with the duration of requests.

      - alert: DecreeBackupOld
        expr: |
          time() - max without (instance) (decree_backup_last_timestamp_seconds{job=~"decree.*"}) > 86400
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has no backup of the last two days.'
          description: >-
            Run "decree backup save" on a member, and check "systemctl status decree-backup.timer".

      - alert: DecreeBackupFailed
        expr: |
          max without (instance) (decree_backups_failed{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Members of {{ $labels.job }} with a backup that has failed or was skipped: {{ $value }}.'
          description: >-
            "decree status" shows the reason. Mend it, and run "decree backup save" on the member.

  # Agents report through the store. A member without a leader may have old reports.
  - name: decree-agents
    rules:
      - alert: DecreeServiceNotOk
        expr: |
          max without (instance) (decree_service_last_success_seconds{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Service {{ $labels.service }} on {{ $labels.host }} has the state {{ $labels.state }}{{ with $labels.waits_for }} and waits for {{ . }}{{ end }}.'
          description: >-
            "decree agent status" shows the reason, and "journalctl -u decreed-agent" on the host
            the output of commands. If a value is wrong, find its change with "decree log", and
            correct it.

      - alert: DecreeServiceUnhealthy
        expr: |
          max without (instance) (decree_services_unhealthy{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Services of {{ $labels.job }} that have their files and fail their verify: {{ $value }}.'
          description: >-
            "decree hosts" lists them, and "decree why" shows what verify prints. If they have
            failed since the last apply, "decree rollback" takes it back.

      - alert: DecreeApplyFailed
        expr: |
          max without (instance) (decree_site_apply_failed{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The last apply, rollback or restart of {{ $labels.job }} has failed.'
          description: >-
            "decree status" shows the cause, and the version that is live. The next good apply
            ends this alert.

      - alert: DecreeHostsSilent
        expr: |
          max without (instance) (decree_hosts_silent{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Hosts of {{ $labels.job }} without a living agent: {{ $value }}.'
          description: >-
            These hosts get no changes. "decree hosts --state silent" lists them. Start
            decreed-agent there, or run "decree hosts forget --state silent" if they are gone.

      - alert: DecreeRebootStalled
        expr: |
          max without (instance, state) ((decree_host_reboot_seconds{job=~"decree.*"} > 1800
            or decree_host_reboot_seconds{job=~"decree.*",state="failed"})
            and on (job, instance) etcd_server_has_leader == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.host }} has not finished its reboot, and holds back all further reboots.'
          description: >-
            It may be out of its balancers. "decree hosts show {{ $labels.host }}" says what fails, or what it waits for.

      - alert: DecreeHostsPaused
        expr: |
          time() - min without (instance) (decree_hosts_paused_since_timestamp_seconds{job=~"decree.*"} > 0
            and on (job, instance) etcd_server_has_leader == 1) > 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A host of {{ $labels.job }} is paused for more than a day.'
          description: >-
            It gets no changes. "decree hosts --state paused" says who has paused it, and why.
            "decree unpause HOST" ends the pause.

      - alert: DecreeHostsDenied
        expr: |
          max without (instance) (decree_hosts_denied{job=~"decree.*"}
            and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Machines that knock at {{ $labels.job }} in vain: {{ $value }}.'
          description: >-
            "decree hosts" lists them with their addresses. They are unknown since a restore,
            forgotten, or copies of a host. Let them join with a new token, or stop their agents.

      - alert: DecreeJobNotOk
        expr: |
          max without (instance) (decree_job_state{job=~"decree.*", state!~"ok|running"}
            and on (job, instance) etcd_server_has_leader == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The job {{ $labels.name }} has the state {{ $labels.state }}.'
          description: >-
            "decree jobs" shows its due time, its runs and their hosts. Check the timer and the
            journal there. "decree jobs NAME --run" runs the job now.
