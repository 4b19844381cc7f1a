# For a cluster with the Prometheus operator and, for the dashboard, a Grafana whose sidecar loads ConfigMaps with the
# label `grafana_dashboard`. The chart kube-prometheus-stack looks only at what has its `release` label, unless told otherwise.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - scrape.yaml
  - rules.yaml
configMapGenerator:
  - name: kassa-dashboard
    files: [kassa.json=dashboard.json]
    options:
      disableNameSuffixHash: true
      labels: {grafana_dashboard: "1", app.kubernetes.io/name: kassa}
