# A patch of hpa.yaml for the laptop's steps and for drills/autoscale.sh, which have a light load and only minutes. Not for a shop.
spec:
  maxReplicas: 5
  # Three times what an idle pod uses, whatever the pods request. About 50 checkouts a second then need five pods.
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: AverageValue, averageValue: 30m}}
  behavior:
    # minikube measures once a minute. A longer window keeps the move of a pod that leaves from bringing the pod back.
    scaleUp:
      stabilizationWindowSeconds: 75
      policies: [{type: Pods, value: 1, periodSeconds: 15}]
    scaleDown:
      stabilizationWindowSeconds: 15
      policies: [{type: Pods, value: 1, periodSeconds: 15}]
