# The folder /runs of all pods of job.yaml. It outlasts the Job.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: runs
spec:
  accessModes: [ReadWriteMany] # such as NFS or CephFS; add storageClassName if the default class lacks that
  resources:
    requests: {storage: 50Gi}
