objdir(8)
; SPDX-License-Identifier: Apache-2.0

# NAME

objdir - directory of a cluster: which node holds which object

# SYNOPSIS

*objdir* [*--config* _FILE_] [*--print-config* | *--check-config*] [*--KEY* _VALUE_]...

# DESCRIPTION

*objdir* tracks which *objd*(8) of a cluster holds which object. Nodes report their copies to it, look up
the locations of other objects, and subscribe to changes.

objdir keeps its table in memory, about 100 bytes for each plain object, and more for a name. After a restart,
the nodes report their copies again. Until they have, objdir answers "ask again" for an unknown object, never
"not found".

One directory, the leader, also decides about puts, deletes, scopes and losses. It keeps its decisions
in *state_directory* or in etcd.

With several directories, each node reports to all. With *etcd*,
another directory takes over as leader, usually within 5 seconds. That takes longer if etcd loses its own
leader too, or if very many deletes are stored for absent nodes. Without etcd, only the first of the nodes' list leads,
and the others answer only nodes with *stale_reads* = allow.

A stale location is harmless, because a reader verifies each copy at its holder.

# OPTIONS

*--config* _FILE_
	Read this configuration file instead of /etc/objd/objdir.conf. The file must exist, whereas the
	default file is optional.

*--print-config*, *--check-config*, *--version*, *-h*, *--help*
	As for *objd*(8). The output of *--print-config* is a valid configuration file.

The following options are also keys of the configuration file, with underscores for dashes. An option overrides
the file, and the file overrides the default.

*--listen* _HOST:PORT_
	The address that nodes connect to. The default, 127.0.0.1:7710, serves only one machine; for a cluster, give
	an address on the nodes' network. With port 0, objdir chooses a free port and logs it. _HOST_ may be an
	interface or a subnet, as in _ib0:7710_ or _10.0.0.0/24:7710_.

*--port-range* _FIRST-LAST_, *--allowed-networks* _SUBNETS_
	As in *objd.conf*(5). objdir takes one port of the range for UCX's data, and one more if *listen* has port 0.

*--secret-file* _FILE_
	The file with the secret that the cluster's nodes and directories share. The rules and the default are
	those of *secret_file* in *objd.conf*(5), so the first start makes ~/.config/objd/secret, or for root
	/etc/objd/secret. The secret authenticates peers; it does not encrypt.

*--accepted-secret-file* _FILE_
	A file with a second secret that peers may prove, while the cluster's secret changes; see *objd.conf*(5).

*--state-directory* _FOLDER_
	An existing folder for the decisions, in the file _objdir.decisions_. objdir does not start if it cannot read
	the file. It keeps no decisions there if *etcd* is set. The default is $STATE_DIRECTORY, which the service sets to
	/var/lib/objdir. Without that variable, objdir makes a folder below ~/.local/state/objd, or below
	$XDG_STATE_HOME/objd, that is named by the host and by *listen*. Move the file when either changes. On port 0
	there is no such default, so objdir keeps the decisions in memory and warns.

*--etcd* _URL_[,_URL_...], *--etcd-prefix* _NAME_
	The etcd that elects the leader and keeps its decisions, and the beginning of the keys there, as in
	*objd.conf*(5).

*--etcd-ca-file* _FILE_, *--etcd-cert-file* _FILE_, *--etcd-key-file* _FILE_
	The certificates for https, as in *objd.conf*(5).

*--net-devices* _LIST_
	The devices that UCX may use, as in *objd.conf*(5). objdir treats UCX's variables as
	*objd*(8) does.

*--rdma-messages* auto | off
	Whether busy connections send their messages by RDMA, as in *objd.conf*(5). Default auto.

*--rdma-device* _PORTS_, *--rdma-address* _SUBNET_, *--rdma-pkey* _KEY_, *--rdma-service-level* _NUMBER_, *--rdma-traffic-class* _NUMBER_
	The ports for those messages, and the site's settings, as in *objd.conf*(5).

*--rdma-timeout* _EXPONENT_, *--rdma-retries* _COUNT_, *--rdma-mtu* _BYTES_
	Their queue pairs' resends and largest packet, as in *objd.conf*(5).

*--lease-ms* _MS_
	A node that is silent for this long is declared dead, and its copies are dropped. Default 1000.

*--rebuild-grace-ms* _MS_
	How long after its start objdir waits for nodes to reconnect before it answers "not found". Default 3000.

*--inventory-stall-ms* _MS_
	A node that makes no progress for this long while it lists its copies is declared dead. Default 10000.

*--node-loss-timeout-s* _SECONDS_
	As in *objd.conf*(5). objdir also waits this long after its start. Default 10.

*--tombstone-retention-s* _SECONDS_
	How long objdir keeps a lost node as a member, with the deletes that the node misses. A node that returns later withholds the objects that
	no other node has; see *unconfirmed_objects* in *objd.conf*(5). Default 604800, which is 7 days.

*--tombstones-max* _N_
	The maximum number of such deletes. Beyond it, objdir gives up those of the node that has missed the most, with the
	same result for that node. It keeps fewer if they would take more than a quarter of its memory, at 400 bytes each.
	Default 1000000.

*--nodes-max* _N_
	The maximum number of live nodes. Default and maximum 16384. Each needs four of the limit of open files, and
	objdir logs *open_files_limit_nodes* at its start if that allows fewer.

*--objects-max* _N_
	The maximum number of objects. Reports of further objects are refused.

*--memory-limit* auto | _SIZE_
	All memory that objdir may use, at least 32M. Near the limit, the nodes evict objects that they may drop, and then refuse
	puts. The default, auto, is the limit of the control group, or the machine's memory.

*--subscriptions-per-peer-max* _N_
	The maximum number of objects that one node may wait for. Default 131072.

*--poll-us* _US_
	How long to poll after the last message before sleeping. Default 200.

*--start-wait-s* _SECONDS_
	How long the start waits for the name or address of *listen*, or for the mount of *state_directory* that
	/etc/fstab names. Default 120.

*--log-level* _LEVEL_, *--log-file* _FILE_
	As for *objd*(8).

# SIGNALS

*SIGTERM*, *SIGINT*
	Shut down cleanly, with exit status 0. A leader first serves the nodes that are stopping too, until none has handed bytes on for 20 s.
	A second signal, at least one second later, ends that.

*SIGHUP*
	Reopen *log_file*, for log rotation. No setting changes, but objdir reads the configuration again and reports
	an error, a changed key or a changed secret, in its log and in *systemctl status*.

# READINESS

objdir tells systemd that it is ready (Type=notify) once nodes can connect. The unit objdir.service runs it
as the user objd; see "AS A SERVICE" in *objd*(8).

# EXIT STATUS

0 after a clean shutdown; 1 if objdir could not start, with the reason on standard error; 2 for a wrong option
or configuration.

# EXAMPLES

A configuration file, in the syntax of *objd.conf*(5). Nodes set *directory* to this address:

```
listen = 10.0.0.1:7710
secret_file = /etc/objd/secret
```

One of three directories, with an etcd that asks for client certificates:

```
listen = 10.0.0.1:7710
etcd = https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
etcd_ca_file = /etc/objd/etcd-ca.pem
etcd_cert_file = /etc/objd/etcd-client.pem
etcd_key_file = /etc/objd/etcd-client.key
```

# SEE ALSO

*objd*(8), *objd.conf*(5), *objctl*(1)
