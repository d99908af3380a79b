{{- $name := print .Values.namePrefix "worker" }}
{{- $own := .Values.workers }}
{{- $labels := printf "{app.kubernetes.io/name: %sconvoy-worker}" .Values.namePrefix -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  {{- if $own.autoscaling.enabled }} # without replicas, which the autoscaler sets
  {{- else }}
  replicas: {{ int $own.replicas }}
  {{- end }}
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
      containers:
        - name: worker
          {{- include "convoy.container" (list . "worker") | nindent 10 }}
          args:
            - --addr={{ include "convoy.each" (list . "%[2]s:7070") }}
            - --nats={{ include "convoy.each" (list . "%[2]s:4222") }}
            - --peer-listen=[$(POD_IP)]:7072
            - --metrics-listen=0.0.0.0:9090
            - --cache=/cache
            - --cache-size={{ mul $own.cacheGiB 1024 }}
            {{- with $own.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: CONVOY_THREADS
              valueFrom:
                resourceFieldRef: {resource: requests.cpu}
            - name: CONVOY_TLS
              value: /keys/{{ $name }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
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
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: cache, mountPath: /cache}
            - {name: tmp, mountPath: /tmp}
            - {name: key, mountPath: /keys/{{ $name }}, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: cache, emptyDir: {sizeLimit: {{ add $own.cacheGiB 2 }}Gi}}
        - {name: tmp, emptyDir: {}}
        - {name: key, secret: {secretName: key-{{ $name }}, defaultMode: 0440}}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- if $own.autoscaling.enabled }}
---
# Adds workers while they compute for more than 60 % of the time. Workers that have no job,
# or mostly wait for the network, stay below that.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  minReplicas: {{ int $own.autoscaling.minReplicas }}
  maxReplicas: {{ int $own.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 60}
{{- end }}
