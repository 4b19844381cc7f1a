# The load of the laptop's steps in k8s/README.md, and so not in kustomization.yaml. The pod prints a report when it is deleted.
apiVersion: v1
kind: Pod
metadata: {name: customers, labels: {app.kubernetes.io/name: kassa-customers}}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: customers
      image: kassa:0.13.0
      imagePullPolicy: IfNotPresent
      args: [bench, --url, "http://nginx", --orders, purchases, --rate, "200", --seconds, "1800"]
      # The README's tour comes first, and its item makes the cluster look like a real shop.
      env: [{name: KASSA_ALLOW_TEST_DATA, value: "true"}]
      # Or it starves while a pod starts, and takes its own wait for that of a request.
      resources: {requests: {cpu: 300m}}
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
