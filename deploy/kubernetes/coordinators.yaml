# Generated from deploy/chart by `make kubernetes-manifests`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: convoy-coordinator}
---
# Gives each coordinator a fixed name, such as coordinator-0.coordinators.
apiVersion: v1
kind: Service
metadata:
  name: coordinators
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they must find each other to elect a leader
  selector: {app.kubernetes.io/name: convoy-coordinator}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc}
    - {name: raft, port: 7071, targetPort: raft}
    - {name: nats, port: 4222, targetPort: nats}
    - {name: routes, port: 6222, targetPort: routes}
    - {name: page, port: 7075, targetPort: page}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coordinator
spec:
  serviceName: coordinators
  replicas: 3 # as in --peers; scaling does not change who is a member
  podManagementPolicy: Parallel # the first cannot become ready alone
  minReadySeconds: 30 # time for its new address to pass DNS caches before an upgrade stops the next one
  selector:
    matchLabels: {app.kubernetes.io/name: convoy-coordinator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: convoy-coordinator}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: convoy-coordinator}
      containers:
        - name: coordinator
          image: convoy-coordinator
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - serve
            - --id=$(POD_NAME)
            - --store=/data/convoy
            - --peers=coordinator-0=coordinator-0.coordinators,coordinator-1=coordinator-1.coordinators,coordinator-2=coordinator-2.coordinators
            - --listen=0.0.0.0:7070
            - --raft-listen=0.0.0.0:7071
            - --nats-listen=0.0.0.0:4222
            - --nats-cluster-listen=0.0.0.0:6222
            - --http=0.0.0.0:7075
            - --metrics-listen=0.0.0.0:9090
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: CONVOY_TLS # not a flag, because the readiness probe needs it too
              value: /keys/$(POD_NAME)
          envFrom: # for CONVOY_WEBHOOK and its secret
            - secretRef: {name: coordinator-settings, optional: true}
          ports:
            - {name: grpc, containerPort: 7070}
            - {name: raft, containerPort: 7071}
            - {name: nats, containerPort: 4222}
            - {name: routes, containerPort: 6222}
            - {name: page, containerPort: 7075}
            - {name: metrics, containerPort: 9090}
          # Only readiness asks for a leader and the jobs' states. A restart does not help a
          # coordinator that waits for them, and loses the states in its memory.
          startupProbe:
            tcpSocket: {port: grpc}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            tcpSocket: {port: grpc}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [/coordinator, healthcheck, "--addr=127.0.0.1:7070"]
            timeoutSeconds: 5
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            # The pods of a StatefulSet share one template, so each mounts all coordinators' keys.
            - {name: key-0, mountPath: /keys/coordinator-0, readOnly: true}
            - {name: key-1, mountPath: /keys/coordinator-1, readOnly: true}
            - {name: key-2, mountPath: /keys/coordinator-2, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: key-0, secret: {secretName: key-coordinator-0, defaultMode: 0440}}
        - {name: key-1, secret: {secretName: key-coordinator-1, defaultMode: 0440}}
        - {name: key-2, secret: {secretName: key-coordinator-2, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
