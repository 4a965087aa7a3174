{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "objd.name" . }}
  labels: {{- merge (include "objd.labels" . | fromYaml) .Values.podMonitor.labels | toYaml | nindent 4 }}
spec:
  # The job is then "objd", as the alert rules expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "objd.labels" . | nindent 6 }}
      app.kubernetes.io/component: node
  podMetricsEndpoints:
    - port: metrics
{{- end }}
