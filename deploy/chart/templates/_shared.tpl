{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* The names of pods and revisions must fit into 63 characters. */}}
{{- define "objd.name" -}}
{{- ternary .Release.Name (printf "%s-objd" .Release.Name) (contains "objd" .Release.Name) | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "objd.labels" -}}
app.kubernetes.io/name: objd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "objd.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end -}}

{{/* What the pods of nodes and directories have in common. It takes the root and their values. */}}
{{- define "objd.pod" -}}
{{- $root := index . 0 -}}
{{- $own := index . 1 -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- if $root.Values.hostNetwork }}
hostNetwork: true
dnsPolicy: ClusterFirstWithHostNet
{{- end }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with dig "rdma" "resourceClaims" list $own }}
resourceClaims: {{ toJson . }}
{{- end }}
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
priorityClassName: {{ quote $own.priorityClassName }}
securityContext:
  runAsNonRoot: true
  runAsUser: 7461
  runAsGroup: 7461
  fsGroup: 7461
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{/*
A daemon's container, up to its arguments. It takes the program and its capabilities. Kubernetes
gives those only to root, so objd-setpriv takes them from its file, which counts as an escalation.
*/}}
{{- define "objd.daemon" -}}
{{- $capabilities := rest . -}}
{{- $raised := printf "+%s" (join ",+" $capabilities | lower) -}}
securityContext:
  allowPrivilegeEscalation: {{ not (empty $capabilities) }}
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL], add: {{ toJson $capabilities }}}
env:
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
{{- if $capabilities }}
command: [objd-setpriv, "--inh-caps={{ $raised }}", "--ambient-caps={{ $raised }}", {{ first . }}]
{{- else }}
command: [{{ first . }}]
{{- end }}
{{- end -}}

{{/* The part of a container's resources that uses its pod's claims. It takes the pod's values. */}}
{{- define "objd.claims" -}}
{{- with dig "rdma" "resourceClaims" list . -}}
claims:
  {{- range . }}
  - name: {{ quote .name }}
  {{- end }}
{{- end -}}
{{- end -}}

{{- define "objd.volumes" -}}
- name: config
  configMap: {name: {{ include "objd.name" . }}}
- name: secret
  secret:
    secretName: {{ .Values.existingSecret | default (include "objd.name" .) | quote }}
    defaultMode: 288  # 0440, since objd refuses a secret that everybody can read
{{- with .Values.acceptedSecret }}
- name: accepted
  secret: {secretName: {{ quote . }}, defaultMode: 288}
{{- end }}
{{- end -}}

{{/*
A daemon's arguments. It takes the root and the address. The second secret is not in the ConfigMap,
because the container of an older pod, which lacks the volume, would not start again.
*/}}
{{- define "objd.args" -}}
args:
  - {{ printf "--listen=%s" (index . 1) | quote }}
  {{- if (index . 0).Values.acceptedSecret }}
  - --accepted-secret-file=/etc/objd-accepted/secret
  {{- end }}
{{- end -}}

{{/*
A configuration file. It takes the root, the chart's settings, and the user's, which win. An upgrade
may reuse values with two keys with which the daemons do not start.
*/}}
{{- define "objd.file" -}}
{{- $root := index . 0 -}}
{{- $all := dict "secret_file" "/etc/objd-secret/secret" "port_range" "7463-7499" -}}
{{- with $root.Values.allowedNetworks }}{{ $_ := set $all "allowed_networks" (join "," .) }}{{ end -}}
{{- range rest . }}{{ range $key, $value := . }}{{ $_ := set $all $key $value }}{{ end }}{{ end -}}
{{- range $key, $value := omit $all "old_peers" "ucx_transports" }}
{{ $key }} = {{ toRawJson $value }}
{{- end -}}
{{- end -}}

{{- define "objd.objd.conf" -}}
{{- $name := printf "%s-directory" (include "objd.name" .) -}}
{{- $directories := list -}}
{{- range until (int .Values.directory.replicas) -}}
{{- $directories = append $directories (printf "%s-%d.%s.%s.svc:7462" $name . $name $.Release.Namespace) -}}
{{- end -}}
{{- $node := .Values.node -}}
{{- $own := dict "directory" (join "," $directories) "state_directory" "/var/lib/objd" -}}
{{- $_ := set $own "object_store_memory" $node.arena -}}
{{- $_ := set $own "stop_timeout_s" $node.stopTimeoutSeconds -}}
{{- if $node.spill.volume -}}
{{- $_ := set $own "spill_directory" "/spill" -}}
{{- $ephemeral := $node.spill.ephemeral -}}
{{- if not (kindIs "bool" $ephemeral) -}}
{{- $ephemeral = or (hasKey $node.spill.volume "emptyDir") (hasKey $node.spill.volume "ephemeral") -}}
{{- end -}}
{{- $_ := set $own (ternary "spill_is_ephemeral" "drain_to_disk" $ephemeral) true -}}
{{- end -}}
{{- include "objd.file" (list . $own $node.settings) -}}
{{- end -}}

{{- define "objd.objdir.conf" -}}
{{- $etcd := .Values.directory.etcd -}}
{{- $own := dict "state_directory" "/var/lib/objdir" -}}
{{- if $etcd.urls -}}
{{- $own = dict "etcd" (join "," $etcd.urls) "etcd_prefix" (printf "/objd/%s/%s/" .Release.Namespace .Release.Name) -}}
{{- end -}}
{{- if $etcd.tlsSecret -}}
{{- $_ := set $own "etcd_ca_file" "/etc/objd-etcd/ca.crt" -}}
{{- $_ := set $own "etcd_cert_file" "/etc/objd-etcd/tls.crt" -}}
{{- $_ := set $own "etcd_key_file" "/etc/objd-etcd/tls.key" -}}
{{- end -}}
{{- include "objd.file" (list . $own .Values.directory.settings) -}}
{{- end -}}
