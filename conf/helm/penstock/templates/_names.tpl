{{- /* The name of the objects. Every template calls this first, because it also completes .Values, and adds to the context:

  .FullName   that name
  .Selector   the labels that select the nodes' pods
  .Installed  the StatefulSet that an upgrade will change, or an empty dict */}}
{{- define "penstock.fullname" }}
{{- if not .FullName }}
{{- include "penstock.completeValues" . }}
{{- include "penstock.chooseNames" . }}
{{- end }}
{{- .FullName }}
{{- end }}

{{- /* Helm drops the default of a value that is left empty, and --reuse-values drops the defaults that a newer chart has added. */}}
{{- define "penstock.completeValues" }}
{{- range list "replicas" "controllers" "secured" "image.repository" "storage.size" "tls.source" "networkPolicy.enabled" }}
{{- $value := $.Values }}
{{- range splitList "." . }}
{{- $value = get ($value | default dict) . }}
{{- end }}
{{- if not (or $value (kindIs "bool" $value)) }}
{{- fail (printf "%s must not be empty; give it a value, or remove it from your values" .) }}
{{- end }}
{{- end }}
{{- $_ := merge .Values (include "penstock.emptyValues" . | fromYaml) }}
{{- $_ = set .Values.storage "enabled" (ne (toString .Values.storage.enabled) "false") }}
{{- end }}

{{- define "penstock.emptyValues" }}
{
  clusterDomain: "", commonLabels: {}, podLabels: {}, podAnnotations: {}, affinity: {}, backup: {}, restore: {},
  topics: [], queues: [], groups: [], acls: [], quotas: [], extraEnv: [], extraVolumeMounts: [],
  image: {pullSecrets: []}, tls: {hosts: []}, users: {generate: [], secrets: [], superUsers: []}, racks: {enabled: false},
  external: {type: "", annotations: {}}, monitoring: {podMonitor: false, labels: {}}, service: {}, serviceAccount: {annotations: {}}
}
{{- end }}

{{- /* A release of this chart alone has the release's name and the selector `app`. A dependency has Helm's usual name and selector,
unless it was installed with the former: the claims have that name, and a StatefulSet's selector cannot change. */}}
{{- define "penstock.chooseNames" }}
{{- $release := .Release.Name }}
{{- $chart := include "penstock.name" . }}
{{- $override := .Values.fullnameOverride }}
{{- $usual := $override | default (contains $chart $release | ternary $release (print $release "-" $chart)) }}
{{- $visible := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- $_ := set . "Installed" dict }}
{{- range $visible.items }}
{{- $notes := .metadata.annotations | default dict }}
{{- $isOurs := and (hasKey $notes "penstock/fixed-values") (has (get $notes "penstock/chart") (list "" $.Chart.Name)) }}
{{- if and $isOurs (eq (get $notes "meta.helm.sh/release-name") $release) }}
{{- $_ = set $ "Installed" . }}
{{- end }}
{{- end }}

{{- $isPlain := false }}
{{- $choice := toString .Values.useReleaseName }}
{{- if eq $choice "true" }}
{{- $isPlain = true }}
{{- else if .Installed }}
{{- $isPlain = and (hasKey .Installed.spec.selector.matchLabels "app") (or $override (not .Values.nameOverride)) }}
{{- else if not (or $override .Values.nameOverride) }}
{{- $isDependency := contains "/charts/" .Template.BasePath }}
{{- $isUnknown := and $isDependency (not $visible) (ne $choice "false") }}
{{- if and $isUnknown (not .Release.IsUpgrade) (include "penstock.parentHasReleaseName" .) }}
{{- fail (printf "the parent chart may name its objects after the release too, and without access to the cluster, this chart cannot tell which volumes hold your data; set %s.useReleaseName=true if its StatefulSet is named %s and has the selector app, or %s.useReleaseName=false otherwise, as in a new installation" .Chart.Name $release .Chart.Name) }}
{{- end }}
{{- $isPlain = or (not $isDependency) $isUnknown (include "penstock.hasPlainClaim" (list .Release $usual)) }}
{{- end }}
{{- if $isPlain }}
{{- $_ = set . "FullName" ($override | default $release) }}
{{- $_ = set . "Selector" (dict "app" .FullName) }}
{{- else }}
{{- $_ = set . "FullName" $usual }}
{{- $_ = set . "Selector" (dict "app.kubernetes.io/name" $chart "app.kubernetes.io/instance" $release) }}
{{- end }}
{{- end }}

{{- /* Is empty unless the parent has the name helper of `helm create`, and that gives the release's name by default. The parent's values
are not visible here. An empty definition replaces no template, so it only keeps `include` from failing. */}}
{{- define "penstock.parentHasReleaseName" }}
{{- $parent := splitList "/" .Template.BasePath | first }}
{{- if contains $parent .Release.Name }}
{{- $helper := print $parent ".fullname" }}
{{- $context := dict "Release" .Release "Template" .Template "Chart" (dict "Name" $parent) "Values" (pick .Values "global") }}
{{- if tpl (printf "{{ define %q }}{{ end }}{{ include %q . }}" $helper $helper) $context | trim | eq .Release.Name }}true{{ end }}
{{- end }}
{{- end }}

{{- /* Takes the release and its usual name. Is empty unless `helm uninstall` has left a claim only under the release's name. */}}
{{- define "penstock.hasPlainClaim" }}
{{- $release := first . }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $release.Namespace (printf "data-%s-0" $release.Name) }}
{{- if eq (dig "metadata" "labels" "app" "" $claim) $release.Name }}
{{- $owner := lookup "apps/v1" "StatefulSet" $release.Namespace $release.Name }}
{{- if not (or $owner (lookup "v1" "PersistentVolumeClaim" $release.Namespace (printf "data-%s-0" (last .)))) }}true{{ end }}
{{- end }}
{{- end }}

{{- define "penstock.name" }}
{{- .Values.nameOverride | default .Chart.Name }}
{{- end }}

{{- define "penstock.labels" }}
{{- $origin := dict "app.kubernetes.io/managed-by" .Release.Service "app.kubernetes.io/version" .Chart.AppVersion }}
{{- $_ := set $origin "helm.sh/chart" (print .Chart.Name "-" .Chart.Version | replace "+" "_") }}
{{- merge (include "penstock.sharedLabels" . | fromYaml) $origin | toYaml }}
{{- end }}

{{- /* The pods' labels have no version, so that a new chart alone restarts nothing. */}}
{{- define "penstock.podLabels" }}
{{- merge dict .Selector .Values.podLabels (include "penstock.sharedLabels" . | fromYaml) | toYaml }}
{{- end }}

{{- define "penstock.sharedLabels" }}
{{- $usual := dict "app.kubernetes.io/name" (include "penstock.name" .) "app.kubernetes.io/instance" .Release.Name }}
{{- merge dict .Selector .Values.commonLabels $usual | toYaml }}
{{- end }}
