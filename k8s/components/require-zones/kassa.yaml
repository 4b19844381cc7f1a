apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kassa
spec:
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
