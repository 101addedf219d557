{{- $name := include "penstock.fullname" . }}
{{- if not .Values.restore.enabled }}
{{- $isCluster := include "penstock.isCluster" . }}
{{- $scheme := .Values.secured | ternary "HTTPS" "HTTP" }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if not (or .Values.secured .Values.monitoring.podMonitor) }}
{{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644") }}
{{- end }}
{{- /* A node reads these parts of the ConfigMap at its start, so a change must restart it. */}}
{{- if or (include "penstock.resources" .) .Values.external.type }}
{{- $read := list (include "penstock.resources" .) (omit .Values.external "annotations" "sourceRanges") }}
{{- $_ := set $annotations "penstock/checksum" (toJson $read | sha256sum) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations:
    penstock/chart: {{ .Chart.Name }}
    penstock/fixed-values: {{ include "penstock.fixedValues" . | quote }}
    {{- with include "penstock.nodesSecret" . }}
    penstock/nodes-secret: {{ quote . }}
    penstock/internal-ca-step: {{ include "penstock.internalCaStep" $ | quote }}
    {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  {{- if $isCluster }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node is ready without the others; an update still replaces one pod at a time
  minReadySeconds: {{ .Values.minReadySeconds }}
  {{- else }}
  serviceName: {{ $name }}
  {{- end }}
  selector:
    matchLabels: {{ toJson $.Selector }}
  template:
    metadata:
      labels: {{- include "penstock.podLabels" . | nindent 8 }}
      annotations: {{- toYaml $annotations | nindent 8 }}
    spec:
      {{- include "penstock.pod" . | nindent 6 }}
      {{- if $isCluster }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" (.Values.racks.enabled | ternary .Values.racks.label "") | compact | uniq }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a control-plane node does not count as an empty machine
          labelSelector:
            matchLabels: {{ toJson $.Selector }}
        {{- end }}
      {{- end }}
      {{- if .Values.racks.enabled }}
      initContainers:
        - name: rack
          {{- include "penstock.container" . | nindent 10 }}
          command: [penstock, cluster, node-label, $(NODE), {{ quote .Values.racks.label }}, /run/penstock/rack/rack]
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          volumeMounts:
            - {name: rack, mountPath: /run/penstock/rack}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
      {{- end }}
      containers:
        - name: penstock
          {{- include "penstock.container" . | nindent 10 }}
          args: [-c, /etc/penstock/$(POD).properties]
          {{- with .Values.backup.secretName }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: DOMAIN, value: $(NAMESPACE).{{ include "penstock.domain" . }}}
            {{- if or $isCluster .Values.clusterId }}
            - {name: CLUSTER_ID, value: {{ include "penstock.clusterId" . | quote }}}
            {{- end }}
            {{- range include "penstock.variables" . | fromJsonArray }}
            - {{ toJson . }}
            {{- end }}
            {{- include "penstock.optionVariables" . | trim | nindent 12 }}
          ports:
            - {name: kafka, containerPort: 9092}
            {{- if $isCluster }}
            - {name: controller, containerPort: 9093}
            {{- end }}
            - {name: http, containerPort: 9644}
          # a node that waits for the others, or recovers after a crash, is live but not ready
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            periodSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/penstock}
            - {name: config, mountPath: /etc/penstock}
            {{- if .Values.secured }}
            - {name: tls, mountPath: /run/penstock/tls}
            {{- if include "penstock.nodesSecret" . }}
            - {name: nodes-tls, mountPath: /run/penstock/nodes}
            {{- end }}
            - {name: users, mountPath: /run/penstock/users}
            {{- end }}
            {{- if .Values.racks.enabled }}
            - {name: rack, mountPath: /run/penstock/rack, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ include "penstock.configMap" . }}}
        {{- if .Values.secured }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secretName | default (print $name "-tls") }}, defaultMode: 0440}
        {{- with include "penstock.nodesSecret" . }}
        - name: nodes-tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        - name: users
          projected:
            defaultMode: 0440
            sources:
              {{- range prepend .Values.users.secrets (print $name "-users") }}
              - secret: {name: {{ quote . }}}
              {{- end }}
        {{- end }}
        {{- if .Values.racks.enabled }}
        - name: rack
          emptyDir: {}
        - name: account # only the init container gets the token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if not .Values.storage.enabled }}
        - name: data
          emptyDir: {sizeLimit: {{ .Values.storage.size }}}
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "penstock.claim" . | nindent 8 }}
  {{- end }}
{{- end }}
