# Spreads the pods over the zones that have a free node. This is a component, because an overlay's own patches would be applied
# after require-zones, and undo it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: kassa.yaml
  - path: nginx.yaml
