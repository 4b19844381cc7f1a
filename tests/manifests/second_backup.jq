# Prints what components/second-backup lacks. The input is a list of all objects.
def name: .["app.kubernetes.io/name"];
def secret: .envFrom[0].secretRef.name;

[.[] | select(.kind == "Deployment") | .spec | select(.template.spec.containers[0].args[0] == "backup")] as $backups
| [$backups[].template.metadata.labels | name] as $names
| [$backups[].template.spec.containers[0]] as $writers
| [.[] | select(.kind == "CronJob") | .spec.jobTemplate.spec.template.spec.containers[]] as $checks
| [.[] | select(.kind == "NetworkPolicy") | .spec | select(.podSelector.matchLabels | name == "kassa")
   | .ingress[] | select(.ports[0].port == "operator") | .from[].podSelector.matchLabels | name] as $admitted
| {
    "a label for each backup, since k8s/stop.sh waits for the one pod of the first": ($names | unique | length == 2),
    "selectors that match": ([$backups[].selector.matchLabels | name] == $names),
    "access to the operators' port": ($names - $admitted == []),
    "a Secret for each backup": ($writers | map(secret) | unique | length == 2),
    "a check of each backup": (($checks | map(secret) | sort) == ($writers | map(secret) | sort)),
    "the manual's command": ($checks | all(.args == ["audit", "$(BACKUP_URL)", "--from", "10min ago"])),
    "the overlay's image": ($checks + $writers | map(.image) | unique | length == 1)
  }
| to_entries[] | select(.value | not) | .key
