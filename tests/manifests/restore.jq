# Of the objects that k8s/restore.sh creates, what its Jobs lack. restore.sh beside this file sets the variables.
$set[0].spec.template.spec as $kassa
| $backup[0].spec.template as $backup
| ($backup.spec.containers[] | select(.name == "backup")) as $writer
| map(select(.kind == "Job").spec.template) as $pods
| {
  "their number": ($pods | length == $count),
  "a claim each, unless they only check":
    (map(select(.kind == "PersistentVolumeClaim")) | length == if $volume == "emptyDir" then 0 else $count end),
},
($pods[] | .spec.containers[0] as $container | {
  "the backup's service account": (.spec.serviceAccountName == $backup.spec.serviceAccountName),
  "the backup's host names": (.spec.hostAliases == $backup.spec.hostAliases),
  "the backup's labels and annotations": ([.metadata | .labels.identity, .annotations.role] == ["s3", "s3"]),
  "a name of their own": (.metadata.labels["app.kubernetes.io/name"] == "kassa-restore"),
  "the backup's variables": ([$container, $writer | {env, envFrom}] | .[0] == .[1]),
  "the backup's volumes": ($backup.spec.volumes - .spec.volumes + ($writer.volumeMounts - $container.volumeMounts) == []),
  "a /tmp": ($container.volumeMounts | any(.mountPath == "/tmp")),
  "the backup's other containers, as sidecars": (.spec.initContainers | map([.name, .restartPolicy]) == [["proxy", "Always"]]),
  "the scheduling of kassa's pods": (.spec.nodeSelector == $kassa.nodeSelector and .spec.affinity.podAntiAffinity != null),
  "the volume to restore into": (.spec.volumes[-1] | has($volume)),
  "the operator's flags": ($container.args[-2:] == ["--at", "2026-03-01 14:05 UTC"]),
})
| to_entries[] | select(.value | not).key
