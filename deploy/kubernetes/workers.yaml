# Generated from deploy/chart by `make kubernetes-manifests`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec: # without replicas, which the autoscaler sets
  selector:
    matchLabels: {app.kubernetes.io/name: convoy-worker}
  template:
    metadata:
      labels: {app.kubernetes.io/name: convoy-worker}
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
      containers:
        - name: worker
          image: convoy-worker
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - --addr=coordinator-0.coordinators:7070,coordinator-1.coordinators:7070,coordinator-2.coordinators:7070
            - --nats=coordinator-0.coordinators:4222,coordinator-1.coordinators:4222,coordinator-2.coordinators:4222
            - --peer-listen=[$(POD_IP)]:7072
            - --metrics-listen=0.0.0.0:9090
            - --cache=/cache
            - --cache-size=8192
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: CONVOY_THREADS
              valueFrom:
                resourceFieldRef: {resource: requests.cpu}
            - name: CONVOY_TLS
              value: /keys/worker
          ports:
            - {name: peers, containerPort: 7072}
            - {name: metrics, containerPort: 9090}
          livenessProbe:
            tcpSocket: {port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            tcpSocket: {port: metrics}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "2"
              memory: 4Gi
          volumeMounts:
            - {name: cache, mountPath: /cache}
            - {name: tmp, mountPath: /tmp}
            - {name: key, mountPath: /keys/worker, readOnly: true}
      volumes:
        - {name: cache, emptyDir: {sizeLimit: 10Gi}}
        - {name: tmp, emptyDir: {}}
        - {name: key, secret: {secretName: key-worker, defaultMode: 0440}}
---
# Adds workers while they compute for more than 60 % of the time. Workers that have no job,
# or mostly wait for the network, stay below that.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}
  minReplicas: 1
  maxReplicas: 8
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 60}
