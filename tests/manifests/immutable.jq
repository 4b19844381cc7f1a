# Of a list of objects, the fields that Kubernetes refuses to change, by kind and name.
map({
  key: "\(.kind)/\(.metadata.name)",
  value: (
    if .kind == "StatefulSet" then .spec | {podManagementPolicy, selector, serviceName, volumeClaimTemplates}
    elif .kind == "Deployment" then .spec | {selector}
    elif .kind == "Service" then .spec | {clusterIP}
    elif .kind == "RoleBinding" then {roleRef}
    elif .kind == "Job" then .spec | {template}
    elif .kind == "Pod" then .spec | del(.containers[].image, .initContainers[]?.image)
    else empty end)
}) | from_entries
