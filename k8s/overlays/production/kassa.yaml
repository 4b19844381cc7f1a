apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kassa
spec:
  template:
    spec:
      affinity:
        podAntiAffinity:
          # Two pods on one node would both be lost with it, and a majority of the replicas with them.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: kassa}
      containers:
        - name: kassa
          resources:
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
          env:
            - {name: KASSA_API_TOKENS, value: /tokens}
          volumeMounts:
            - {name: tokens, mountPath: /tokens, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: kassa-tokens, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        # Local or other fast disks: a checkout waits for an fsync on two of them. storage-class.yaml makes a class whose volumes
        # are retained. The name cannot change once the StatefulSet exists.
        storageClassName: fast
        resources:
          requests: {storage: 50Gi}
