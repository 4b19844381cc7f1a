# Deleting the namespace deletes the claims in it, and `kubectl delete -k` does that. So every other object has the label
# app.kubernetes.io/name, by which k8s/README.md removes kassa and spares the data. Do not give the namespace that label. Do not leave
# the namespace out either: tools that prune would delete it.
apiVersion: v1
kind: Namespace
metadata:
  name: kassa
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/audit: restricted
