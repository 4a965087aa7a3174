# SPDX-License-Identifier: Apache-2.0
{{- $node := .Values.node }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "objd.name" . }}
  labels: {{- include "objd.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "objd.labels" . | nindent 6 }}
      app.kubernetes.io/component: node
  minReadySeconds: {{ int $node.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: {{ $node.maxUnavailable | default 1 | toJson }}}
  template:
    metadata:
      labels: {{- include "objd.labels" . | nindent 8 }}
        app.kubernetes.io/component: node
      annotations:
        checksum/config: {{ include "objd.objd.conf" . | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: objd
        # The autoscaler otherwise removes a host that has only pods of DaemonSets without stopping
        # them, and the pool moves objects to just such idle hosts.
        cluster-autoscaler.kubernetes.io/enable-ds-eviction: "true"
        {{- range $key, $value := $node.podAnnotations }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- include "objd.pod" (list . $node) | nindent 6 }}
      # A stop hands objects on, writes the rest to the spill volume, and leaves the cluster. It goes
      # on while it makes progress, and the pod ends as soon as it is done.
      terminationGracePeriodSeconds: {{ add $node.stopTimeoutSeconds (empty $node.spill.volume | ternary 0 $node.spill.writeSeconds) 20 | max 3600 }}
      initContainers:
        # The folders of a host belong to root, and fsGroup does not apply to them.
        - name: folders
          {{- include "objd.image" . | nindent 10 }}
          command: [chown, "7461:7461", /run/objd, /var/lib/objd {{- if $node.spill.volume }}, /spill{{ end }}]
          securityContext:
            runAsNonRoot: false
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN]}
          resources: {requests: {cpu: 10m}, limits: {memory: 32Mi}}
          volumeMounts:
            - {name: socket, mountPath: /run/objd}
            - {name: state, mountPath: /var/lib/objd}
            {{- if $node.spill.volume }}
            - {name: spill, mountPath: /spill}
            {{- end }}
      containers:
        - name: objd
          {{- include "objd.image" . | nindent 10 }}
          {{- if or $node.rdma.resources $node.rdma.resourceClaims }}
          {{- include "objd.daemon" (list "objd" "IPC_LOCK" "SYS_NICE") | nindent 10 }}
          {{- else }}
          {{- include "objd.daemon" (list "objd") | nindent 10 }}
          {{- end }}
          {{- include "objd.args" (list . (printf "%s:7461" ($node.network | default "$(POD_IP)"))) | nindent 10 }}
          ports: [{name: objd, containerPort: 7461}]
          resources:
            requests: {cpu: {{ quote $node.cpu }}, memory: {{ $node.memory }}}
            {{- $limits := dict "memory" $node.memory }}
            {{- with $node.hugePages2Mi }}{{ $_ := set $limits "hugepages-2Mi" . }}{{ end }}
            limits: {{ merge $limits $node.rdma.resources | toJson }}
            {{- include "objd.claims" $node | nindent 12 }}
          # A large arena takes minutes to fill. A kill loses it, so a silent objd gets minutes too.
          startupProbe:
            exec: {command: [objctl, status]}
            periodSeconds: 5
            timeoutSeconds: 20
            failureThreshold: 360
          livenessProbe:
            exec: {command: [objctl, status]}
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 10
          volumeMounts:
            - {name: config, mountPath: /etc/objd, readOnly: true}
            - {name: secret, mountPath: /etc/objd-secret, readOnly: true}
            {{- if .Values.acceptedSecret }}
            - {name: accepted, mountPath: /etc/objd-accepted, readOnly: true}
            {{- end }}
            - {name: socket, mountPath: /run/objd}
            - {name: state, mountPath: /var/lib/objd}
            {{- if $node.spill.volume }}
            - {name: spill, mountPath: /spill}
            {{- end }}
        - name: metrics
          {{- include "objd.image" . | nindent 10 }}
          command: [objctl, metrics, "--listen=0.0.0.0:9461"]
          ports: [{name: metrics, containerPort: 9461}]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # If every container had a memory limit, the pod would get their sum as its own. Clients
          # keep the arena of a crashed objd charged to the pod, so the next objd would not fit.
          # It is this container that has none, because not every kubelet counts init containers.
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
          volumeMounts:
            - {name: socket, mountPath: /run/objd}
      volumes:
        {{- include "objd.volumes" . | nindent 8 }}
        - name: socket
          hostPath: {path: {{ quote $node.socketFolder }}, type: DirectoryOrCreate}
        # It says which spilled objects are deleted, so it must outlast the pod and a reboot.
        - name: state
          hostPath: {path: {{ quote $node.stateFolder }}, type: DirectoryOrCreate}
        {{- with $node.spill.volume }}
        - name: spill
          {{- toYaml . | nindent 10 }}
        {{- end }}
