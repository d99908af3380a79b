# A change in every value of the chart, except those that switch objects off. Each word that begins
# with "for-" must reach the pods that it names.
image: {registry: registry.example/lab/, tag: 20261229, pullPolicy: Always, pullSecrets: [{name: for-both-pull}]}
namePrefix: nineteen-letters-a-
coordinators:
  replicas: 5
  storage: {size: 1Ti, className: for-coordinators-class}
  resources: {requests: {cpu: 3}, limits: {memory: 9Gi}}
  extraArgs: [--webhook=https://for-coordinators-hook.example]
  podAnnotations: {note: for-coordinators-note}
  priorityClassName: for-coordinators-priority
  nodeSelector: {pool: for-coordinators-pool}
  tolerations: [{key: for-coordinators-taint, operator: Exists}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: for-coordinators-zone, whenUnsatisfiable: ScheduleAnyway}]
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 1
          podAffinityTerm:
            topologyKey: for-coordinators-rack
            labelSelector: {matchLabels: {app.kubernetes.io/name: nineteen-letters-a-convoy-coordinator}}
workers:
  autoscaling: {enabled: true, minReplicas: 4, maxReplicas: 40}
  cacheGiB: 2000
  resources: {requests: {cpu: 16}, limits: {memory: 30Gi}}
  extraArgs: [--id=for-workers-id]
  podAnnotations: {note: for-workers-note}
  priorityClassName: for-workers-priority
  nodeSelector: {pool: for-workers-pool}
  tolerations: [{key: for-workers-taint, operator: Exists}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: for-workers-zone, whenUnsatisfiable: ScheduleAnyway}]
  affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: for-workers-rack}]}}
extraEnv: [{name: AWS_REGION, value: for-both-region}]
extraEnvFrom: [{secretRef: {name: for-both-credentials}}]
extraVolumes: [{name: sets, persistentVolumeClaim: {claimName: for-both-claim}}]
extraVolumeMounts: [{name: sets, mountPath: /for-both-sets, readOnly: true}]
serviceAccountName: for-both-account
podSecurityContext: {seLinuxOptions: {level: for-both-level}}
