{{- $name := include "penstock.fullname" . }}
{{- if contains "/charts/" .Template.BasePath }}
# Only Helm can look into the cluster to find the installed name, and pods with another name get empty volumes.
# Kubernetes refuses to change this object, and Argo CD applies it first. If that happens, set useReleaseName to get the installed name.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-{{ .Chart.Name | lower | replace "_" "-" }}-installed-name
  labels: {{- include "penstock.labels" . | nindent 4 }}
  annotations:
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  name: {{ quote $name }}
{{- end }}
