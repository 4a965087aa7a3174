{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /* A budget that protected a single directory would block the drain of its host for ever. */ -}}
{{- if and (dig "disruptionBudget" "enabled" true .Values.directory) (gt (int .Values.directory.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "objd.name" . }}-directory
  labels: {{- include "objd.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "objd.labels" . | nindent 6 }}
      app.kubernetes.io/component: directory
{{- end }}
