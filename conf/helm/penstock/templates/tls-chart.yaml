{{- $name := include "penstock.fullname" . }}
{{- $isForNodes := and (eq .Values.tls.source "secret") (not .Values.tls.nodesSecretName) }}
{{- if and .Values.secured (or (eq .Values.tls.source "chart") $isForNodes) }}
{{- $prefix := include "penstock.caPrefix" . }}
{{- $commonName := include "penstock.commonName" . }}
{{- /* Users who renew their own certificate have no other reason for a regular `helm upgrade`. */}}
{{- $days := $isForNodes | ternary 3650 (.Values.tls.days | default 730) | int }}
{{- $hosts := include "penstock.hosts" . | fromJson }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (print $prefix "-tls") }}

{{- $ca := dict }}
{{- with (lookup "v1" "Secret" .Release.Namespace (print $prefix "-ca")).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- if $old }}
{{- fail (printf "the Secret %s-ca is missing, and the running nodes would not trust a new CA; restore it, or uninstall and install the release" $prefix) }}
{{- end }}
{{- $ca = genCA (print "Penstock CA " (trunc 50 $commonName)) 3650 }}
{{- end }}

{{- /* The certificate stays until its contents must change, or a third of its lifetime has passed. */}}
{{- $request := list $hosts $days $ca.Cert | toJson | sha256sum }}
{{- $notes := dig "metadata" "annotations" dict $old }}
{{- $renewAfter := get $notes "penstock/renew-after" }}
{{- $data := $old.data }}
{{- if or (ne (get $notes "penstock/checksum") $request) (lt $renewAfter (dateInZone "2006-01-02T15:04Z" now "UTC")) }}
{{- $new := genSignedCert $commonName $hosts.addresses $hosts.names $days $ca }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- $renewAfter = dateInZone "2006-01-02T15:04Z" (now | dateModify (printf "%dh" (mul $days 8))) "UTC" }}
{{- end }}
# No pod mounts this Secret. Like the volumes, it survives `helm uninstall`.
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $prefix }}-ca
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $prefix }}-tls
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations:
    penstock/checksum: {{ quote $request }}
    penstock/renew-after: {{ quote $renewAfter }}
data: {{ toJson $data }}
{{- if not $isForNodes }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca-cert
  labels: {{- include "penstock.labels" $ | nindent 4 }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
{{- end }}
{{- end }}
