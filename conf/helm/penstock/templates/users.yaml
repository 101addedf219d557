{{- $name := include "penstock.fullname" . }}
{{- if .Values.secured }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (print $name "-users")).data | default dict }}
{{- $passwords := dict }}
{{- range include "penstock.generatedUsers" . | fromJsonArray }}
{{- $_ := set $passwords . (get $old . | default (randAlphaNum 32 | b64enc)) }}
{{- end }}
# Only the nodes mount this Secret. Like the volumes, it survives `helm uninstall`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-users
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $passwords }}
{{- range $user, $password := $passwords }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: {{ $name }}-{{ include "penstock.userSecretSuffix" $user }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
data: {username: {{ b64enc $user | quote }}, password: {{ quote $password }}}
{{- end }}
{{- end }}
