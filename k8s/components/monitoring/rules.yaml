# What each alert means and what to do is in docs/troubleshooting.md. tests/monitoring/ tests them, also against a real cluster.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  groups:
    - name: kassa
      rules:
        - alert: KassaPodDown
          expr: up{job="kassa"} == 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} does not answer"
            description: The others sell on. Until it is back, a shard with three replicas does not bear the loss of another.
            runbook: docs/troubleshooting.md#kassapoddown
        # A pod without an address, such as one that is Pending, has no `up`. The other pods know how many there should be: those
        # that are wanted, and those that have been there and still hold data.
        - alert: KassaPodMissing
          expr: |-
            max by (job) (kassa_pods_wanted{job="kassa"}) - count by (job) (up{job="kassa"}) > 0
            or max by (job) (kassa_peers{job="kassa"}) + 1 - count by (job) (up{job="kassa"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} pods that the cluster needs do not run"
            description: They are Pending, or were never created. Their shards do not bear the loss of another pod.
            runbook: docs/troubleshooting.md#kassapodmissing
        - alert: KassaEventLoopSilent
          expr: kassa_event_loop_silence_seconds{job="kassa"} > 10
          for: 30s
          labels: {severity: warning}
          annotations:
            summary: "The event loop of {{ $labels.instance }} has been silent for {{ $value | humanizeDuration }}"
            description: The pod runs, but serves nobody, and its other metrics are old. Its shards do not bear the loss of another pod.
            runbook: docs/troubleshooting.md#kassaeventloopsilent
        - alert: KassaNoLeader
          expr: |-
            sum by (job, module) (kassa_shards_led{job="kassa"}) < max by (job, module) (kassa_shards{job="kassa"})
            or absent(kassa_shards{job="kassa"})
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: "Some {{ $labels.module }} shards have no leader"
            description: Nobody can buy what they hold. Fewer than a majority of their pods can reach each other.
            runbook: docs/troubleshooting.md#kassanoleader
        - alert: KassaRequestsFail
          expr: |-
            sum by (job) (rate(kassa_http_requests_total{job="kassa", code=~"429|499|5.."}[5m]))
            / sum by (job) (rate(kassa_http_requests_total{job="kassa"}[5m])) > 0.01
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: "{{ $value | humanizePercentage }} of requests fail"
            description: They are answered 429 or 5xx, or not at all before whoever asked gives up. Shops see errors, or wait while nginx asks again.
            runbook: docs/troubleshooting.md#kassarequestsfail
        - alert: KassaReplicaBehind
          expr: kassa_replicas_behind{job="kassa"} > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} {{ $labels.module }} replicas on {{ $labels.instance }} have not caught up"
            description: Until they have, their shards do not bear the loss of another pod.
            runbook: docs/troubleshooting.md#kassareplicabehind
        - alert: KassaDiskSlow
          expr: |-
            histogram_quantile(0.99,
            sum by (job, instance, le) (rate(kassa_sync_duration_seconds_bucket{job="kassa"}[5m]))) > 0.1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "One write in a hundred takes {{ $labels.instance }} {{ $value | humanizeDuration }} or more"
            description: Every answer waits for such writes on a majority of the pods.
            runbook: docs/troubleshooting.md#kassadiskslow
        - alert: KassaDiskFilling
          expr: kassa_disk_free_bytes{job="kassa"} / kassa_disk_size_bytes{job="kassa"} < 0.15
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is free"
            description: A pod whose disk is full stops.
            runbook: docs/troubleshooting.md#kassadiskfilling
        - alert: KassaCertificate
          expr: |-
            kassa_certificate_expiry_timestamp_seconds{job="kassa"} - time() < 14 * 86400
            or kassa_certificate_files_rejected{job="kassa"} == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} needs another certificate"
            description: Its certificate ends within 14 days, or a newer one cannot be used. Without a valid one other pods refuse it.
            runbook: docs/troubleshooting.md#kassacertificate
        - alert: KassaReservationStuck
          expr: kassa_oldest_reservation_age_seconds{job="kassa"} > 60
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "Units are set aside for a checkout since {{ $value | humanizeDuration }}"
            description: It takes milliseconds otherwise. They cannot be sold until the payment shard of that checkout answers.
            runbook: docs/troubleshooting.md#kassareservationstuck
        - alert: KassaVolumeLost
          expr: max by (job) (kassa_lost_volumes{job="kassa"}) > 0
          for: 3m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} pods wait with an empty volume"
            description: Until a pod is refilled, its shards do not bear the loss of another.
            runbook: docs/troubleshooting.md#kassavolumelost
        - alert: KassaSecondCluster
          expr: max by (job) (kassa_foreign_peers{job="kassa"}) > 0
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: Some pods belong to another cluster
            description: The two clusters have different orders and stock, and customers may reach either.
            runbook: docs/troubleshooting.md#kassasecondcluster
        # A new or upgraded cluster needs some time to move its replicas.
        - alert: KassaZoneCritical
          expr: max by (job, zone) (kassa_zone_critical{job="kassa"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "The loss of zone {{ $labels.zone }} would stop sales"
            description: A shard or the cluster group has no majority without that zone.
            runbook: docs/troubleshooting.md#kassazonecritical
        - alert: KassaMemoryHigh
          expr: process_resident_memory_bytes{job="kassa"} / kassa_memory_limit_bytes{job="kassa"} > 0.9
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} takes {{ $value | humanizePercentage }} of the memory that it may"
            description: At its limit the system kills it.
            runbook: docs/troubleshooting.md#kassamemoryhigh
        - alert: KassaLedgerAhead
          expr: max by (job) (kassa_ledger_time_ahead_seconds{job="kassa"}) > 60
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "The ledger's time is {{ $value | humanizeDuration }} ahead of the clocks"
            description: New sales count at that later time, so reports and tax returns lack them.
            runbook: docs/troubleshooting.md#kassaledgerahead
        # The time is 0 in a cluster that was never backed up.
        - alert: KassaBackupOld
          expr: time() - max by (job) (kassa_backup_timestamp_seconds{job="kassa"}) > 600
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: No backup has the last ten minutes
            description: A mistake or the loss of all disks would cost everything since the last backup.
            runbook: docs/troubleshooting.md#kassabackupold
        - alert: KassaWebhooksLag
          expr: max by (job) (kassa_webhooks_lag_seconds{job="kassa-webhooks"}) > 300
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "Webhooks are {{ $value | humanizeDuration }} behind"
            description: The receiver fails or is too slow, or the feed cannot be read. The events wait in the ledger.
            runbook: docs/troubleshooting.md#kassawebhookslag
        # A pod that is Pending has no `up`, and neither has a cluster without webhooks. The last day tells the two apart.
        - alert: KassaWebhooksDown
          expr: |-
            max by (job) (present_over_time(up{job="kassa-webhooks"}[1d]))
            unless max by (job) (up{job="kassa-webhooks"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: kassa webhooks does not run
            description: No event is delivered. The events wait in the ledger.
            runbook: docs/troubleshooting.md#kassawebhooksdown
