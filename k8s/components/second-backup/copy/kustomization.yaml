# The objects of components/backup once more, with a name, a label and a Secret of their own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
components:
  - ../../backup
nameSuffix: -second
labels:
  - pairs: {app.kubernetes.io/name: kassa-backup-second}
    includeTemplates: true
patches:
  - target: {kind: Deployment}
    patch: |
      - {op: replace, path: /spec/selector/matchLabels, value: {app.kubernetes.io/name: kassa-backup-second}}
      - {op: replace, path: /spec/template/spec/containers/0/envFrom/0/secretRef/name, value: kassa-backup-second}
  - target: {kind: NetworkPolicy}
    patch: |
      - {op: replace, path: /spec/ingress/0/from/0/podSelector/matchLabels, value: {app.kubernetes.io/name: kassa-backup-second}}
