{{- $name := include "coterie.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "coterie.selector" . | nindent 4 }}
  ports:
    {{- range include "coterie.clientPorts" . | fromYamlArray }}
    {{- /* DNS has no TLS and no login, so it is not published outside the Kubernetes cluster. */}}
    {{- if or (eq $.Values.service.type "ClusterIP") (not (hasPrefix "dns" .name)) }}
    - {{ toJson . }}
    {{- end }}
    {{- end }}
---
# Prometheus finds the nodes through this Service, including those that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "coterie.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 7070, protocol: TCP}
{{- range until (int .Values.nodes) }}
---
# Nodes know each other by IP address, and this one survives rescheduling.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    {{- include "coterie.nodePorts" $ | nindent 4 }}
{{- end }}
