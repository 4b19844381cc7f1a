# Runs `kassa webhooks`. It needs the Secret kassa-webhooks, and a start time in webhooks.toml: see k8s/README.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - webhooks.yaml
configMapGenerator:
  - name: kassa-webhooks
    files: [webhooks.toml]
    options:
      labels: {app.kubernetes.io/name: kassa-webhooks, app.kubernetes.io/part-of: kassa}
