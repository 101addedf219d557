{{- /* An init container would restore again whenever the first pod gets a new volume, beside nodes that have gone on. */}}
{{- $name := include "penstock.fullname" . }}
{{- if .Values.restore.enabled }}
{{- $isCluster := include "penstock.isCluster" . -}}
# The StatefulSet later finds this claim by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec: {{- include "penstock.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  template:
    metadata:
      {{- /* The Services must not select this pod. */}}
      {{- $key := hasKey .Selector "app" | ternary "app" "app.kubernetes.io/name" }}
      labels: {{- set (include "penstock.podLabels" . | fromYaml) $key (print $name "-restore") | toYaml | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      restartPolicy: Never # a failed pod keeps its log, and the next one resumes the download
      {{- include "penstock.pod" . | nindent 6 }}
      containers:
        - name: restore
          {{- include "penstock.container" . | nindent 10 }}
          command: [penstock, restore, {{ quote .Values.backup.url }}, /var/lib/penstock]
          args:
            {{- if $isCluster }}
            - --promote
            {{- end }}
            - --node-id={{ if $isCluster }}0{{ else }}1{{ end }}
            {{- if or $isCluster .Values.clusterId }}
            - {{ include "penstock.clusterId" . | print "--cluster=" | quote }}
            {{- end }}
            {{- range .Values.restore.flags }}
            - {{ quote . }}
            {{- end }}
          {{- with .Values.backup.secretName }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          env: {{ include "penstock.variables" . }}
          volumeMounts: {{ prepend .Values.extraVolumeMounts (dict "name" "data" "mountPath" "/var/lib/penstock") | toJson }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
