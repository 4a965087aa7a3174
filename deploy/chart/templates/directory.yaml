# SPDX-License-Identifier: Apache-2.0
{{- $directory := .Values.directory }}
{{- /* The values that an upgrade reuses from an earlier chart lack `rdma`. */}}
{{- $cards := dig "rdma" "resources" dict $directory }}
{{- $name := printf "%s-directory" (include "objd.name" .) }}
# It is headless, because UCX does not work through the address translation of a cluster IP.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "objd.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "objd.labels" . | nindent 4 }}
    app.kubernetes.io/component: directory
  ports: [{name: objdir, port: 7462}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "objd.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int $directory.replicas }}
  podManagementPolicy: Parallel
  # A stopping node needs a leader, and a directory's new pod may take longer to start than the node
  # can wait. An upgrade therefore must not replace the directories together with the first node.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "objd.labels" . | nindent 6 }}
      app.kubernetes.io/component: directory
  template:
    metadata:
      labels: {{- include "objd.labels" . | nindent 8 }}
        app.kubernetes.io/component: directory
      {{- with $directory.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "objd.pod" (list . $directory) | nindent 6 }}
      # A stopping leader serves the nodes that stop with it.
      terminationGracePeriodSeconds: 3600
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "objd.labels" . | nindent 20 }}
                    app.kubernetes.io/component: directory
      containers:
        - name: objdir
          {{- include "objd.image" . | nindent 10 }}
          {{- if or $cards (dig "rdma" "resourceClaims" list $directory) }}
          {{- include "objd.daemon" (list "objdir" "IPC_LOCK") | nindent 10 }}
          {{- else }}
          {{- include "objd.daemon" (list "objdir") | nindent 10 }}
          {{- end }}
          {{- include "objd.args" (list . "$(POD_IP):7462") | nindent 10 }}
          ports: [{name: objdir, containerPort: 7462}]
          resources:
            requests: {cpu: {{ quote $directory.cpu }}, memory: {{ $directory.memory }}}
            limits: {{ merge (dict "memory" $directory.memory) $cards | toJson }}
            {{- include "objd.claims" $directory | nindent 12 }}
          # The probe connects from inside the pod, because allowedNetworks may lack the kubelet.
          readinessProbe:
            exec: {command: [bash, -c, ": < /dev/tcp/$POD_IP/7462"]}
            periodSeconds: 10
            timeoutSeconds: 5
          volumeMounts:
            - {name: config, mountPath: /etc/objd, readOnly: true}
            - {name: secret, mountPath: /etc/objd-secret, readOnly: true}
            {{- if .Values.acceptedSecret }}
            - {name: accepted, mountPath: /etc/objd-accepted, readOnly: true}
            {{- end }}
            {{- if $directory.etcd.tlsSecret }}
            - {name: etcd, mountPath: /etc/objd-etcd, readOnly: true}
            {{- end }}
            {{- if not $directory.etcd.urls }}
            - {name: decisions, mountPath: /var/lib/objdir}
            {{- end }}
      volumes:
        {{- include "objd.volumes" . | nindent 8 }}
        {{- with $directory.etcd.tlsSecret }}
        - name: etcd
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
  {{- if not $directory.etcd.urls }}
  volumeClaimTemplates:
    - metadata: {name: decisions}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $directory.storage.size }}}}
        {{- with $directory.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
