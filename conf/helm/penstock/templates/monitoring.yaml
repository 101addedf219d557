{{- $name := include "penstock.fullname" . }}
{{- $labels := merge (deepCopy .Values.monitoring.labels) (include "penstock.labels" . | fromYaml) | toJson }}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {{ toJson $.Selector }}
  podMetricsEndpoints:
    {{- range $job, $path := dict "penstock" "/metrics" "penstock-partitions" "/metrics/partitions" }}
    - port: http
      path: {{ $path }}
      {{- if ne $job "penstock" }}
      interval: 1m
      metricRelabelings: # keeps only what the recording rules use and /metrics lacks
        - sourceLabels: [__name__]
          regex: penstock_group_.*|penstock_partition_(leader|leader_is_preferred|replicas|in_sync_replicas|under_replicated)
          action: keep
      {{- end }}
      relabelings:
        - {targetLabel: job, replacement: {{ $job }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if $.Values.secured }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}
        ca:
          secret: {name: {{ $.Values.tls.secretName | default (print $name "-tls") }}, key: ca.crt}
      basicAuth:
        username: {name: {{ $name }}-prometheus, key: username}
        password: {name: {{ $.Values.monitoring.passwordSecret | default (print $name "-users") }}, key: prometheus}
      {{- end }}
    {{- end }}
{{- if .Values.secured }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-prometheus
  labels: {{- include "penstock.labels" $ | nindent 4 }}
data: {username: {{ b64enc "prometheus" }}}
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  groups:
    {{- range list "files/alerts.yml" "files/rules.yml" }}
    {{- $remedy := printf "%s is a symbolic link that your checkout did not keep; copy that file from conf/prometheus" . }}
    {{- ($.Files.Get . | fromYaml).groups | required $remedy | toYaml | nindent 4 }}
    {{- end }}
{{- end }}
