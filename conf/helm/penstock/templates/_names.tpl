{{- /* The name of the objects. Every template calls this first, because it also completes .Values, and adds to the context:

  .FullName   that name
  .Selector   the labels that select the nodes' pods
  .Installed  the StatefulSet that an upgrade will change, or an empty dict
  .Running    the StatefulSet with that name, even if Helm has not installed it, or an empty dict */}}
{{- define "penstock.fullname" }}
{{- if not .FullName }}
{{- include "penstock.completeValues" . }}
{{- include "penstock.chooseNames" . }}
{{- $_ := lookup "apps/v1" "StatefulSet" .Release.Namespace .FullName | set . "Running" }}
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

{{- /* By default, the objects have the release's name and the selector `app`. An override gives them Helm's usual name and selector.
The values decide that, with two exceptions. A release that already has data keeps its name, because the claims have that name and a selector
cannot change. A new dependency gets the usual name, unless the cluster is not visible: volumes with the release's name may then exist. */}}
{{- define "penstock.chooseNames" }}
{{- $release := .Release.Name }}
{{- $chart := include "penstock.name" . }}
{{- $override := .Values.fullnameOverride }}
{{- $usual := $override | default (contains $chart $release | ternary $release (print $release "-" $chart)) }}
{{- $_ := set . "Installed" dict }}
{{- $visible := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- range $visible.items }}
{{- $notes := .metadata.annotations | default dict }}
{{- $isOurs := and (hasKey $notes "penstock/fixed-values") (has (get $notes "penstock/chart") (list "" $.Chart.Name)) }}
{{- /* An object that kubectl or Argo CD has applied lacks Helm's annotation. */}}
{{- $itsRelease := get $notes "meta.helm.sh/release-name" | default (dig "spec" "selector" "matchLabels" "app.kubernetes.io/instance" "" .) }}
{{- if and $isOurs (eq $itsRelease $release) }}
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
{{- if not (contains "/charts/" .Template.BasePath) }}
{{- $isPlain = true }}
{{- else if not (include "penstock.hasLeftClaim" (list .Release $usual "app.kubernetes.io/instance")) }}
{{- $applied := lookup "apps/v1" "StatefulSet" .Release.Namespace $release | dig "metadata" "annotations" dict }}
{{- $isApplied := and (hasKey $applied "penstock/fixed-values") (has (get $applied "penstock/chart") (list "" .Chart.Name)) }}
{{- $isWanted := and (ne $choice "false") (or (not $visible) $isApplied) }}
{{- $isPlain = or $isWanted (include "penstock.hasLeftClaim" (list .Release $release "app")) }}
{{- end }}
{{- end }}
{{- if $isPlain }}
{{- $_ = set . "FullName" ($override | default $release) }}
{{- $_ = set . "Selector" (dict "app" .FullName) }}
{{- else }}
{{- $_ = set . "FullName" $usual }}
{{- $_ = set . "Selector" (dict "app.kubernetes.io/name" $chart "app.kubernetes.io/instance" $release) }}
{{- end }}
{{- end }}

{{- /* Is empty unless another Service or StatefulSet has the release's name. */}}
{{- define "penstock.isReleaseNameTaken" }}
{{- $owner := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $service := lookup "v1" "Service" .Release.Namespace .Release.Name }}
{{- $isOther := or $owner (and $service (ne (toJson (dig "spec" "selector" dict $service)) (toJson (dict "app" .Release.Name)))) }}
{{- if and $isOther (not (dig "metadata" "annotations" "penstock/fixed-values" "" $owner)) }}true{{ end }}
{{- end }}

{{- /* Takes the release, the name of a StatefulSet, and the label of its selector that has the release's name. Is empty unless
`helm uninstall` has removed that StatefulSet and left its claim. */}}
{{- define "penstock.hasLeftClaim" }}
{{- $release := first . }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $release.Namespace (printf "data-%s-0" (index . 1)) }}
{{- if eq (dig "metadata" "labels" (last .) "" $claim) $release.Name }}
{{- if not (lookup "apps/v1" "StatefulSet" $release.Namespace (index . 1)) }}true{{ end }}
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
