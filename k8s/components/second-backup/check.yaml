# The cluster knows only the newest run of either backup, so its alert misses one that stops. This Job then fails.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: kassa-backup-check
  labels: {app.kubernetes.io/name: kassa-backup-check, app.kubernetes.io/part-of: kassa}
spec:
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      # A check that hangs, or whose pod cannot start, fails too.
      activeDeadlineSeconds: 3300
      # An alert on failed Jobs lasts until the Job is deleted.
      ttlSecondsAfterFinished: 7200
      template:
        metadata:
          labels: {app.kubernetes.io/name: kassa-backup-check, app.kubernetes.io/part-of: kassa}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
          containers:
            - &check
              name: first
              image: kassa
              imagePullPolicy: IfNotPresent
              args: [audit, $(BACKUP_URL), --from, 10min ago]
              envFrom: [{secretRef: {name: kassa-backup}}]
              resources:
                requests: {cpu: 100m, memory: 256Mi}
                limits: {memory: 512Mi}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: first, mountPath: /tmp}]
            - <<: *check
              name: second
              envFrom: [{secretRef: {name: kassa-backup-second}}]
              volumeMounts: [{name: second, mountPath: /tmp}]
          # Each check restores one copy of the shop here.
          volumes:
            - {name: first, emptyDir: {}}
            - {name: second, emptyDir: {}}
