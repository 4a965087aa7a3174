{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if and .Values.networkPolicy.enabled (not .Values.hostNetwork) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "objd.name" . }}
  labels: {{- include "objd.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "objd.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "objd.labels" . | nindent 14 }}
      ports: [{protocol: TCP, port: 7461, endPort: 7499}]
    - from: {{ toJson .Values.networkPolicy.metricsFrom }}
      ports: [{protocol: TCP, port: 9461}]
{{- end }}
