objd(8)
; SPDX-License-Identifier: Apache-2.0

# NAME

objd - object store of one node, in shared memory

# SYNOPSIS

*objd* [*--config* _FILE_] [*--print-config* | *--check-config*] [*--KEY* _VALUE_]...

# DESCRIPTION

*objd* keeps immutable objects in a region of shared memory, the arena, for the processes of its node.
A process uses *libobj*(3) to map the arena and reads objects in place. If the object is local, a get
copies nothing and sends no message to objd.

objd allocates and populates the arena at start, so that the first put does not wait for the kernel to
allocate memory. When the arena is full, objd evicts the least recently used cache objects and readers' copies, and
spills other objects if it has storage. It spares those that are viewed, pinned by an owner, or still being created. If no room is left, a create waits until its
timeout and then fails with an error that names who holds the memory. *objctl*(1) *status* shows the same
information.

A client may die at any moment. objd then releases its views and discards its unsealed objects, and other
clients are not affected. Objects that are neither in storage nor on another node are lost when objd ends;
*objctl restart* keeps them.

# OPTIONS

*--config* _FILE_
	Read this configuration file instead of /etc/objd/objd.conf. The file must exist, whereas the
	default file is optional.

*--print-config*
	Print the effective value and the source of each setting, and exit.

*--check-config*
	Say what is wrong with the configuration, if anything, and exit.

*--version*
	Print the version, and exit.

*-h*, *--help*
	Print help, and exit.

Every key of *objd.conf*(5) is an option too, with dashes for underscores: *--socket*, *--socket-mode*,
*--access*, *--admin-group*,
*--object-store-memory*, *--huge-pages*, *--huge-pages-reserve*, *--numa-node*, *--objects-max*, *--poll-us*,
*--memory-limit*, *--workers*, *--registered-memory-max*,
*--sessions-max*, *--client-requests-max*, *--client-pins-max*, *--scope-grace-period-s*,
*--stop-timeout-s*,
*--listen*, *--directory*,
*--embedded-directory*, *--directory-listen*, *--node-loss-timeout-s*,
*--etcd*, *--etcd-prefix*, *--etcd-ca-file*, *--etcd-cert-file*, *--etcd-key-file*,
*--tombstone-retention-s*, *--unconfirmed-objects*, *--stale-reads*,
*--port-range*, *--allowed-networks*, *--secret-file*, *--accepted-secret-file*,
*--node-id*, *--net-devices*, *--same-host*,
*--warm-connections*, *--hints-max*, *--failure-domain*, *--pool*, *--transport*,
*--rdma-messages*, *--rdma-device*, *--rdma-address*, *--rdma-pkey*, *--rdma-service-level*, *--rdma-traffic-class*,
*--rdma-relaxed-ordering*, *--rdma-lanes*, *--rdma-timeout*, *--rdma-retries*, *--rdma-mtu*,
*--direct-reads*, *--object-chunk-size*, *--max-bytes-in-flight*,
*--pull-timeout-ms*, *--pull-bandwidth*, *--pull-bandwidth-get*, *--pull-bandwidth-wait*,
*--pull-bandwidth-prefetch*, *--heartbeat-ms*, *--spill-directory*, *--s3-credentials-file*, *--object-spilling-threshold*,
*--object-spilling-low-watermark*, *--min-spilling-size*, *--max-fused-object-count*,
*--local-fs-capacity-threshold*, *--spill-capacity*, *--spill-compression*, *--spill-copies*,
*--spill-scrub-period-s*, *--oom-grace-period-s*,
*--drain-to-disk*, *--spill-is-ephemeral*,
*--fallback-directory*, *--fallback-capacity*, *--state-directory*, *--start-wait-s*,
*--log-level*, *--log-file*.
An option overrides the file, and the file overrides the default.

# SOCKET

objd listens on a Unix socket of type SOCK_SEQPACKET. Every user who may write to the socket file can read
all objects; *access* in *objd.conf*(5) says who may delete them. Clients that open a read-only session receive memory that they
cannot write.

Before Linux 6.16, any client can block objd indefinitely by sending it a network socket that takes long to
close. On such a kernel, admit only trusted users.

