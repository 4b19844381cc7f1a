# Makes the certificates for the links between pods, once: the Secrets kassa-tls, for the pods, and kassa-ca, to issue
# more. Pods wait for the first one. The role can only create, so nothing here can replace a Secret.
apiVersion: v1
kind: ServiceAccount
metadata: {name: certs, labels: {app.kubernetes.io/name: certs}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: certs, labels: {app.kubernetes.io/name: certs}}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: certs, labels: {app.kubernetes.io/name: certs}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: certs}
subjects: [{kind: ServiceAccount, name: certs}]
---
# A pod and no Job, because the image of a Job cannot change: an update to another tag would fail. A pod takes new images, and does
# not run again. Any other change to this pod needs a new name.
apiVersion: v1
kind: Pod
metadata: {name: certs, labels: {app.kubernetes.io/name: certs}}
spec:
  restartPolicy: OnFailure
  serviceAccountName: certs
  enableServiceLinks: false
  securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
  initContainers:
    - name: make
      image: kassa
      imagePullPolicy: IfNotPresent
      args: [certs, ensure, /certs]
      securityContext: &rights {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: certs, mountPath: /certs}]
  containers:
    # The node needs this image anyway, and it has a shell and curl.
    - name: create
      image: nginxinc/nginx-unprivileged:1.30-alpine
      imagePullPolicy: IfNotPresent
      command: [sh, /script/create-secrets.sh]
      securityContext: *rights
      volumeMounts: [{name: certs, mountPath: /certs}, {name: script, mountPath: /script, readOnly: true}]
  volumes:
    - {name: certs, emptyDir: {medium: Memory}}
    - {name: script, configMap: {name: certs}}
