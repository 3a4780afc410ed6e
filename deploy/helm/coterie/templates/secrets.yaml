{{- /* Both Secrets keep their contents across upgrades, and outlive the release, as the volumes do. */}}
{{- $ca := include "coterie.caSecret" . }}
{{- if and $ca (not .Values.tls.caSecret) }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $ca }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $ca }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
{{- if $existing }}
data: {{ toJson $existing.data }}
{{- else }}
{{- $new := genCAWithKey $ca 3650 (genPrivateKey "ecdsa") }}
data:
  ca.crt: {{ b64enc $new.Cert }}
  ca.key: {{ b64enc $new.Key }}
{{- end }}
{{- end }}
{{- $root := include "coterie.rootSecret" . }}
{{- if and $root (not .Values.auth.rootPasswordSecret) }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $root }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $root }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ $existing.data | default (dict "password" (randAlphaNum 32 | b64enc)) | toJson }}
{{- end }}
