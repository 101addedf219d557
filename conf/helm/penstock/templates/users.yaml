{{- $name := include "penstock.fullname" . }}
{{- if .Values.secured }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (print $name "-users")).data | default dict }}
{{- $passwords := dict }}
{{- range include "penstock.generatedUsers" . | fromJsonArray }}
{{- $_ := set $passwords . (get $old . | default (randAlphaNum 32 | b64enc)) }}
{{- end }}
# Like the volumes, this Secret survives `helm uninstall`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-users
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $passwords }}
{{- end }}
