# promtool test rules rules_test.yml
# Each series has half an hour of harmless events, such as a restart, and then half an hour of trouble.
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="decree",instance="a"}
        values: 1x28 0 1 0x29
      - series: up{job="decree",instance="b"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeMemberDown, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeMemberDown",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: up{job="decree",instance="a"}
        values: 0x60
      - series: up{job="decree",instance="b"}
        values: 1x28 0 1 0x29
    alert_rule_test: [{alertname: DecreeAllMembersDown, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeAllMembersDown",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x28 0 1 0x29
    alert_rule_test: [{alertname: DecreeNoLeader, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeNoLeader",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: etcd_network_active_peers{job="decree",instance="a",Remote="b"}
        values: 1x28 0 1 0x29
      - series: etcd_server_is_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeLinkDown, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeLinkDown",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_relay_up{job="decree",instance="a",Remote="b"}
        values: 1x28 0 1 0x29
      - series: etcd_server_is_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeRelayDown, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeRelayDown",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_relay_lag_entries{job="decree",instance="a",Remote="b"}
        values: 10x28 9000 10 9000x29
      - series: etcd_server_is_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeRelayBehind, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeRelayBehind",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: etcd_server_leader_changes_seen_total{job="decree",instance="a"}
        values: 0x15 1+1x2 3x10 4+1x30
    alert_rule_test: [{alertname: DecreeLeaderChangesOften, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeLeaderChangesOften",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_alarm_corrupt{job="decree",instance="a"}
        values: 0x29 1x30
    alert_rule_test: [{alertname: DecreeMembersDiffer, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeMembersDiffer",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_repairing{job="decree",instance="a"}
        values: 0x28 1 0 1x29
    alert_rule_test: [{alertname: DecreeRepairStuck, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeRepairStuck",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_disk_full{job="decree",instance="a"}
        values: 0x28 1 0 1x29
    alert_rule_test: [{alertname: DecreeDiskFull, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeDiskFull",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_alarm_nospace{job="decree",instance="a"}
        values: 0x28 1 0 1x29
    alert_rule_test: [{alertname: DecreeQuotaReached, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeQuotaReached",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_live_bytes{job="decree",instance="a"}
        values: 79x29 81x30
      - series: etcd_server_quota_backend_bytes{job="decree",instance="a"}
        values: 100x60
    alert_rule_test: [{alertname: DecreeQuotaNear, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeQuotaNear",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="decree",instance="a",le="0.256"}
        values: 0+60x29 1740x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="decree",instance="a",le="1.024"}
        values: 0+60x60
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="decree",instance="a",le="+Inf"}
        values: 0+60x60
    alert_rule_test: [{alertname: DecreeDiskSlow, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeDiskSlow",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: etcd_server_heartbeat_send_failures_total{job="decree",instance="a"}
        values: 0+1x29 60+60x30
    alert_rule_test: [{alertname: DecreeOverloaded, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeOverloaded",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_api_refused_requests_total{job="decree",instance="a"}
        values: 0x29 60+60x30
      - series: decree_api_refused_connections_total{job="decree",instance="a"}
        values: 0x24 9x35
    alert_rule_test: [{alertname: DecreeClientsRefused, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeClientsRefused",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: grpc_server_handled_total{job="decree",instance="a",grpc_type="unary",grpc_code="Unavailable"}
        values: 0x29 60+60x30
      - series: grpc_server_handled_total{job="decree",instance="a",grpc_type="unary",grpc_code="NotFound"}
        values: 0+60x60
      - series: grpc_server_handled_total{job="decree",instance="a",grpc_type="bidi_stream",grpc_code="Unavailable"}
        values: 0+60x60
    alert_rule_test: [{alertname: DecreeRequestsFail, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeRequestsFail",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_service_last_success_seconds{job="decree",instance="a",host="web1",service="nginx",state="check-failed"}
        values: _x25 0+60x35
      - series: decree_service_last_success_seconds{job="decree",instance="b",host="web1",service="nginx",state="check-failed"}
        values: 900x60
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
      - series: etcd_server_has_leader{job="decree",instance="b"}
        values: 0x60
    alert_rule_test: [{alertname: DecreeServiceNotOk, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeServiceNotOk",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_services_unhealthy{job="decree",instance="a"}
        values: 0x29 2x30
      - series: decree_services_unhealthy{job="decree",instance="b"}
        values: 1x60
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
      - series: etcd_server_has_leader{job="decree",instance="b"}
        values: 0x60
    alert_rule_test: [{alertname: DecreeServiceUnhealthy, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeServiceUnhealthy",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_hosts_silent{job="decree",instance="a"}
        values: 0x28 1 0 1x29
      - series: decree_hosts_silent{job="decree",instance="b"}
        values: 1x60
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
      - series: etcd_server_has_leader{job="decree",instance="b"}
        values: 0x60
    alert_rule_test: [{alertname: DecreeHostsSilent, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeHostsSilent",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_backups_failed{job="decree",instance="a"}
        values: 0x29 1x30
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeBackupFailed, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeBackupFailed",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1h
    input_series:
      - series: decree_hosts_paused_since_timestamp_seconds{job="decree",instance="a"}
        values: 0 3600x30 0
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x32
    alert_rule_test:
      - {alertname: DecreeHostsPaused, eval_time: 24h2m, exp_alerts: []}
      - {alertname: DecreeHostsPaused, eval_time: 32h2m, exp_alerts: []}
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeHostsPaused",alertstate="firing"})
        eval_time: 26h2m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_hosts_denied{job="decree",instance="a"}
        values: 0x29 1x30
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeHostsDenied, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeHostsDenied",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_job_state{job="decree",instance="a",name="report",state="running"}
        values: 1x29 stale
      - series: decree_job_state{job="decree",instance="a",name="report",state="missed"}
        values: _x30 1x30
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeJobNotOk, eval_time: 29m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeJobNotOk",alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 4m
    input_series:
      - series: decree_backup_last_timestamp_seconds{job="decree",instance="a"}
        values: 0x800
    alert_rule_test: [{alertname: DecreeBackupOld, eval_time: 48h, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeBackupOld",alertstate="firing"})
        eval_time: 51h
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_site_apply_failed{job="decree",instance="a"}
        values: 0x9 1x9 0x9
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x30
    alert_rule_test:
      - {alertname: DecreeApplyFailed, eval_time: 9m, exp_alerts: []}
      - {alertname: DecreeApplyFailed, eval_time: 25m, exp_alerts: []}
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeApplyFailed",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - series: decree_host_reboot_seconds{job="decree",instance="a",host="web1",state="rebooting"}
        values: 0+60x60
      - series: decree_host_reboot_seconds{job="decree",instance="a",host="web2",state="failed"}
        values: _x10 0+60x50
      - series: etcd_server_has_leader{job="decree",instance="a"}
        values: 1x60
    alert_rule_test: [{alertname: DecreeRebootStalled, eval_time: 9m, exp_alerts: []}]
    promql_expr_test:
      - expr: count(ALERTS{alertname="DecreeRebootStalled",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="DecreeRebootStalled",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{}', value: 2}]
