{{- $name := include "penstock.fullname" . }}
{{- $isCluster := include "penstock.isCluster" . -}}
# Clients start here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- if .Values.service.headless }}
  clusterIP: None
  {{- end }}
  selector: {{ toJson $.Selector }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
{{- if $isCluster }}
---
# This Service lists all pods, whether they are ready or not.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson $.Selector }}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
{{- end }}
{{- range $id := until (include "penstock.podCount" . | int) }}
{{- $pod := printf "%s-%d" $name $id }}
---
{{- if eq $id 0 }}
# A pod advertises its own Service, whose address survives a restart, so that no DNS cache is ever out of date.
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $pod }}}
  ports:
    - {name: kafka, port: 9092}
    {{- if and $isCluster (lt $id (int $.Values.controllers)) }}
    - {name: controller, port: 9093}
    {{- end }}
    {{- if $.Values.secured }}
    - {name: nodes, port: 9094}
    {{- end }}
    - {name: http, port: 9644}
{{- with $.Values.external }}
{{- if .type }}
{{- $annotations := deepCopy .annotations }}
{{- if eq .type "LoadBalancer" }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod .domain) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ .type }}
  {{- if eq .type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson .sourceRanges }}
  {{- end }}
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $pod }}}
  ports:
    - name: external
      port: 9095
      {{- if eq .type "NodePort" }}
      nodePort: {{ add .firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
