apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kassa
resources:
  - namespace.yaml
  - services.yaml
  - kassa.yaml
  - nginx.yaml
configMapGenerator:
  # nginx.conf is printed by `kassa nginx-config --for kubernetes`; a test compares the two.
  - name: nginx
    files: [nginx.conf, nginx-ipv6.conf, nginx-start.sh]
    options:
      labels: {app.kubernetes.io/name: nginx}
labels:
  - pairs: {app.kubernetes.io/part-of: kassa}
    includeTemplates: true
