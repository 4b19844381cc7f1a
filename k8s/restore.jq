# The claims and Jobs of restore.sh. The input is kassa's StatefulSet, and $backup is the backup's Deployment or null.
#
# A Job begins as a copy of the backup's pod, so that it reaches the backup in the same way: with the same service account, variables,
# volumes, labels and annotations. From kassa's pod it takes the image, the user who owns the files, and the rules of scheduling,
# so that the new volumes spread over nodes and zones as usual.

def scheduling: ["affinity", "nodeSelector", "priorityClassName", "schedulerName", "tolerations", "topologySpreadConstraints"];
def only($keys): with_entries(select(.key | IN($keys[])));
def without($keys): with_entries(select(.key | IN($keys[]) | not));

{"app.kubernetes.io/name": "kassa-restore"} as $labels
| .spec as $set
| ($set.template.spec | walk(if . == {"app.kubernetes.io/name": "kassa"} then $labels else . end)) as $kassa
| ($kassa.containers | sort_by(.name != "kassa")[0]) as $server
# A cluster without the backup's component has only its Secret.
| ($backup.spec.template // {spec: (($kassa | only(["serviceAccountName", "enableServiceLinks"])) + {
    automountServiceAccountToken: false, containers: [{envFrom: [{secretRef: {name: "kassa-backup"}}]}]})}) as $template
| ($template.spec.containers | sort_by(.name != "backup")) as $containers

| def container($pod):
    ($containers[0] | without(["ports", "lifecycle", "livenessProbe", "readinessProbe", "startupProbe"]))
    + ($server | only(["image", "imagePullPolicy", "securityContext"]))
    + {name: "restore",
       args: (["restore", "$(BACKUP_URL)", "--into", "/restored", "--pods", $pods, "--pod", $pod, "--name", $name] + $ARGS.positional),
       # A restore needs at most 256 MiB. The rest caches the records that it reads again.
       resources: {requests: {cpu: "100m", memory: "256Mi"}, limits: {memory: "512Mi"}}}
    | .volumeMounts += [{name: "restored", mountPath: "/restored"}];

  def pod_spec($pod; $volume):
    ($template.spec | without(scheduling + ["nodeName"]))
    + ($kassa | only(scheduling + ["securityContext"]))
    + {restartPolicy: "Never", terminationGracePeriodSeconds: 1, containers: [container($pod)]}
    | .volumes += [{name: "restored"} + $volume]
    | .imagePullSecrets |= (. + $kassa.imagePullSecrets // [] | unique)
    # Further containers become sidecars, which end with the Job.
    | .initContainers += [$containers[1:][] | .restartPolicy = "Always"];

  def job($suffix; $pod; $volume):
    {apiVersion: "batch/v1", kind: "Job", metadata: {name: "kassa-restore-\($suffix)", $labels},
     spec: {backoffLimit: 0, template: {
       metadata: ($template.metadata // {} | only(["labels", "annotations"]) | .labels += $labels),
       spec: pod_spec($pod; $volume)}}};

  if $is_check then
    job("check"; "0"; {emptyDir: {}})
  else
    range($pods | tonumber) | tostring
    | {apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: {name: "data-kassa-\(.)", labels: $set.selector.matchLabels},
       spec: $set.volumeClaimTemplates[0].spec},
      job(.; .; {persistentVolumeClaim: {claimName: "data-kassa-\(.)"}})
  end
