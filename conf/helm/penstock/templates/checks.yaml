{{- /* Refuses the values that values.schema.json cannot judge, before anything is changed. */}}
{{- $name := include "penstock.fullname" . }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,48}[a-z0-9])?$" $name) }}
{{- fail (printf "%q names Services, so it must begin with a letter, and have at most 50 lowercase letters, digits and hyphens; rename the release, or set fullnameOverride" $name) }}
{{- end }}
{{- with .Installed }}
{{- if or (ne .metadata.name $name) (ne (toJson .spec.selector.matchLabels) (toJson $.Selector)) }}
{{- fail (printf "the release's data belongs to the StatefulSet %s, whose name and selector cannot change; undo your change of fullnameOverride, nameOverride or useReleaseName" .metadata.name) }}
{{- end }}
{{- end }}
{{- if and (contains "/charts/" .Template.BasePath) (not .Installed) (eq $name .Release.Name) }}
{{- if include "penstock.isReleaseNameTaken" . }}
{{- fail (printf "another Service or StatefulSet is already named %s; set %s.nameOverride=penstock" $name .Chart.Name) }}
{{- end }}
{{- end }}
{{- $plainTag := `:(latest|shell|[0-9]+\.[0-9]+\.[0-9]+(-shell)?)$` }}
{{- $installedImage := (dig "spec" "template" "spec" "containers" (list dict) .Installed | first).image | default "" }}
{{- if and (include "penstock.isCluster" .) (regexMatch $plainTag (include "penstock.image" .)) (not (or .Values.image.hasController (regexMatch $plainTag $installedImage))) }}
{{- fail (printf "a cluster needs an image with the controller; set image.tag to a tag such as %s-controller, or image.hasController=true if your image has it" .Chart.AppVersion) }}
{{- end }}
{{- range $kind, $request := (.Values.resources).requests }}
{{- $limit := get ($.Values.resources.limits | default dict) $kind }}
{{- if and $limit (gt (include "penstock.quantity" $request | float64) (include "penstock.quantity" $limit | float64)) }}
{{- fail (printf "resources.requests.%s is %v, but the limit is %v; raise resources.limits.%s" $kind $request $limit $kind) }}
{{- end }}
{{- end }}
{{- range $section := list "topics" "queues" "groups" }}
{{- $seen := dict }}
{{- range get $.Values $section }}
{{- if hasKey $seen (toString .name) }}
{{- fail (printf "%s lists %v twice; remove one entry" $section .name) }}
{{- end }}
{{- $_ := set $seen (toString .name) true }}
{{- if gt (int .replicas) (include "penstock.podCount" $ | int) }}
{{- fail (printf "%v in %s has more replicas than the release has pods; lower its replicas, or leave them out" .name $section) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (not .Values.storage.enabled) (hasSuffix "%" (.Values.storage.limit | default "")) }}
{{- fail "without a volume, a share would refer to the node's whole disk; give storage.limit as a size, such as 8Gi" }}
{{- end }}
{{- if and (not .Values.storage.enabled) .Values.backup.url }}
{{- fail "a pod that loses its data cannot continue a backup; set storage.enabled=true, or remove backup.url" }}
{{- end }}
{{- if and .Values.serviceAccount.annotations (not (include "penstock.createsAccount" .)) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true" }}
{{- end }}
{{- if and (not .Values.secured) (eq .Values.external.type "LoadBalancer") (not .Values.external.sourceRanges) }}
{{- fail "with secured=false, anybody who reaches a load balancer can read and write everything; set external.sourceRanges" }}
{{- end }}
{{- if and (include "penstock.isCluster" .) (lt (int .Values.replicas) (int .Values.controllers)) }}
{{- fail (printf "set replicas to 1 for a single node, or to at least %v for a cluster" .Values.controllers) }}
{{- end }}
{{- if and (eq .Values.external.type "NodePort") (not .Values.external.host) }}
{{- fail "set external.host to a name or an address under which clients reach your Kubernetes nodes" }}
{{- end }}
{{- if and (eq .Values.external.type "LoadBalancer") (not .Values.external.domain) }}
{{- fail "set external.domain to the DNS domain that will have the names of the load balancers" }}
{{- end }}
{{- if and (eq .Values.tls.source "secret") (not .Values.tls.secretName) }}
{{- fail "set tls.secretName to the Secret with your certificate" }}
{{- end }}
{{- if and (or .Values.tls.secretName .Values.tls.nodesSecretName) (ne .Values.tls.source "secret") }}
{{- fail "tls.secretName and tls.nodesSecretName need tls.source=secret" }}
{{- end }}
{{- if and .Values.tls.issuerRef (ne .Values.tls.source "certManager") }}
{{- fail "tls.issuerRef needs tls.source=certManager" }}
{{- end }}
{{- if and (include "penstock.needsSubject" .) (not .Values.tls.subject) }}
{{- fail "set tls.subject to the subject of your certificate for the nodes" }}
{{- end }}
{{- $nodesSecret := include "penstock.nodesSecret" . }}
{{- if and $nodesSecret (not (lookup "apps/v1" "StatefulSet" .Release.Namespace "")) }}
{{- if and .Values.tls.secretName (not .Values.tls.nodesSecretName) }}
{{- fail "the chart cannot look into your cluster, so each render would give the nodes another CA; set tls.nodesSecretName" }}
{{- end }}
{{- if and (include "penstock.isCluster" .) (not .Values.tls.internalCaStep) }}
{{- fail "the chart cannot look into your cluster; set tls.internalCaStep to 3 for a new one, or to 1, 2 and 3 in turn for one from chart 1.0.0" }}
{{- end }}
{{- end }}
{{- if and .Running (include "penstock.isCluster" .) }}
{{- $from := include "penstock.installedInternalCaStep" . | int }}
{{- $to := include "penstock.internalCaStep" . | int }}
{{- $installedSecret := dig "metadata" "annotations" "penstock/nodes-secret" "" .Running }}
{{- if and $installedSecret (gt (max $from $to) 1) (ne $installedSecret $nodesSecret) }}
{{- fail (printf "the nodes log in to each other with the Secret %s, which cannot change; undo your change of tls" $installedSecret) }}
{{- end }}
{{- if or (gt $to (include "penstock.nextInternalCaStep" . | int)) (lt $to (sub $from 1)) }}
{{- fail (printf "the nodes are at tls.internalCaStep=%d; change it by one at a time, and wait for each rollout" $from) }}
{{- end }}
{{- end }}
{{- if and (not .Values.secured) (or .Values.acls .Values.users.secrets) }}
{{- fail "acls and users.secrets need secured=true" }}
{{- end }}
{{- if and .Values.secured (not (or .Values.users.generate .Values.users.secrets)) }}
{{- fail "name a user in users.generate, or a Secret in users.secrets" }}
{{- end }}
{{- range list "config" "topics" "queues" "groups" }}
{{- include "penstock.refuseRoundedNumbers" (list . (get $.Values .)) }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if has $key (list "node.id" "broker.id" "process.roles" "listeners") }}
{{- fail (printf "remove %s from config; the chart sets it for each pod" $key) }}
{{- end }}
{{- if has (kindOf $value) (list "map" "slice" "invalid") }}
{{- fail (printf "config.%s must be a string, a number or a boolean; with --set, write each dot in an option's name as \\." $key) }}
{{- end }}
{{- end }}
{{- if and (not .Values.backup.url) (or .Values.restore.enabled (.Values.backup | values | compact)) }}
{{- fail "set backup.url to the bucket, such as s3://BUCKET/PREFIX" }}
{{- end }}
{{- if .Values.restore.enabled }}
{{- if .Running }}
{{- fail "a restore needs a new release; set restore.enabled=false, or uninstall this release and delete its claims" }}
{{- end }}
{{- range untilStep 1 (int .Values.replicas) 1 }}
{{- $claim := printf "data-%s-%d" $name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- fail (printf "a restore needs empty volumes; delete the claim %s, or choose another name for the release" $claim) }}
{{- end }}
{{- end }}
{{- else if .Values.backup.url }}
{{- with lookup "batch/v1" "Job" .Release.Namespace (print $name "-restore") }}
{{- if not (.status).succeeded }}
{{- fail (printf "the Job %s has not succeeded; wait for it, or read its log" .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- $wanted := include "penstock.fixedValues" . }}
{{- $installed := dig "metadata" "annotations" "penstock/fixed-values" $wanted .Running }}
{{- if ne $installed $wanted }}
{{- fail (printf "the release has %q, which cannot change to %q; keep those values, or install another release" $installed $wanted) }}
{{- end }}
