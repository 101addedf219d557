{{- $name := include "penstock.fullname" . }}
{{- if .Values.networkPolicy.enabled }}
# Only the nodes may reach the ports that they use among themselves.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{ toJson $.Selector }}
  ingress:
    - ports: [{port: 9092}, {port: 9644}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
    {{- if .Values.external.type }}
    - ports: [{port: 9095}]
    {{- end }}
    - from:
        - podSelector:
            matchLabels: {{ toJson $.Selector }}
{{- end }}
{{- if include "penstock.isCluster" . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $.Selector }}
{{- end }}
