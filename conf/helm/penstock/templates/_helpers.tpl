{{- /* Is empty for a single node. */}}
{{- define "penstock.isCluster" }}
{{- if gt (int .Values.replicas) 1 }}true{{ end }}
{{- end }}

{{- /* The number of pods that have a Service and settings. */}}
{{- define "penstock.podCount" }}
{{- if include "penstock.isCluster" . }}{{ max .Values.replicas .Values.maxReplicas }}{{ else }}1{{ end }}
{{- end }}

{{- /* The names differ, so that a cluster's manifest cannot replace the settings of a single node. */}}
{{- define "penstock.configMap" }}
{{- .FullName }}-{{ if include "penstock.isCluster" . }}cluster{{ else }}single{{ end }}
{{- end }}

{{- /* What follows the namespace in the name of a Service. */}}
{{- define "penstock.domain" }}
{{- print "svc." .Values.clusterDomain | trimSuffix "." }}
{{- end }}

{{- define "penstock.clusterId" }}
{{- $derived := printf "%s/%s" .Release.Namespace .FullName | sha256sum | trunc 16 | b64enc | trimSuffix "==" }}
{{- .Values.clusterId | default $derived }}
{{- end }}

{{- /* The values that no rolling update can change. */}}
{{- define "penstock.fixedValues" -}}
secured={{ .Values.secured }}
{{- if include "penstock.isCluster" . }} controllers={{ .Values.controllers }} clusterId={{ include "penstock.clusterId" . }}
{{- if .Values.secured }} tls.source={{ .Values.tls.source }}{{ end }}
{{- else }} replicas=1
{{- end }}
{{- if not .Values.storage.enabled }} storage.enabled=false{{ end }}
{{- end }}

{{- /* Is empty unless the chart creates the pods' ServiceAccount. */}}
{{- define "penstock.createsAccount" }}
{{- $isNamed := or .Values.serviceAccount.name .Values.serviceAccountName }}
{{- if or .Values.serviceAccount.create (and .Values.racks.enabled (not $isNamed)) }}true{{ end }}
{{- end }}

{{- /* Is empty for the namespace's default ServiceAccount. */}}
{{- define "penstock.account" }}
{{- or .Values.serviceAccount.name .Values.serviceAccountName (and (include "penstock.createsAccount" .) .FullName) }}
{{- end }}

