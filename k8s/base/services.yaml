# The links between pods. Pods find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: kassa-fabric
  labels: {app.kubernetes.io/name: kassa}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kassa}
  ports: [{name: fabric, port: 8200, targetPort: fabric}]
---
# Any ready pod, for clients inside the cluster that repeat a request themselves when a pod stops.
apiVersion: v1
kind: Service
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  selector: {app.kubernetes.io/name: kassa}
  ports: [{name: http, port: 8000, targetPort: http}]
---
# The addresses of all ready pods, which nginx follows. So nginx knows which pod it has asked, and sends a request that failed to
# another one.
apiVersion: v1
kind: Service
metadata:
  name: kassa-ready
  labels: {app.kubernetes.io/name: kassa}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: kassa}
  ports: [{name: http, port: 8000, targetPort: http}]
---
# The first three pods also have an address that stays when the pod is replaced, since DNS may lag by half a minute. A connection to
# a pod that is not there is refused, or times out after 100 ms (25 ms on minikube).
apiVersion: v1
kind: Service
metadata:
  name: kassa-0
  labels: {app.kubernetes.io/name: kassa}
spec:
  selector: {statefulset.kubernetes.io/pod-name: kassa-0}
  ports: [{name: http, port: 8000, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata:
  name: kassa-1
  labels: {app.kubernetes.io/name: kassa}
spec:
  selector: {statefulset.kubernetes.io/pod-name: kassa-1}
  ports: [{name: http, port: 8000, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata:
  name: kassa-2
  labels: {app.kubernetes.io/name: kassa}
spec:
  selector: {statefulset.kubernetes.io/pod-name: kassa-2}
  ports: [{name: http, port: 8000, targetPort: http}]