objd keeps a lock file, _SOCKET_.lock, beside the socket. It refuses to start if another objd uses the socket,
and it replaces a socket file that a dead objd left behind.

If a logout or a cleaner removes the socket file, objd binds a new one within about four seconds, and logs
*socket_bound_again*, or *socket_lost* if it cannot. While $XDG_RUNTIME_DIR is gone, the default socket moves to
/tmp/objd-_UID_/objd.sock, where clients look too. At its stop, objd removes only its own socket file.

# AS A SERVICE

One objd can serve all users of a machine. The installed *systemd*(1) unit runs it as the user objd. Clients
use its socket, /run/objd/objd.sock, unless they name another socket or run their own objd. Members of the group
objd may connect; *socket_mode* = 0666 admits all users.

```
# systemd-sysusers                      creates the user and the group
# systemctl daemon-reload
# systemctl enable --now objd
# usermod --append --groups objd alice  takes effect at the next login
```

The service reads /etc/objd/objd.conf. The user objd must be able to read *secret_file* and to write to each
*spill_directory*, for example below /var/lib/objd. *systemctl reload objd* sends SIGHUP, and fails if
the file has an error.

The start waits for a late host name, address or mount; see *start_wait_s* in *objd.conf*(5). After any failure but
a wrong configuration, systemd starts objd again every five seconds. /run/objd stays when objd stops, so containers
can keep it mounted.

*systemctl status objd* has a line "Status:" while something is wrong: what the start waits for, why the node is not
connected to its directory (such as a wrong secret), why the last reload failed, or which changed keys need a restart.
Log lines reach the journal with their priority, so *journalctl -u objd -p warning* shows the warnings and errors.

*huge_pages_reserve* needs root. Either run the command that objd logs instead, or set User=root
and CapabilityBoundingSet=CAP_DAC_OVERRIDE with *systemctl edit objd*.

A cluster's directory has its own unit, objdir.service; see *objdir*(8).

# SIGNALS

*SIGTERM*, *SIGINT*
	Shut down cleanly. In a cluster, objd refuses puts and hands the objects that its storage will not keep to
	other nodes, until no bytes have moved for *stop_timeout_s*. Its directory, if it leads, serves other stopping nodes by the same rule.
	It then disconnects its clients, and releases its socket and shared
	memory. It also writes the kept objects, or what *drain_to_disk* says, to storage, and gives that up if storage takes no bytes for 10 minutes.
	A second signal, at least one second later, ends both at once, and the log says how many objects are lost.
	It names each lost kept object as stop_loses_object: up to 100,000, or 1,000 outside a cluster or with a timeout of 0.
	stop_may_lose_object names one with other replicas, if no leader has said whether those live.
	An objd that was started with SIGTERM ignored takes both signals from its parent only.

*SIGHUP*
	Reopen *log_file*. To rotate the log, rename the file and then send the signal. objd also reads the
	configuration file again and applies *log_level*, *unconfirmed_objects*, *stale_reads*, *stop_timeout_s* and all
	*pull_bandwidth* keys. It logs a change of any other key as setting_needs_restart. If the file has an error, no setting changes.

# EXIT STATUS

*0*
	Clean shutdown. That includes a node that drops its own kept objects because it has no storage for them, and either is
	alone, is the last of its cluster, or is set to hand nothing on.

*1*
	objd could not start. The reason is on standard error and in the log. Commonly another objd uses the
	socket, or there is not enough memory for the arena. Also: storage did not answer while objd stopped,
	for 20 s and one more for each GiB of the arena.

*2*
	The options or the configuration file are wrong.

*3*
	objd has shut down, and has given up on kept objects that it was to store or to hand on (stop_gives_up). Or it had
	the only copies of kept objects that were put on other nodes (stop_loses_objects). The log names them, and in a cluster
	*objctl ls --lost* lists them. systemd shows the unit as failed; *systemctl restart* starts it all the same.

# LOG

Each event is one line: time, level, and key=value pairs, of which the first is event=. A change of state is
logged once.

```
2026-11-22T16:00:00.123Z info event=ready socket=/run/objd/objd.sock pid=4711
```

An event gets 20 lines at once, and then one every 3 s. A lasting trouble gets one a minute. The field left_out of the
event's next line, or else a line *lines_left_out*, counts the others. Debug lines have no limit.

