# Each alert fires under what it is for, and not a moment before, and none does while all is well.
rule_files: [kassa.rules.yaml]
evaluation_interval: 30s
tests:
  - name: all is well
    interval: 30s
    input_series:
      - {series: 'up{job="kassa", instance="kassa-0"}', values: 1x60}
      - {series: 'up{job="kassa", instance="kassa-1"}', values: 1x60}
      - {series: 'kassa_pods_wanted{job="kassa", instance="kassa-0"}', values: 2x60}
      - {series: 'kassa_peers{job="kassa", instance="kassa-0"}', values: 1x60}
      - {series: 'kassa_shards{job="kassa", instance="kassa-0", module="stock"}', values: 24x60}
      - {series: 'kassa_shards{job="kassa", instance="kassa-1", module="stock"}', values: 24x60}
      - {series: 'kassa_shards_led{job="kassa", instance="kassa-0", module="stock"}', values: 12x60}
      - {series: 'kassa_shards_led{job="kassa", instance="kassa-1", module="stock"}', values: 12x60}
      - {series: 'kassa_http_requests_total{job="kassa", route="/orders/checkout", code="200"}', values: 0+30000x60}
      - {series: 'kassa_http_requests_total{job="kassa", route="/orders/checkout", code="409"}', values: 0+9000x60}
      - {series: 'kassa_http_requests_total{job="kassa", route="/orders/checkout", code="503"}', values: 0+100x60}
      - {series: 'kassa_replicas_behind{job="kassa", module="stock"}', values: 0 24 3 0x57}
      - {series: 'kassa_sync_duration_seconds_bucket{job="kassa", store="stock", le="0.01"}', values: 0+1000x60}
      - {series: 'kassa_sync_duration_seconds_bucket{job="kassa", store="stock", le="+Inf"}', values: 0+1000x60}
      - {series: 'kassa_disk_free_bytes{job="kassa"}', values: 50x60}
      - {series: 'kassa_disk_size_bytes{job="kassa"}', values: 100x60}
      - {series: 'kassa_certificate_expiry_timestamp_seconds{job="kassa"}', values: 2592000x60}
      - {series: 'kassa_certificate_files_rejected{job="kassa"}', values: 0x60}
      - {series: 'kassa_oldest_reservation_age_seconds{job="kassa"}', values: 0 9 0x58}
      - {series: 'kassa_lost_volumes{job="kassa"}', values: 0x60}
      - {series: 'kassa_event_loop_silence_seconds{job="kassa"}', values: 0.4 12 9x58}
      - {series: 'process_resident_memory_bytes{job="kassa"}', values: 70x60}
      - {series: 'kassa_memory_limit_bytes{job="kassa"}', values: 100x60}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}

  - name: a pod is down
    interval: 30s
    input_series:
      - {series: 'up{job="kassa", instance="kassa-1"}', values: 1x3 0x20}
      - {series: 'up{job="another", instance="x"}', values: 0x24}
    alert_rule_test:
      - {alertname: KassaPodDown, eval_time: 2m, exp_alerts: []}
      - alertname: KassaPodDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: kassa, instance: kassa-1, severity: warning}
            exp_annotations:
              summary: kassa-1 does not answer
              description: The others sell on. Until it is back, a shard with three replicas does not bear the loss of another.
              runbook: docs/troubleshooting.md#kassapoddown

  - name: a pod was deleted, and its successor is Pending
    interval: 30s
    input_series:
      - {series: 'up{job="kassa", instance="kassa-0"}', values: 1x20}
      - {series: 'up{job="kassa", instance="kassa-1"}', values: 1x20}
      - {series: 'up{job="kassa", instance="kassa-2"}', values: 1 1 stale}
      - {series: 'kassa_peers{job="kassa", instance="kassa-0"}', values: 2x20}
    alert_rule_test:
      - {alertname: KassaPodMissing, eval_time: 2m30s, exp_alerts: []}
      - alertname: KassaPodMissing
        eval_time: 3m
        exp_alerts: &one_is_missing
          - exp_labels: {job: kassa, severity: warning}
            exp_annotations:
              summary: 1 pods that the cluster needs do not run
              description: They are Pending, or were never created. Their shards do not bear the loss of another pod.
              runbook: docs/troubleshooting.md#kassapodmissing

  - name: a further pod is wanted, and has never run
    interval: 30s
    input_series:
      - {series: 'up{job="kassa", instance="kassa-0"}', values: 1x20}
      - {series: 'up{job="kassa", instance="kassa-1"}', values: 1x20}
      - {series: 'up{job="kassa", instance="kassa-2"}', values: 1x20}
      - {series: 'kassa_peers{job="kassa", instance="kassa-0"}', values: 2x20}
      - {series: 'kassa_pods_wanted{job="kassa", instance="kassa-0"}', values: 3 3 4x18}
    alert_rule_test:
      - {alertname: KassaPodMissing, eval_time: 2m30s, exp_alerts: []}
      - {alertname: KassaPodMissing, eval_time: 3m, exp_alerts: *one_is_missing}

  - name: a shard has no leader
    interval: 30s
    input_series:
      - {series: 'kassa_shards{job="kassa", instance="kassa-0", module="stock"}', values: 24x20}
      - {series: 'kassa_shards_led{job="kassa", instance="kassa-0", module="stock"}', values: 24x3 23x17}
    promql_expr_test:
      - expr: sum by (alertname, module, severity) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum by (alertname, module, severity) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="KassaNoLeader", module="stock", severity="critical"}', value: 1}]

  - name: nobody is there at all
    interval: 30s
    input_series: []
    promql_expr_test:
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{alertname="KassaNoLeader"}', value: 1}]

  - name: everything else goes wrong
    interval: 30s
    input_series:
      - {series: 'kassa_shards{job="kassa", module="stock"}', values: 1x60}
      - {series: 'kassa_shards_led{job="kassa", module="stock"}', values: 1x60}
      - {series: 'kassa_http_requests_total{job="kassa", route="/orders/checkout", code="200"}', values: 0+900x60}
      - {series: 'kassa_http_requests_total{job="kassa", route="/orders/checkout", code="499"}', values: 0+10x60}
      - {series: 'kassa_replicas_behind{job="kassa", module="stock"}', values: 3x60}
      - {series: 'kassa_sync_duration_seconds_bucket{job="kassa", store="stock", le="0.1"}', values: 0+980x60}
      - {series: 'kassa_sync_duration_seconds_bucket{job="kassa", store="stock", le="0.25"}', values: 0+1000x60}
      - {series: 'kassa_sync_duration_seconds_bucket{job="kassa", store="stock", le="+Inf"}', values: 0+1000x60}
      - {series: 'kassa_disk_free_bytes{job="kassa"}', values: 14x60}
      - {series: 'kassa_disk_size_bytes{job="kassa"}', values: 100x60}
      - {series: 'kassa_certificate_expiry_timestamp_seconds{job="kassa"}', values: 1209600x60}
      - {series: 'kassa_oldest_reservation_age_seconds{job="kassa"}', values: 0+30x60}
      - {series: 'kassa_lost_volumes{job="kassa"}', values: 1x60}
      - {series: 'kassa_event_loop_silence_seconds{job="kassa"}', values: 0 0+30x59}
      - {series: 'process_resident_memory_bytes{job="kassa"}', values: 91x60}
      - {series: 'kassa_memory_limit_bytes{job="kassa"}', values: 100x60}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KassaRequestsFail"}', value: 1}
          - {labels: '{alertname="KassaReplicaBehind"}', value: 1}
          - {labels: '{alertname="KassaDiskSlow"}', value: 1}
          - {labels: '{alertname="KassaDiskFilling"}', value: 1}
          - {labels: '{alertname="KassaCertificate"}', value: 1}
          - {labels: '{alertname="KassaReservationStuck"}', value: 1}
          - {labels: '{alertname="KassaVolumeLost"}', value: 1}
          - {labels: '{alertname="KassaMemoryHigh"}', value: 1}
          - {labels: '{alertname="KassaEventLoopSilent"}', value: 1}

  - name: a newer certificate cannot be used
    interval: 30s
    input_series:
      - {series: 'kassa_shards{job="kassa", module="stock"}', values: 1x60}
      - {series: 'kassa_shards_led{job="kassa", module="stock"}', values: 1x60}
      - {series: 'kassa_certificate_files_rejected{job="kassa"}', values: 1x60}
    promql_expr_test:
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{alertname="KassaCertificate"}', value: 1}]

  - name: one part of the webhooks is stuck for ten minutes
    interval: 30s
    input_series:
      - {series: 'up{job="kassa-webhooks", instance="a"}', values: 1x30}
      - {series: 'kassa_webhooks_lag_seconds{job="kassa-webhooks", part="0"}', values: 0.5x30}
      - {series: 'kassa_webhooks_lag_seconds{job="kassa-webhooks", part="1"}', values: 0+30x20 0.5x9}
    alert_rule_test:
      - {alertname: KassaWebhooksLag, eval_time: 7m, exp_alerts: []}
      - alertname: KassaWebhooksLag
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: kassa-webhooks, severity: warning}
            exp_annotations:
              summary: Webhooks are 8m 0s behind
              description: The receiver fails or is too slow, or the feed cannot be read. The events wait in the ledger.
              runbook: docs/troubleshooting.md#kassawebhookslag
      - {alertname: KassaWebhooksLag, eval_time: 11m, exp_alerts: []}
      - {alertname: KassaWebhooksDown, eval_time: 11m, exp_alerts: []}

  - name: the pod of the webhooks stops answering, then has no address, and then runs at another
    interval: 30s
    input_series:
      - {series: 'up{job="kassa-webhooks", instance="a"}', values: 1x3 0x15 stale}
      - {series: 'up{job="kassa-webhooks", instance="b"}', values: _x40 1x5}
    alert_rule_test:
      - {alertname: KassaWebhooksDown, eval_time: 6m30s, exp_alerts: []}
      - alertname: KassaWebhooksDown
        eval_time: 7m
        exp_alerts: &webhooks_down
          - exp_labels: {job: kassa-webhooks, severity: warning}
            exp_annotations:
              summary: kassa webhooks does not run
              description: No event is delivered. The events wait in the ledger.
              runbook: docs/troubleshooting.md#kassawebhooksdown
      - {alertname: KassaWebhooksDown, eval_time: 19m, exp_alerts: *webhooks_down}
      - {alertname: KassaWebhooksDown, eval_time: 21m, exp_alerts: []}

  - name: the ledger is a minute ahead, and then an hour, until the clocks catch up
    interval: 1m
    input_series:
      - {series: 'kassa_ledger_time_ahead_seconds{job="kassa", instance="a"}', values: 60x4 3600x4 0x4}
    alert_rule_test:
      - {alertname: KassaLedgerAhead, eval_time: 4m, exp_alerts: []}
      - alertname: KassaLedgerAhead
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: kassa, severity: warning}
            exp_annotations:
              summary: The ledger's time is 1h 0m 0s ahead of the clocks
              description: New sales count at that later time, so reports and tax returns lack them.
              runbook: docs/troubleshooting.md#kassaledgerahead
      - {alertname: KassaLedgerAhead, eval_time: 11m, exp_alerts: []}

  - name: the backup stops after five minutes, and goes on after half an hour; one pod has not heard of it
    interval: 1m
    input_series:
      - {series: 'kassa_backup_timestamp_seconds{job="kassa", instance="a"}', values: 0+60x5 300x24 1860+60x5}
      - {series: 'kassa_backup_timestamp_seconds{job="kassa", instance="b"}', values: 0x36}
    alert_rule_test:
      - {alertname: KassaBackupOld, eval_time: 20m, exp_alerts: []}
      - alertname: KassaBackupOld
        eval_time: 21m
        exp_alerts:
          - exp_labels: {job: kassa, severity: warning}
            exp_annotations:
              summary: No backup has the last ten minutes
              description: A mistake or the loss of all disks would cost everything since the last backup.
              runbook: docs/troubleshooting.md#kassabackupold
      - {alertname: KassaBackupOld, eval_time: 32m, exp_alerts: []}

  - name: replicas leave one zone within ten minutes, and another zone stays critical for twenty
    interval: 1m
    input_series:
      - {series: 'kassa_zone_critical{job="kassa", instance="a", zone="north"}', values: 1x10 0x15}
      - {series: 'kassa_zone_critical{job="kassa", instance="a", zone="south"}', values: 1x20 0x5}
      - {series: 'kassa_zone_critical{job="kassa", instance="b", zone="south"}', values: 1x20 0x5}
    alert_rule_test:
      - {alertname: KassaZoneCritical, eval_time: 10m, exp_alerts: []}
      - alertname: KassaZoneCritical
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: kassa, zone: south, severity: warning}
            exp_annotations:
              summary: The loss of zone south would stop sales
              description: A shard or the cluster group has no majority without that zone.
              runbook: docs/troubleshooting.md#kassazonecritical
      - {alertname: KassaZoneCritical, eval_time: 22m, exp_alerts: []}

  - name: one pod meets pods of another cluster for three minutes
    interval: 1m
    input_series:
      - {series: 'kassa_foreign_peers{job="kassa", instance="a"}', values: 0x2 3x2 0x3}
      - {series: 'kassa_foreign_peers{job="kassa", instance="b"}', values: 0x9}
    alert_rule_test:
      - {alertname: KassaSecondCluster, eval_time: 2m, exp_alerts: []}
      - alertname: KassaSecondCluster
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: kassa, severity: critical}
            exp_annotations:
              summary: Some pods belong to another cluster
              description: The two clusters have different orders and stock, and customers may reach either.
              runbook: docs/troubleshooting.md#kassasecondcluster
      - {alertname: KassaSecondCluster, eval_time: 7m, exp_alerts: []}