{{- /* The user's rules, and the one that keeps a cluster's pods on different machines, as JSON. */}}
{{- define "penstock.affinity" }}
{{- $affinity := deepCopy .Values.affinity }}
{{- if and (include "penstock.isCluster" .) (not .Values.shareMachines) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" .Selector) }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $key := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $_ := append (get $rules $key | default list) $apart | set $rules $key | set $affinity "podAntiAffinity" }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{- /* Turns a quantity of Kubernetes, such as 500m or 2Gi, into a number. */}}
{{- define "penstock.quantity" }}
{{- $factors := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- $unit := toString . | regexFind "[A-Za-z]*$" }}
{{- toString . | trimSuffix $unit | mulf (get $factors $unit | default 1) }}
{{- end }}

{{- /* What the pods of the nodes and of the restore share. */}}
{{- define "penstock.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
terminationGracePeriodSeconds: 300
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- $secrets := list }}
{{- range concat .Values.image.pullSecrets ((.Values.global).imagePullSecrets | default list) }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) | uniq }}
{{- end }}
{{- with include "penstock.account" . }}
serviceAccountName: {{ . }}
{{- end }}
{{- $derived := dict "imagePullSecrets" $secrets "affinity" (include "penstock.affinity" . | fromJson) }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" | merge $derived }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The store's variables and the user's, as JSON. Unlike options, they also reach the commands in a pod. */}}
{{- define "penstock.variables" }}
{{- $variables := .Values.extraEnv }}
{{- range $name, $value := dict "AWS_ENDPOINT_URL" .Values.backup.endpoint "AWS_REGION" .Values.backup.region }}
{{- if $value }}
{{- $variables = prepend $variables (dict "name" $name "value" $value) }}
{{- end }}
{{- end }}
{{- toJson $variables }}
{{- end }}

{{- define "penstock.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .Values.storage.size }}}
{{- end }}

{{- define "penstock.image" }}
{{- $registry := (.Values.global).imageRegistry }}
{{- if and $registry (not (regexMatch "^(localhost|[^/]*[.:][^/]*)/" .Values.image.repository)) }}{{ trimSuffix "/" $registry }}/{{ end }}
{{- $suffix := include "penstock.isCluster" . | empty | ternary "" "-controller" }}
{{- .Values.image.repository }}:{{ .Values.image.tag | default (print .Chart.AppVersion $suffix) }}
{{- end }}

{{- define "penstock.container" -}}
image: {{ include "penstock.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* The nodes' user. It differs between releases, which may share an issuer. */}}
{{- define "penstock.commonName" }}
{{- $name := printf "%s.%s" .FullName .Release.Namespace }}
{{- if gt (len $name) 64 }}{{ sha256sum $name }}{{ else }}{{ $name }}{{ end }}
{{- end }}

{{- /* The certificate's host names and addresses, as JSON. */}}
{{- define "penstock.hosts" }}
{{- $name := .FullName }}
{{- $short := printf "%s.%s" $name .Release.Namespace }}
{{- $all := list "localhost" $name $short (print $short ".svc") (print $short "." (include "penstock.domain" .)) }}
{{- range until (include "penstock.podCount" . | int) }}
{{- $all = append $all (printf "%s-%d.%s.%s" $name . $.Release.Namespace (include "penstock.domain" $)) }}
{{- if eq $.Values.external.type "LoadBalancer" }}
{{- $all = append $all (printf "%s-%d.%s" $name . $.Values.external.domain) }}
{{- end }}
{{- end }}
{{- $hosts := dict "names" list "addresses" list }}
{{- range concat $all .Values.tls.hosts (list .Values.external.host) | compact | uniq }}
{{- $kind := regexMatch "^[0-9.]+$|:" . | ternary "addresses" "names" }}
{{- $_ := set $hosts $kind (append (get $hosts $kind) .) }}
{{- end }}
{{- toJson $hosts }}
{{- end }}

{{- /* The users whose passwords the chart generates, as JSON. */}}
{{- define "penstock.generatedUsers" }}
{{- $scrapes := and .Values.monitoring.podMonitor (not .Values.monitoring.passwordSecret) }}
{{- concat .Values.users.generate ($scrapes | ternary (list "prometheus") list) | uniq | toJson }}
{{- end }}

{{- /* Takes a user's name. A Secret's name allows fewer characters, so a hash keeps apart the names that have to change. */}}
{{- define "penstock.userSecretSuffix" }}
{{- $plain := regexReplaceAll "[^a-z0-9]+" (lower .) "-" | trunc 100 | trimAll "-" }}
{{- print "user-" $plain }}{{ if ne $plain . }}--{{ sha256sum . | trunc 8 }}{{ end }}
{{- end }}

{{- /* Takes the path of a value, and the value. Helm reads the numbers of a file as floats, which are exact only below 2^53. */}}
{{- define "penstock.refuseRoundedNumbers" }}
{{- $value := last . }}
{{- if has (kindOf $value) (list "map" "slice") }}
{{- range $key, $each := $value }}
{{- include "penstock.refuseRoundedNumbers" (list (printf "%s.%v" (first $) $key) $each) }}
{{- end }}
{{- else if and (kindIs "float64" $value) (or (ge $value 0x1p53) (le $value -0x1p53)) }}
{{- fail (printf "%s is so large that Helm would round it; put the number in quotes" (first .)) }}
{{- end }}
{{- end }}

{{- /* The file for penstock.apply.file. Is empty if there is nothing to apply. */}}
{{- define "penstock.resources" }}
{{- $acls := .Values.acls }}
{{- if and .Values.secured .Values.monitoring.podMonitor }}
{{- $acls = append $acls (dict "allow" "prometheus" "operations" (list "describe") "cluster" "kafka-cluster") }}
{{- end }}
{{- if or .Values.topics $acls .Values.quotas .Values.queues .Values.groups }}
{{- dict "topics" .Values.topics "acls" $acls "quotas" .Values.quotas | toYaml }}
{{- range $section, $entries := pick .Values "queues" "groups" }}
{{- if $entries }}
{{ dict $section $entries | toYaml }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
