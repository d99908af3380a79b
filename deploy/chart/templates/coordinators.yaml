{{- $prefix := .Values.namePrefix }}
{{- $own := .Values.coordinators }}
{{- $labels := printf "{app.kubernetes.io/name: %sconvoy-coordinator}" $prefix }}
{{- $names := include "convoy.coordinators" . | splitList " " }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print $prefix "coordinator") }}
{{- range (first .spec.template.spec.containers).args }}
{{- if and (hasPrefix "--peers=" .) (ne (len (splitList "," .)) (len $names)) }}
{{- fail (printf "the cluster has %d coordinators, and an upgrade cannot add or remove Raft members: set coordinators.replicas to that number" (len (splitList "," .))) }}
{{- end }}
{{- end }}
{{- end -}}
# Gives each coordinator a fixed name, such as coordinator-0.coordinators.
apiVersion: v1
kind: Service
metadata:
  name: {{ $prefix }}coordinators
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they must find each other to elect a leader
  selector: {{ $labels }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc}
    - {name: raft, port: 7071, targetPort: raft}
    - {name: nats, port: 4222, targetPort: nats}
    - {name: routes, port: 6222, targetPort: routes}
    - {name: page, port: 7075, targetPort: page}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $prefix }}coordinator
spec:
  maxUnavailable: {{ div (len $names) 2 }}
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $prefix }}coordinator
spec:
  serviceName: {{ $prefix }}coordinators
  replicas: {{ len $names }} # as in --peers; scaling does not change who is a member
  podManagementPolicy: Parallel # the first cannot become ready alone
  minReadySeconds: 30 # time for its new address to pass DNS caches before an upgrade stops the next one
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      {{- with $own.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      terminationGracePeriodSeconds: 30
      {{- include "convoy.pod" (list . $own) | nindent 6 }}
      {{- if not $own.affinity }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $labels }}
      {{- end }}
      containers:
        - name: coordinator
          {{- include "convoy.container" (list . "coordinator") | nindent 10 }}
          args:
            - serve
            - --id=$(POD_NAME)
            - --store=/data/convoy
            - --peers={{ include "convoy.each" (list . "%s=%s") }}
            - --listen=0.0.0.0:7070
            - --raft-listen=0.0.0.0:7071
            - --nats-listen=0.0.0.0:4222
            - --nats-cluster-listen=0.0.0.0:6222
            - --http=0.0.0.0:7075
            - --metrics-listen=0.0.0.0:9090
            {{- with $own.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: CONVOY_TLS # not a flag, because the readiness probe needs it too
              value: /keys/$(POD_NAME)
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom: # for CONVOY_WEBHOOK and its secret
            - secretRef: {name: {{ $prefix }}coordinator-settings, optional: true}
            {{- with .Values.extraEnvFrom }}{{ toYaml . | nindent 12 }}{{ end }}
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
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            # The pods of a StatefulSet share one template, so each mounts all coordinators' keys.
            {{- range $i, $name := $names }}
            - {name: key-{{ $i }}, mountPath: /keys/{{ $name }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- range $i, $name := $names }}
        - {name: key-{{ $i }}, secret: {secretName: key-{{ $name }}, defaultMode: 0440}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $own.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $own.storage.size }}}
