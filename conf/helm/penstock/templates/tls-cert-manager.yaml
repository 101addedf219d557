{{- $name := include "penstock.fullname" . }}
{{- if and .Values.secured (eq .Values.tls.source "certManager") }}
{{- $commonName := include "penstock.commonName" . }}
{{- $hosts := include "penstock.hosts" . | fromJson }}
{{- $prefix := include "penstock.caPrefix" . }}
{{- $ownIssuer := dict "name" (print $prefix "-ca") }}
{{- $issuers := dict $prefix $ownIssuer }}
{{- with .Values.tls.issuerRef }}
{{- $_ := set $issuers $name . }}
{{- end }}
{{- range $certificate, $issuer := $issuers }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $certificate }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  secretName: {{ $certificate }}-tls
  commonName: {{ quote $commonName }}
  dnsNames: {{ toJson $hosts.names }}
  {{- with $hosts.addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  duration: {{ $.Values.tls.days | default 90 | mul 24 }}h
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey: {encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- if not .Values.tls.issuerRef }}
---
# cert-manager writes ca.crt only beside a key. This certificate names no host and cannot log in, so its key is of no use.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca-cert
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  secretName: {{ $name }}-ca-cert
  commonName: Not for use
  usages: [digital signature, server auth]
  issuerRef: {{ toJson $ownIssuer }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $prefix }}-self-signed
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $prefix }}-ca
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  secretName: {{ $prefix }}-ca
  isCA: true
  commonName: Penstock CA {{ trunc 50 $commonName }}
  duration: 87600h
  privateKey: {rotationPolicy: Never} # with a new key, old and new certificates would not trust each other
  issuerRef: {name: {{ $prefix }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $prefix }}-ca
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  ca: {secretName: {{ $prefix }}-ca}
{{- end }}
