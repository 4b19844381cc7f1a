apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kassa
spec:
  # The default. The steps for a lost zone change it, and applying this brings it back.
  updateStrategy: {type: RollingUpdate}
  template:
    spec:
      topologySpreadConstraints:
        # kustomize would keep both rules for zones, and `kubectl apply` cannot tell two rules with one key apart.
        - {topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, $patch: delete}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a zone that has no node yet would not count.
          minDomains: 3
          # A further zone whose nodes are all closed to these pods does not count.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kassa}
