# The name differs from `kassa`, which the services, the disruption budget and the network policy of the cluster's pods select.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kassa-backup
  labels: {app.kubernetes.io/name: kassa-backup, app.kubernetes.io/part-of: kassa}
spec:
  # A second pod would take the backup over from the first.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: kassa-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kassa-backup, app.kubernetes.io/part-of: kassa}
    spec:
      # On TERM the backup makes a last run, which takes 20 s at most.
      terminationGracePeriodSeconds: 60
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: backup
          image: kassa
          imagePullPolicy: IfNotPresent
          # The name has the addresses of all pods. Append --keep=90d to drop what only older restores need.
          args: [backup, $(BACKUP_URL), --follow, --url, "http://kassa-fabric:8100"]
          # BACKUP_URL, the AWS_ variables, and KASSA_TOKEN.
          envFrom:
            - secretRef: {name: kassa-backup}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        # `kassa audit URL` restores a copy of the shop here.
        - {name: tmp, emptyDir: {}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kassa-from-backup
  labels: {app.kubernetes.io/name: kassa-backup, app.kubernetes.io/part-of: kassa}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: kassa}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: operator}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kassa-backup}
