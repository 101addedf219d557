{{- $name := include "penstock.fullname" . }}
{{- if and .Values.secured (eq .Values.tls.source "chart") }}
{{- $commonName := include "penstock.commonName" . }}
{{- $days := .Values.tls.days | default 730 | int }}
{{- $hosts := include "penstock.hosts" . | fromJson }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}

{{- $ca := dict }}
{{- with (lookup "v1" "Secret" .Release.Namespace (print $name "-ca")).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- if $old }}
{{- fail (printf "the Secret %s-ca is missing, and the running nodes would not trust a new CA; restore it, or uninstall and install the release" $name) }}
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
  name: {{ $name }}-ca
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
  name: {{ $name }}-tls
  labels: {{- include "penstock.labels" $ | nindent 4 }}
  annotations:
    penstock/checksum: {{ quote $request }}
    penstock/renew-after: {{ quote $renewAfter }}
data: {{ toJson $data }}
{{- end }}
