apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  template:
    spec:
      topologySpreadConstraints:
        # kustomize would keep both rules for zones, and `kubectl apply` cannot tell two rules with one key apart.
        - {topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, $patch: delete}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          minDomains: 2
          # The unreachable nodes of a lost zone do not count, so nginx moves to the other zones.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: nginx}
          # The pods that a rollout replaces do not count, or both new ones could land in one zone.
          matchLabelKeys: [pod-template-hash]
