# SPDX-License-Identifier: Apache-2.0
{{- if and (gt (int .Values.directory.replicas) 1) (not .Values.directory.etcd.urls) }}
{{- fail "directory.replicas above 1 needs directory.etcd.urls, because etcd elects the leader" }}
{{- end }}
{{- if and .Values.directory.etcd.tlsSecret (not (hasPrefix "https" (join "," .Values.directory.etcd.urls))) }}
{{- fail "directory.etcd.tlsSecret needs directory.etcd.urls that begin with https://" }}
{{- end }}
{{- if and .Values.hostNetwork (not .Values.allowedNetworks) }}
{{- fail "hostNetwork needs allowedNetworks, the subnets of the hosts, because no NetworkPolicy guards a host's ports" }}
{{- end }}
{{- $name := include "objd.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "objd.labels" . | nindent 4 }}
data:
  objd.conf: | {{- include "objd.objd.conf" . | trim | nindent 4 }}
  objdir.conf: | {{- include "objd.objdir.conf" . | trim | nindent 4 }}
{{- if or (not .Values.existingSecret) (eq (toString .Values.acceptedSecret) $name) }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
{{- /* A cluster answers with a list, even an empty one. Without a cluster the result is nothing. */}}
{{- if not (or $old (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- fail "without a cluster, as in helm template, each render would draw another secret. Set existingSecret, and any acceptedSecret, to a Secret of your own: head -c 32 /dev/urandom | base64 | kubectl create secret generic NAME --from-file=secret=/dev/stdin" }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "objd.labels" . | nindent 4 }}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 44 | b64enc) $old | quote }}
{{- end }}
