{{/* The coordinators' names, separated by spaces. Each names a pod, a Raft member and a key. */}}
{{- define "convoy.coordinators" -}}
{{- range $i := until (int .Values.coordinators.replicas) }}{{ if $i }} {{ end }}{{ $.Values.namePrefix }}coordinator-{{ $i }}{{ end }}
{{- end }}

{{/* All coordinators in one flag. Takes the root and a format, whose operands are name and host. */}}
{{- define "convoy.each" -}}
{{- $root := first . }}{{ $format := last . }}
{{- range $i, $name := include "convoy.coordinators" $root | splitList " " }}
{{- if $i }},{{ end }}{{ printf $format $name (printf "%s.%scoordinators" $name $root.Values.namePrefix) }}
{{- end }}
{{- end }}

{{/* A container's image and confinement. Takes the root and the program's name. */}}
{{- define "convoy.container" -}}
{{- $image := (first .).Values.image -}}
image: {{ with $image.registry }}{{ trimSuffix "/" . }}/{{ end }}convoy-{{ last . }}
{{- with $image.tag }}:{{ if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}{{ end }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* What all pods have. Takes the root, and the values with the pod's scheduling. */}}
{{- define "convoy.pod" -}}
{{- $values := (first .).Values -}}
enableServiceLinks: false
securityContext:
  {{- toYaml $values.podSecurityContext | nindent 2 }}
{{- with $values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick (last .) "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" "affinity" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}
