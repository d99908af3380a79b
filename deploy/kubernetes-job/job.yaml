# Trains one run on four pods, which meet in its folder. Name your image, data and folder below.
# docs/guides/kubernetes.md shows how to start and continue it.
apiVersion: batch/v1
kind: Job
metadata:
  name: train
spec:
  completionMode: Indexed
  completions: 4 # the number of pods, also in parallelism and CONVOY_TASKS
  parallelism: 4
  backoffLimitPerIndex: 3 # so that the tolerated failures grow with the number of pods
  maxFailedIndexes: 0
  podFailurePolicy:
    rules:
      - action: Ignore # pre-emption, eviction or a lost node
        onPodConditions: [{type: DisruptionTarget}]
      - action: Ignore # SIGTERM, as from `kubectl delete pod`
        onExitCodes: {containerName: train, operator: In, values: [130]}
      - action: FailJob # wrong input; GOTRACEBACK gives a crash another code
        onExitCodes: {containerName: train, operator: In, values: [2]}
  template:
    spec:
      restartPolicy: Never
      shareProcessNamespace: true # as process 1, the program could not die of SIGABRT, and would exit with 2
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120 # to save the step
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: train
          image: registry.example/convoy-coordinator:1
          args:
            - train
            - --distributed
            - --data=digits
            - --out=/runs/digits
          env:
            - name: CONVOY_TASKS
              value: "4"
            - name: CONVOY_ALLOCATION # tells this Job's pods from those of another
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}
            - name: GOTRACEBACK # a crash ends with SIGABRT (134) instead of Go's exit code 2
              value: crash
            - name: XDG_CACHE_HOME # for downloaded weights and data sets
              value: /runs/.cache
          resources: # a pod has a thread for each CPU of its limit
            limits: {cpu: "2", memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: runs, mountPath: /runs}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: runs, persistentVolumeClaim: {claimName: runs}}
        - {name: tmp, emptyDir: {}} # for a replica's state and a worker's cache
