# Runs a second `kassa backup --follow`, and checks both backups every hour. It needs components/backup, and the Secret
# kassa-backup-second: see k8s/README.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - copy
  - check.yaml
