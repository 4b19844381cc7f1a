# What shops talk to.
apiVersion: v1
kind: Service
metadata:
  name: nginx
  labels: {app.kubernetes.io/name: nginx}
spec:
  selector: {app.kubernetes.io/name: nginx}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
  labels: {app.kubernetes.io/name: nginx}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: nginx}
  template:
    metadata:
      labels: {app.kubernetes.io/name: nginx}
    spec:
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 101
        runAsGroup: 101
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: nginx}
      containers:
        - name: nginx
          image: nginxinc/nginx-unprivileged:1.30-alpine
          imagePullPolicy: IfNotPresent
          command: [sh, /config/nginx-start.sh]
          ports: [{name: http, containerPort: 8080}]
          # nginx-start.sh waits for the name server, and the liveness probe must not end that wait.
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 1
            failureThreshold: 600
          # Whether nginx listens, and not whether a pod behind it can answer: it tells clients itself if none can.
          readinessProbe:
            tcpSocket: {port: http}
            periodSeconds: 1
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            failureThreshold: 6
          lifecycle:
            # It serves on until no new connections come. Then the image's stop signal, QUIT, lets it finish its requests.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 250m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: nginx}
        - name: tmp
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nginx
  labels: {app.kubernetes.io/name: nginx}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: nginx}
