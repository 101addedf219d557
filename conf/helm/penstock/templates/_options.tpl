{{- /* The broker options that all pods share, as YAML. Kubernetes replaces $(NAME), and the broker ${dir:...}. */}}
{{- define "penstock.options" }}
{{- $name := .FullName }}
{{- $clients := .Values.secured | ternary "SASL_SSL" "PLAINTEXT" }}
advertised.listeners: {{ $clients }}://$(POD).$(DOMAIN):9092
  {{- if .Values.secured }},NODES://$(POD).$(DOMAIN):9094{{ end }}
  {{- if .Values.external.type }},EXTERNAL://${dir:/etc/penstock:$(POD).external}{{ end }}
penstock.http.hosts: {{ $name }}.$(NAMESPACE), {{ $name }}.$(DOMAIN), $(POD).$(DOMAIN)

{{- if include "penstock.isCluster" . }}, $(POD).{{ $name }}-nodes.$(DOMAIN)
{{- $voters := list }}
{{- range until (int .Values.controllers) }}
{{- $voters = append $voters (printf "%d@%s-%d.$(DOMAIN):9093" . $name .) }}
{{- end }}
controller.quorum.voters: {{ join "," $voters }}
controller.listener.names: CONTROLLER
default.replication.factor: 3
min.insync.replicas: 2
{{- else }}, $(POD).{{ $name }}, $(POD).{{ $name }}.$(NAMESPACE), $(POD).{{ $name }}.$(DOMAIN)
{{- end }}

{{- if .Values.secured }}
listener.security.protocol.map: SASL_SSL:SASL_SSL,EXTERNAL:SASL_SSL,NODES:SSL,CONTROLLER:SSL
inter.broker.listener.name: NODES
listener.name.nodes.ssl.client.auth: required
{{- if include "penstock.isCluster" . }}
listener.name.controller.ssl.client.auth: required
{{- end }}
ssl.keystore.type: PEM
ssl.keystore.key: ${dir:/run/penstock/tls:tls.key}
ssl.keystore.certificate.chain: ${dir:/run/penstock/tls:tls.crt}
ssl.truststore.type: PEM
ssl.truststore.certificates: ${dir:/run/penstock/tls:ca.crt}
{{- $step := include "penstock.internalCaStep" . | int }}
{{- range include "penstock.isCluster" . | empty | ternary (list "nodes") (list "nodes" "controller") }}
{{- if ge $step 1 }}
{{- /* The controller overlooks a certificate that begins on the last line of another. */}}
listener.name.{{ . }}.ssl.truststore.certificates: "${dir:/run/penstock/nodes:ca.crt}{{ if lt $step 3 }}\n${dir:/run/penstock/tls:ca.crt}{{ end }}"
{{- end }}
{{- if ge $step 2 }}
listener.name.{{ . }}.ssl.keystore.key: ${dir:/run/penstock/nodes:tls.key}
listener.name.{{ . }}.ssl.keystore.certificate.chain: ${dir:/run/penstock/nodes:tls.crt}
{{- end }}
{{- end }}
ssl.allow.san.changes: true
{{- $subjects := list }}
{{- if not .Values.tls.nodesSecretName }}
{{- $subjects = list (print "CN=" (include "penstock.commonName" .)) }}
{{- end }}
{{- if include "penstock.needsSubject" . }}
{{- $subjects = append $subjects .Values.tls.subject | uniq }}
{{- end }}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
penstock.scram.users.dir: /run/penstock/users
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: {{ concat $subjects .Values.users.superUsers | join ";User:" | print "User:" | quote }}
penstock.http.listener: https://:9644
penstock.http.auth.listener: SASL_SSL
{{- else if .Values.external.type }}
listener.security.protocol.map: PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
{{- end }}

{{- with .Values.storage.limit }}
penstock.log.dir.retention.bytes: {{ quote . }}
{{- end }}
{{- if .Values.backup.url }}
penstock.tier.backup: true
penstock.tier.url: {{ quote .Values.backup.url }}
{{- end }}
{{- if or .Values.backup.url (hasKey (.Values.config | default dict) "penstock.tier.url") }}
penstock.tier.writer: $(NAMESPACE)/$(POD)
{{- end }}
{{- if .Values.racks.enabled }}
broker.rack: ${dir:/run/penstock/rack:rack}
{{- end }}
{{- if or .Values.secured (include "penstock.resources" .) }}
penstock.apply.file: /etc/penstock/resources.yaml
{{- end }}
{{- end }}

{{- /* Those options and the user's, as variables. toJson prints a large number without an exponent. The broker reads a backslash
in a variable as an escape, except in Penstock's own options. */}}
{{- define "penstock.optionVariables" }}
{{- $options := include "penstock.options" . | fromYaml }}
{{- range $key, $value := .Values.config }}
{{- $_ := set $options $key $value }}
{{- end }}
{{- range $key, $value := $options }}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
{{- if not (or (hasPrefix "penstock." $key) (hasPrefix "schema.registry." $key)) }}
{{- $text = replace `\` `\\` $text }}
{{- end }}
- name: KAFKA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  value: {{ quote $text }}
{{- end }}
{{- end }}
