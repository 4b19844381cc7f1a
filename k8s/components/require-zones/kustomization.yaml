# Keeps kassa's pods evenly in at least three zones, and nginx in at least two. A pod that has no such place stays pending, which
# makes Cluster Autoscaler add a node there. Read "Zones" in k8s/README.md before you add this to a running cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: kassa.yaml
  - path: nginx.yaml
