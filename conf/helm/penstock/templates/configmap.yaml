{{- $name := include "penstock.fullname" . }}
{{- $isCluster := include "penstock.isCluster" . -}}
# Each pod has its own settings. A pod that is not listed here does not start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "penstock.configMap" . }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
data:
  {{- range $id := until (include "penstock.podCount" . | int) }}
  {{- $pod := printf "%s-%d" $name $id }}
  {{- $isController := and $isCluster (lt $id (int $.Values.controllers)) }}
  {{ $pod }}.properties: |
    {{- if $isCluster }}
    node.id={{ $id }}
    process.roles=broker{{ if $isController }},controller{{ end }}
    {{- end }}
    listeners={{ $.Values.secured | ternary "SASL_SSL://:9092,NODES://:9094" "PLAINTEXT://:9092" }}
      {{- if $isController }},CONTROLLER://:9093{{ end }}
      {{- if $.Values.external.type }},EXTERNAL://:9095{{ end }}
  {{- with $.Values.external }}
  {{- if eq .type "NodePort" }}
  {{ $pod }}.external: "{{ contains ":" .host | ternary (printf "[%s]" .host) .host }}:{{ add .firstNodePort $id }}"
  {{- else if .type }}
  {{ $pod }}.external: "{{ $pod }}.{{ .domain }}:9095"
  {{- end }}
  {{- end }}
  {{- end }}
  admin.properties: |
    {{- if .Values.secured }}
    bootstrap.servers={{ $name }}-0.{{ .Release.Namespace }}.{{ include "penstock.domain" . }}:9094
      {{- if $isCluster }},{{ $name }}-1.{{ .Release.Namespace }}.{{ include "penstock.domain" . }}:9094{{ end }}
    security.protocol=SSL
    {{- $folder := ge (include "penstock.internalCaStep" . | int) 2 | ternary "nodes" "tls" }}
    ssl.ca.location=/run/penstock/{{ $folder }}/ca.crt
    ssl.certificate.location=/run/penstock/{{ $folder }}/tls.crt
    ssl.key.location=/run/penstock/{{ $folder }}/tls.key
    {{- else }}
    bootstrap.servers=127.0.0.1:9092
    {{- end }}
  {{- /* A secured node always needs the file, to delete the last ACL that the values have dropped. */}}
  {{- with include "penstock.resources" . | default (.Values.secured | ternary "acls: []" "") }}
  resources.yaml: | {{- nindent 4 . }}
  {{- end }}