A reader that stalls does not stop objd. Up to 1 MiB of lines wait for it; further ones are dropped, errors last, and
counted in *lines_dropped*. An exit or a restart waits up to 1 s for the reader.

These events concern the ports; see *secret_file* and *allowed_networks* in *objd.conf*(5).

*dial_off_route*
	A dial from the address of *listen* got no answer, and the route to that peer leaves from another address. The peer
	may have no route back.

*peer_refused*, *dial_refused*
	objd has refused a peer, or a peer has refused objd. The line names the address and the setting.

*stranger_refused*
	A connection was silent or sent foreign bytes. This is a debug line.

*rdma_bypasses_tunnel*
	*listen* is on a tunnel such as WireGuard, but objects may travel by RDMA, outside of it. Set *transport* = ucx.

# ENVIRONMENT

*OBJD_SOCKET*
	The socket, unless an option or the configuration file sets it.

*XDG_RUNTIME_DIR*
	For users other than root, the default socket is $XDG_RUNTIME_DIR/objd/objd.sock.

*TMPDIR*
	A node with *pool* = on, and without storage or a fallback file, opens an empty, unlinked file for its guests.
	It uses the first of $TMPDIR, /var/tmp, /tmp and its state directory that is writable, and neither in memory nor on NFS.

*NOTIFY_SOCKET*
	Set by *systemd*(1) for services of Type=notify. objd reports when it is ready and when it stops. It extends
	the unit's timeout while it populates a large arena or drains to storage. See *sd_notify*(3).

*OBJD_TRANSPORT_TRACE*
	A file to which objd appends "objd[_PID_] moves objects over _NAME_" when the transport shm, ucx or verbs first carries
	bytes of an object. Unlike the counters, the line outlasts a kill.

*OBJD_AWAIT_PORTS*
	If it is set, the pause of a restart lasts until the RDMA ports are open, also with *transport* = auto, so no read
	goes over TCP meanwhile. objrun sets it.

*OBJD_RDMA_WAIT_MS*
	With *transport* = auto, how long the first reads from a node wait for its RDMA path before they use TCP. With 0 they
	wait until the path is up or has failed, which can take seconds. Default: 100.

*NCCL_IB_TC*, *NCCL_IB_SL*, *NCCL_CONF_FILE*
	They give the defaults of *rdma_traffic_class* and *rdma_service_level*; see *objd.conf*(5).

*OBJD_WARNING_SOCKET*
	The path of a Unix datagram socket, set by *objrun*(1) and by Python's objd.start(). With transport = auto on a host
	that has an RDMA device, objd sends one text there when it first has to read over TCP. It has the cause and the fix.

*UCX_*\*
	UCX reads its variables as usual, with the exceptions below. objd logs each variable that it ignores as
	ucx_variable_ignored, and the others with UCX's version as ucx_settings. It ignores a value that UCX
	does not start with, or that would keep this node from connecting to others.

*UCX_NET_DEVICES*
	Used if *net_devices* is empty and the list has the interface of *listen*.

*UCX_TLS*, *UCX_CM_USE_ALL_DEVICES*
	Ignored. objd uses UCX only over TCP, and has its own code for RDMA and shared memory.

# FILES

/etc/objd/objd.conf
	Configuration, see *objd.conf*(5).

/run/objd/objd.sock
	The socket of the machine-wide objd, which root or the service runs.

/var/lib/objd
	The service's own folder, suitable for *spill_directory*.

~/.config/objd/secret, or for root /etc/objd/secret
	The default secret, which the first start makes; see *secret_file* in *objd.conf*(5).

~/.local/state/objd
	The default place of objd.journal, objd.decisions and objd.node, which outlive a restart; see
	*state_directory* in *objd.conf*(5).

objd.state
	In a spill directory: its id, and the place of its journal.

objd.mount-_NUMBER_
	The mount point of a spill directory, see *spill_directory* in *objd.conf*(5).

# EXAMPLES

Start a private daemon:

```
$ objd --config /dev/null --socket ~/try.sock --object-store-memory 1G &
$ OBJD_SOCKET=~/try.sock objctl status
```

# SEE ALSO

*objd.conf*(5), *objctl*(1), *objbench*(1), *libobj*(3)
