# Each pod reads how many replicas its StatefulSet is to have, and may read nothing else.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [kassa], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kassa}
subjects: [{kind: ServiceAccount, name: kassa}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  serviceName: kassa-fabric
  # For a new installation. `kubectl scale` changes the number, and k8s/apply.sh keeps it.
  replicas: 3
  # The first pod is ready only once it reaches others, so they start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  # The default, but stated: an apply that dropped the strategy would also drop the partition of k8s/apply.sh. An apply also brings
  # it back after the steps for a lost zone. Only with the empty `rollingUpdate` does Kubernetes fill in the partition 0, without
  # which a deleted pod may come back with its old image. State no partition here: k8s/apply.sh would skip its trial.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {}}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: kassa}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kassa}
    spec:
      # Stopping takes KASSA_STOP_DELAY_S and up to 5 s more. A pod that is no longer wanted first moves its data away, and one
      # that a majority depends on waits for up to five minutes.
      terminationGracePeriodSeconds: 3600
      enableServiceLinks: false
      serviceAccountName: kassa
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kassa}
      containers:
        - name: kassa
          image: kassa
          imagePullPolicy: IfNotPresent
          # Any key of `kassa serve --print-config` can be set like this.
          env:
            - {name: KASSA_POD, value: hostname}
            # Pods continue this pattern up to kassa-63.
            - name: KASSA_PEERS
              value: "0=kassa-0.kassa-fabric:8200,1=kassa-1.kassa-fabric:8200,2=kassa-2.kassa-fabric:8200,\
                3=kassa-3.kassa-fabric:8200,4=kassa-4.kassa-fabric:8200,5=kassa-5.kassa-fabric:8200"
            # Three form the cluster, whatever `replicas` says, and the others join it.
            - {name: KASSA_CLUSTER_PODS, value: "3"}
            - {name: KASSA_CLUSTER_STATEFULSET, value: kassa}
            # The default of `cluster.zone`. Kubernetes 1.35 and newer copy this label from the node. Before that, it is empty.
            - name: POD_TOPOLOGY_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # IPv6 and IPv4, whichever the pod has.
            - {name: KASSA_HTTP, value: "[::]:8000"}
            - {name: KASSA_OPERATOR, value: "[::]:8100"}
            - {name: KASSA_FABRIC, value: "[::]:8200"}
            - {name: KASSA_DATA, value: /data}
            - {name: KASSA_TLS_CA, value: /certs/ca.crt}
            - {name: KASSA_TLS_CERT, value: /certs/tls.crt}
            - {name: KASSA_TLS_KEY, value: /certs/tls.key}
            # Load balancers learn within this time that the pod stops.
            - {name: KASSA_STOP_DELAY_S, value: "5"}
            - {name: KASSA_CLUSTER_REPLACE_LOST_AFTER_S, value: "60"}
          ports:
            - {name: http, containerPort: 8000}
            - {name: operator, containerPort: 8100}
            - {name: fabric, containerPort: 8200}
          readinessProbe:
            httpGet: {path: /readyz, port: operator}
            periodSeconds: 1
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: operator}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A frozen pod ignores TERM, and would otherwise be killed only after the hour above.
            terminationGracePeriodSeconds: 10
          # No CPU limit: a pod that is throttled looks like one with a slow disk, and loses its leaderships.
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: certs
          secret: {secretName: kassa-tls, defaultMode: 0440}
        # Commands such as `kassa audit` sort a large shop here, if they are run with `kubectl exec`.
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Nodes are drained one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kassa}
---
# Links are for kassa's pods alone; the operator port is for probes and `kubectl port-forward`, which pass any policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: kassa}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: fabric}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kassa}
