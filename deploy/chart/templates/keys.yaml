{{- /*
Two hooks of each installation and upgrade. The first stores new keys as secrets, unless those
exist. The second gives the running cluster its authority, so that people can log in with tokens.

Helm's own functions cannot make the authority, which needs an intermediate certificate and the
right to sign revocations. The secrets are not part of the release: like the volumes, they outlast
an uninstall, and Helm's history does not contain them.
*/}}
{{- define "convoy.hook" -}}
annotations:
  helm.sh/hook: {{ . }}-install,{{ . }}-upgrade
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
{{- end }}
{{- define "convoy.hook.container" -}}
{{ include "convoy.container" (list . "coordinator") }}
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 128Mi}
{{- end }}

{{- if .Values.keys.create }}
{{- $prefix := .Values.namePrefix }}
{{- $name := print $prefix "convoy-keys" }}
{{- $coordinators := include "convoy.coordinators" . | splitList " " }}
{{- $authority := printf "key-%sauthority" $prefix }}
{{- $folders := dict $authority "/keys" (print $authority "-issued") "/keys/issued.d" }}
{{- range append $coordinators (print $prefix "worker") }}
{{- $_ := set $folders (print "key-" .) (print "/keys/" .) }}
{{- end }}
{{- $scheduling := pick .Values.coordinators "priorityClassName" "nodeSelector" "tolerations" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "convoy.hook" "pre" | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "convoy.hook" "pre" | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]} # Kubernetes cannot limit this by name
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ keys $folders | sortAlpha | toJson }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "convoy.hook" "pre" | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "convoy.hook" "pre" | nindent 2 }}
    helm.sh/hook-weight: "1" # after its account and role
spec:
  backoffLimit: 0 # mksecrets retries by itself
  template:
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "convoy.pod" (list . $scheduling) | nindent 6 }}
      initContainers:
        - name: make
          {{- include "convoy.hook.container" . | nindent 10 }}
          args:
            - keys
            - init
            - /keys
            {{- range $coordinators }}
            - --key=coordinator:{{ . }}
            {{- end }}
            - --key=worker:{{ $prefix }}worker
          volumeMounts:
            - {name: keys, mountPath: /keys}
      containers:
        - name: store
          {{- include "convoy.hook.container" . | nindent 10 }}
          command: [/mksecrets]
          args:
            {{- range $secret, $folder := $folders }}
            - {{ $secret }}={{ $folder }}
            {{- end }}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - {name: keys, emptyDir: {medium: Memory}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $prefix }}convoy-tokens
  {{- include "convoy.hook" "post" | nindent 2 }}
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "convoy.pod" (list . $scheduling) | nindent 6 }}
      containers:
        - name: enable
          {{- include "convoy.hook.container" . | nindent 10 }}
          args:
            - token
            - enable
            - /authority
            - --addr={{ include "convoy.each" (list . "%[2]s:7070") }}
            - --timeout=10m
          volumeMounts:
            - {name: authority, mountPath: /authority, readOnly: true}
            - {name: issued, mountPath: /authority/issued.d, readOnly: true}
      volumes:
        - {name: authority, secret: {secretName: {{ $authority }}, defaultMode: 0440}}
        - {name: issued, secret: {secretName: {{ $authority }}-issued, defaultMode: 0440}}
{{- end }}
