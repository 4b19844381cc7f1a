# A test cluster: one node, little memory, certificates made in the cluster, and no tokens. Empty volumes begin a new shop without
# `kassa init`. The label lets the drills run.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kassa
resources:
  - ../../base
  - certs.yaml
images:
  - {name: kassa, newTag: 0.13.0}
configMapGenerator:
  # Printed by `kassa nginx-config --for minikube`. It prefers the pod on which leaders gather.
  - {name: nginx, behavior: merge, files: [nginx.conf]}
  # The name must stay the same, since the volumes of a pod cannot change.
  - name: certs
    files: [create-secrets.sh]
    options:
      disableNameSuffixHash: true
      labels: {app.kubernetes.io/name: certs}
patches:
  - target: {kind: StatefulSet, name: kassa}
    patch: |
      - {op: add, path: /metadata/labels/kassa-drills, value: allowed}
      - {op: replace, path: /spec/template/spec/containers/0/resources, value: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 256Mi}}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: KASSA_API_OPEN, value: "true"}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: KASSA_CLUSTER_LEADERS, value: gathered}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: KASSA_CLUSTER_JOIN_ONLY, value: "false"}}
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 2Gi}
  - target: {kind: Deployment, name: nginx}
    patch: |
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests, value: {cpu: 50m, memory: 32Mi}}
