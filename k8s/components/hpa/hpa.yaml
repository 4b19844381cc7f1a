apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: kassa
  labels: {app.kubernetes.io/name: kassa}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: kassa}
  minReplicas: 3
  maxReplicas: 12
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}
  behavior:
    # A pod that comes is sent its share of the data before it takes load off the others, and one that leaves sends it back.
    # That takes processor time. Without the window, the move of a pod that leaves would bring the pod back.
    scaleUp:
      stabilizationWindowSeconds: 180
      policies: [{type: Pods, value: 1, periodSeconds: 300}]
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 600}]
