{{- $name := include "penstock.fullname" . }}
{{- if include "penstock.createsAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "penstock.account" . }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
{{- if .Values.racks.enabled }}
{{- $role := printf "penstock.%s.%s" .Release.Namespace $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "penstock.account" . }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
