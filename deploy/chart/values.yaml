# docs/guides/kubernetes.md shows how to install this chart.

# Where you have pushed the images of `make images`: REGISTRY/convoy-coordinator:TAG and
# REGISTRY/convoy-worker:TAG.
image:
  registry: ""
  tag: ""
  pullPolicy: ""
  pullSecrets: [] # such as {name: registry-login}

# Goes before all names, such as "vision-". Each cluster in one namespace needs its own.
namePrefix: ""

keys:
  # Makes the certificate authority and the keys at the first installation, and lets the cluster
  # take tokens. With false, make the secrets key-coordinator-N and key-worker yourself.
  create: true

coordinators:
  replicas: 3 # 3 or 5; an upgrade cannot change it
  storage: # of each coordinator; an upgrade cannot change it
    size: 50Gi
    className: "" # the default class
  resources: # no limit on CPU: a throttled leader delays every step
    requests: {cpu: "1", memory: 4Gi}
    limits: {memory: 4Gi}
  extraArgs: [] # flags of `coordinator serve`
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  affinity: {} # replaces the preference for different nodes

workers:
  replicas: 2 # without autoscaling
  autoscaling: # by CPU use; needs the metrics server
    enabled: false
    minReplicas: 1
    maxReplicas: 8
  cacheGiB: 8 # disk space for data sets
  resources: # a thread for each CPU that is requested
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}
  extraArgs: [] # flags of `worker`
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  affinity: {}

# For coordinators and workers alike, such as S3 credentials or a shared folder.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
serviceAccountName: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
