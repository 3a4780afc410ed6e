{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $name := include "coterie.name" . }}
{{- $passwords := and .Values.auth.enabled (eq .Values.tls.clientCertificates "optional") }}
{{- if not (or .Values.insecure $passwords $monitor.clientSecret) }}
{{- fail "This cluster serves only clients with a certificate, so set serviceMonitor.clientSecret." }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "coterie.labels" . | fromYaml) $monitor.labels | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "coterie.selector" . | nindent 6 }}
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ $monitor.interval }}
      # Alerts and the dashboard tell clusters apart by `job`, and a pod's address changes.
      relabelings:
        - {targetLabel: job, replacement: {{ printf "%s/%s" .Release.Namespace $name | quote }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if not .Values.insecure }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: {{ include "coterie.caSecret" . | default .Values.tls.adminSecret | quote }}, key: ca.crt}
        {{- with $monitor.clientSecret }}
        cert:
          secret: {name: {{ quote . }}, key: tls.crt}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}
