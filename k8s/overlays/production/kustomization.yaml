# Copy this folder, and put your own values where a comment says so. k8s/README.md leads through it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kassa
resources:
  - ../../base
components:
  # cert-manager issues the certificates. Without this line make the Secret kassa-tls yourself.
  - ../../components/cert-manager
  # Spreads the pods over zones where the nodes allow it.
  - ../../components/prefer-zones
  # Recommended for a new installation in three or more zones: a pod waits for a node in the right zone. Keep it after prefer-zones.
  # - ../../components/require-zones
  # Metrics, alerts and a dashboard, where the Prometheus operator runs.
  # - ../../components/monitoring
  # Backs up to S3, at most 10 s behind. It needs the Secret kassa-backup.
  # - ../../components/backup
  # Backs up to a second place too, and checks both backups every hour. It needs the Secret kassa-backup-second.
  # - ../../components/second-backup
  # Posts each event to a URL. It needs the Secret kassa-webhooks, and a copy of the component: see k8s/README.md.
  # - webhooks
images:
  # Where your registry has the image.
  - name: kassa
    newName: registry.example.com/kassa
    newTag: 0.13.0
patches:
  - path: kassa.yaml
  # The namespace is created separately, so that `kubectl delete -k` spares it, with its claims and Secrets.
  - patch: '{$patch: delete, apiVersion: v1, kind: Namespace, metadata: {name: kassa}}'
