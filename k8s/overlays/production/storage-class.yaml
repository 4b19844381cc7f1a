# The class of kassa's volumes. Create it once, with your own provisioner and parameters. It is not in kustomization.yaml, because a
# class belongs to the whole cluster and cannot be changed: it would not apply where a class of this name exists.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast}
# `kubectl get storageclass` shows which provisioners your cluster has.
provisioner: csi.example.com
# The volume and its data stay when its claim is deleted, or the namespace with it.
reclaimPolicy: Retain
allowVolumeExpansion: true
# The volume is made where its pod can run.
volumeBindingMode: WaitForFirstConsumer
