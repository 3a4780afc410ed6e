apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "coterie.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
data:
  nodes: {{ int .Values.nodes | quote }}
  {{- (.Files.Glob "files/{prepare,certificate,start}.sh").AsConfig | nindent 2 }}
