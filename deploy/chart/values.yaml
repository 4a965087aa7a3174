# SPDX-License-Identifier: Apache-2.0
# See docs/guide/kubernetes.md. values.schema.json has the type of each value.

image:
  repository: objd
  tag: ""  # empty: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names

# A Secret whose key `secret` is the cluster's secret. Empty: the chart makes one and keeps it
# through upgrades. `helm template` cannot keep it, and fails unless you name one.
existingSecret: ""
# A second such Secret, which all daemons accept too while the cluster's secret changes.
acceptedSecret: ""

# All pods use their hosts' network, as RDMA usually requires. A NetworkPolicy does not apply to
# them then, so this needs allowedNetworks.
hostNetwork: false
# The subnets of all nodes and directories. objd refuses connections from other addresses.
allowedNetworks: []

node:
  memory: 4Gi  # the limit and request of objd's container; the pod has no limit
  arena: 70%   # the part for objects: a share of that, or a size
  cpu: 1       # the request
  # The resource hugepages-2Mi for the arena and the object table, such as 3200Mi. Only hosts that
  # have reserved as much then run a node. Empty: objd uses transparent huge pages.
  hugePages2Mi: ""
  # The interface or subnet on which nodes reach each other. Empty: the pod's IPv4 address.
  network: ""
  # Folders on each host. Clients' pods mount the first, and the second keeps the node's state,
  # so it must last as long as the spill volume.
  socketFolder: /run/objd
  stateFolder: /var/lib/objd
  # How long a stopping node goes on without progress. The pod's grace period is at least an hour.
  stopTimeoutSeconds: 20
  # The pause of a rolling update after each node, in which the cluster repairs its replicas.
  minReadySeconds: 30
  # How many nodes may be away in a rolling update: a number, or a share such as 10%. Dead hosts
  # count, so an update needs more than there are of those.
  maxUnavailable: 1
  rdma:
    # What the cluster's device plugin offers, such as {rdma/hca_shared_devices_a: 1}.
    resources: {}
    # Cards by dynamic resource allocation, such as [{name: cards, resourceClaimTemplateName: rdma}].
    resourceClaims: []
  # Further annotations of the pods, such as Multus's {k8s.v1.cni.cncf.io/networks: roce}.
  podAnnotations: {}
  spill:
    # A volume for objects that leave memory, such as {hostPath: {path: /mnt/nvme/objd}}.
    volume: {}
    # Whether the volume ends with the pod. A stop then hands the objects on it to other nodes too.
    # auto: true for the kinds emptyDir and ephemeral, else false.
    ephemeral: auto
    # The time that a stop may take to write the arena to it. More than an hour extends the grace period.
    writeSeconds: 120
  settings: {}  # further keys of objd.conf(5)
  nodeSelector: {}
  tolerations: []
  # A class above that of the clients, such as system-node-critical, lets none of them preempt objd.
  priorityClassName: ""

directory:
  replicas: 1  # up to 7; more than one need etcd
  memory: 1Gi  # about 250 bytes and the name for each named object of the cluster
  cpu: 1
  # As those of the nodes. Without a card, the messages to a directory use TCP.
  rdma:
    resources: {}
    resourceClaims: []
  podAnnotations: {}
  etcd:
    urls: []
    tlsSecret: ""  # a Secret with ca.crt, tls.crt and tls.key, for https
  # The volume for the decisions, unless etcd keeps them.
  storage:
    size: 1Gi
    className: ""  # empty: the default class
  # With several replicas, evictions take one at a time. Turn it off if you have your own budget.
  disruptionBudget:
    enabled: true
  settings: {}  # further keys of objdir(8)
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

networkPolicy:
  enabled: true
  metricsFrom: []  # the peers that may scrape, as in a NetworkPolicy; empty: all

# For the Prometheus Operator, whose resource this is.
podMonitor:
  enabled: false
  labels: {}
