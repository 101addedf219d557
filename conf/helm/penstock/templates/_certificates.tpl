{{- /* The controllers accept every certificate of the CA that they trust. So if the clients' CA is not the release's own, the nodes
log in to each other with a second certificate. This is the name of its Secret, and is empty if one certificate serves both. */}}
{{- define "penstock.nodesSecret" }}
{{- $tls := .Values.tls }}
{{- if and .Values.secured (or $tls.issuerRef $tls.secretName) (not (and $tls.secretName (eq (toString $tls.nodesSecretName) $tls.secretName))) }}
{{- $tls.nodesSecretName | default (print .FullName "-nodes-tls") }}
{{- end }}
{{- end }}

{{- /* What the names of the chart's CA begin with. Beside a CA of the user's, NAME-ca may be taken. */}}
{{- define "penstock.caPrefix" }}
{{- .FullName }}{{ if include "penstock.nodesSecret" . }}-nodes{{ end }}
{{- end }}

{{- /* How far the nodes have moved to that second certificate. Nodes can talk to those that are one step behind.

  0  They use only the clients' certificate.
  1  They trust both CAs.
  2  They also present the second certificate.
  3  They trust only its CA. */}}
{{- define "penstock.internalCaStep" }}
{{- if not (include "penstock.nodesSecret" .) }}0
{{- else if not (include "penstock.isCluster" .) }}3
{{- else if .Values.tls.internalCaStep }}{{ .Values.tls.internalCaStep }}
{{- else if not .Running }}3
{{- else }}{{ include "penstock.nextInternalCaStep" . }}
{{- end }}
{{- end }}

{{- define "penstock.installedInternalCaStep" }}
{{- dig "metadata" "annotations" "penstock/internal-ca-step" "0" .Running }}
{{- end }}

{{- /* The highest step that the installed pods can follow. A further step has to wait until all pods have taken the installed one. */}}
{{- define "penstock.nextInternalCaStep" }}
{{- $step := include "penstock.installedInternalCaStep" . | int }}
{{- $status := .Running.status | default dict }}
{{- $isSeen := eq (int $status.observedGeneration) (int .Running.metadata.generation) }}
{{- $isRolledOut := and $isSeen (eq (min $status.updatedReplicas $status.readyReplicas) (int64 .Running.spec.replicas)) }}
{{- if or (eq $step 0) $isRolledOut }}{{ add1 $step | min 3 }}{{ else }}{{ $step }}{{ end }}
{{- end }}

{{- /* Is empty unless the nodes accept a certificate that the user has supplied. */}}
{{- define "penstock.needsSubject" }}
{{- if and .Values.secured .Values.tls.secretName (or .Values.tls.nodesSecretName (ne (include "penstock.internalCaStep" .) "3")) }}true{{ end }}
{{- end }}
