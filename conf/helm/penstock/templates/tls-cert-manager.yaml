{{- $name := include "penstock.fullname" . }}
{{- if and .Values.secured (eq .Values.tls.source "certManager") }}
{{- $commonName := include "penstock.commonName" . }}
{{- $hosts := include "penstock.hosts" . | fromJson }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  secretName: {{ $name }}-tls
  commonName: {{ quote $commonName }}
  dnsNames: {{ toJson $hosts.names }}
  {{- with $hosts.addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  duration: {{ .Values.tls.days | default 90 | mul 24 }}h
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey: {encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ .Values.tls.issuerRef | default (dict "name" (print $name "-ca")) | toJson }}
{{- if not .Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  secretName: {{ $name }}-ca
  isCA: true
  commonName: Penstock CA {{ trunc 50 $commonName }}
  duration: 87600h
  privateKey: {rotationPolicy: Never} # with a new key, old and new certificates would not trust each other
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  labels: {{- include "penstock.labels" $ | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
{{- end }}
