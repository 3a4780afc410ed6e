{{- $name := include "coterie.name" . }}
{{- $ca := include "coterie.caSecret" . }}
{{- $root := include "coterie.rootSecret" . }}
{{- $admin := and (not .Values.insecure) .Values.tls.nodeVolume .Values.tls.adminSecret }}
{{- if and (not .Values.insecure) .Values.tls.nodeVolume (not $admin) }}
{{- fail "tls.nodeVolume needs tls.adminSecret, with which the chart drains nodes and enables authentication." }}
{{- end }}
{{- $oidc := .Values.oidc }}
{{- if and $oidc.issuer (not (and $root $oidc.clientId)) }}
{{- fail "oidc.issuer needs oidc.clientId, TLS and auth.enabled." }}
{{- end }}
{{- $jobs := list (dict "script" "drain" "hook" "pre-upgrade,pre-rollback" "seconds" .Values.drainTimeoutSeconds) }}
{{- if $root }}
{{- $jobs = append $jobs (dict "script" "auth" "hook" "post-install,post-upgrade" "seconds" 1800) }}
{{- end }}
{{- $endpoints := list }}
{{- range until (min 3 .Values.nodes | int) }}
{{- $endpoints = append $endpoints (printf "%s-%d.%s.svc:7070" $name . $.Release.Namespace) }}
{{- end }}
{{- range $jobs }}
{{- $provider := and (eq .script "auth") $oidc.issuer }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .script }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "coterie.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: {{ int .seconds }}
  template:
    metadata:
      labels: {{ merge (include "coterie.labels" $ | fromYaml) (dict "app.kubernetes.io/component" .script) $.Values.podLabels | toJson }}
    spec:
      {{- include "coterie.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ .script }}
          {{- include "coterie.scriptContainer" $ | nindent 10 }}
          # The script is not in the ConfigMap, because that is the previous release's until the upgrade is applied.
          command:
            - bash
            - -c
            - |
              {{- $.Files.Get "files/login.sh" | trim | nindent 14 }}
              {{- $.Files.Get (printf "files/%s.sh" .script) | trim | nindent 14 }}
          {{- if $provider }}
          {{- $secretFile := ternary (list) (list "--client-secret-file" "/etc/coterie/oidc/secret") (empty $oidc.clientSecret) }}
          args: {{ concat (list "auth.sh" "--issuer" $oidc.issuer "--client-id" $oidc.clientId) $secretFile $oidc.extraArgs | toJson }}
          {{- end }}
          env:
            - {name: CLUSTER, value: {{ quote $name }}}
            - {name: NODES, value: {{ int $.Values.nodes | quote }}}
            - {name: COTERIE_ENDPOINTS, value: {{ join "," $endpoints | quote }}}
          volumeMounts:
            - {name: run, mountPath: /run/coterie}
            - {name: chart, mountPath: /etc/coterie/chart, readOnly: true}
            {{- if $ca }}
            - {name: ca, mountPath: /etc/coterie/ca, readOnly: true}
            {{- else if $admin }}
            - {name: admin, mountPath: /etc/coterie/admin, readOnly: true}
            {{- end }}
            {{- if eq .script "auth" }}
            - {name: root, mountPath: /etc/coterie/root, readOnly: true}
            {{- end }}
            {{- if and $provider $oidc.clientSecret }}
            - {name: oidc, mountPath: /etc/coterie/oidc, readOnly: true}
            {{- end }}
      # Tools that render the chart themselves also run the drain before the first installation, when these do not exist.
      volumes:
        - {name: run, emptyDir: {medium: Memory}}
        - {name: chart, configMap: {name: {{ $name }}, optional: true}}
        {{- if $ca }}
        - {name: ca, secret: {secretName: {{ quote $ca }}, defaultMode: 288, optional: {{ eq .script "drain" }}}}
        {{- else if $admin }}
        - {name: admin, secret: {secretName: {{ quote $admin }}, defaultMode: 288, optional: {{ eq .script "drain" }}}}
        {{- end }}
        {{- if eq .script "auth" }}
        - {name: root, secret: {secretName: {{ quote $root }}, defaultMode: 288}}
        {{- end }}
        {{- if and $provider $oidc.clientSecret }}
        - {name: oidc, secret: {secretName: {{ quote $oidc.clientSecret }}, defaultMode: 288}}
        {{- end }}
{{- end }}
