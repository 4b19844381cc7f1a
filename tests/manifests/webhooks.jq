# Of a list of objects, what the pod of components/webhooks lacks.
def named($kind; $name): first(.[] | select(.kind == $kind and .metadata.name == $name)) // error("there is no \($kind) \($name)");
named("StatefulSet"; "kassa").spec.template.spec as $kassa
| named("StatefulSet"; "kassa-webhooks").spec as $set
| $set.template.spec as $pod
| $pod.containers[0] as $container
| named("ConfigMap"; $pod.volumes[].configMap.name // null).data["webhooks.toml"] as $config
| ($container.volumeMounts | map(select(.name == $set.volumeClaimTemplates[0].metadata.name))[0].mountPath) as $volume
| {
  "one replica": ($set.replicas == 1),
  "the security settings of the other pods":
    ([$pod, $container | .securityContext] == [$kassa, $kassa.containers[0] | .securityContext]),
  "the image's own entry point, since it has no shell": ([$container | .. | objects | has("command")] | any | not),
  "cursors on the volume": ($config | contains("state = \"\($volume)/")),
  "[feed] as the last table and without `from`, which the installation appends":
    ($config | split("\n[") | last | startswith("feed]") and (contains("\nfrom") | not)),
  "metrics on the container's port": ($config | contains("metrics = \"[::]:\($container.ports[0].containerPort)\"")),
  "labels that no other service selects": ([.[] | select(.kind == "Service")
    | select(.spec.selector | to_entries | all($set.template.metadata.labels[.key] == .value)).metadata.name] == ["kassa-webhooks"]),
}
| to_entries[] | select(.value | not).key
