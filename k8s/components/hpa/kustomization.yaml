# From 3 to 12 pods, as the processors are busy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - hpa.yaml
patches:
  # Otherwise each `kubectl apply` would set the number back. Apply it with k8s/apply.sh: where the line goes, Kubernetes takes 1.
  - target: {kind: StatefulSet, name: kassa}
    patch: |
      - {op: remove, path: /spec/replicas}
