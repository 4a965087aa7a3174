objd(8)
; SPDX-License-Identifier: Apache-2.0

# NAME

objd - object store of one node, in shared memory

# SYNOPSIS

*objd* [*--config* _FILE_] [*--print-config*] [*--KEY* _VALUE_]...

# DESCRIPTION

*objd* keeps immutable objects in one piece of shared memory, the arena, for the processes of its node.
They reach it through *libobj*(3): a process maps the arena and reads an object in place, without a
copy, and if the object is there also without a message to objd.

The arena is allocated and filled in at start, so that the first put is as fast as any later one. When
it is full, objd evicts the least recently used objects that nobody holds. Objects that are viewed, are
pinned by an owner or are still being created stay; if they leave no room, a create waits as long as its
caller allows, and then fails naming who holds the memory. *objctl*(1) *status* shows the same.

A client that dies, at whatever instant, loses its views and its unsealed objects, and costs nobody
else anything. Without *spill_directory* all objects are gone when objd ends.

# OPTIONS

*--config* _FILE_
	Read this configuration file instead of /etc/objd/objd.conf. It must exist; the default one need
	not.

*--print-config*
	Print each value that would be in force and where it comes from, and exit.

*--version*
	Print the version, and exit.

*-h*, *--help*
	Print help, and exit.

Every key of *objd.conf*(5) is an option too, with dashes for underscores: *--socket*, *--socket-mode*,
*--object-store-memory*, *--huge-pages*, *--huge-pages-reserve*, *--objects-max*, *--poll-us*,
*--sessions-max*, *--client-requests-max*, *--client-pins-max*, *--listen*, *--directory*,
*--embedded-directory*, *--directory-listen*, *--secret-file*, *--node-id*, *--net-devices*, *--same-host*,
*--ucx-transports*, *--warm-connections*, *--transport*,
*--rdma-device*, *--rdma-traffic-class*, *--object-chunk-size*, *--max-bytes-in-flight*,
*--pull-timeout-ms*, *--pull-bandwidth*, *--pull-bandwidth-get*, *--pull-bandwidth-wait*,
*--pull-bandwidth-prefetch*, *--heartbeat-ms*, *--spill-directory*, *--s3-credentials-file*, *--object-spilling-threshold*,
*--object-spilling-low-watermark*, *--min-spilling-size*, *--max-fused-object-count*,
*--local-fs-capacity-threshold*, *--spill-compression*, *--spill-copies*, *--oom-grace-period-s*,
*--drain-to-disk*, *--fallback-directory*, *--fallback-capacity*, *--log-level*, *--log-file*. An option goes before the file, and the file before the default.

# SOCKET

objd listens on a Unix socket of type SOCK_SEQPACKET. Whoever may write to the socket file, by its mode,
is a full client: there are no rights on single objects. Clients that open read-only get memory that
they cannot write.

Before Linux 6.16 who may connect can also stop objd for as long as he likes, by sending it a network connection
that takes long to close: on such a kernel let only those in who may do that.

Beside the socket lies a lock file, _SOCKET_.lock. A second objd on the same socket is refused; a socket
file that a dead objd left behind is replaced.

# AS A SERVICE

One objd can serve all users of a machine. What is installed has a unit for *systemd*(1), which runs it as
the user objd. Clients find its socket, /run/objd/objd.sock, where they run no objd of their own and name no
other. Members of the group objd may connect; *socket_mode* = 0666 lets everybody in.

```
# systemd-sysusers                      makes the user and the group
# systemctl daemon-reload
# systemctl enable --now objd
# usermod --append --groups objd alice  from alice's next login on
```

It reads /etc/objd/objd.conf. The user objd must be able to read *secret_file* and to write to each
*spill_directory*, for which /var/lib/objd is a place. *systemctl reload objd* sends SIGHUP.
*huge_pages_reserve* needs root: set vm.nr_overcommit_hugepages by *sysctl*(8) instead, or User=root and
CapabilityBoundingSet=CAP_NET_ADMIN CAP_DAC_OVERRIDE by *systemctl edit objd*. The directory of a
cluster has a unit too, objdir.service: see *objdir*(8).

# SIGNALS

*SIGTERM*, *SIGINT*
	End in order: no more clients are admitted, those that are connected see the connection end, socket
	and shared memory are given back. With *drain_to_disk* what only memory holds is then written to
	storage, which can take minutes; another signal after a second or more cuts that short, and the log
	says how many objects are lost. The exit status is 0.

*SIGHUP*
	Open *log_file* anew, as is wanted after a rotation: rename the file, then send the signal. Read the
	configuration file again, and take over *log_level* and every *pull_bandwidth*. A change of another key
	is logged as setting_needs_restart and waits for that. If the file is wrong, no setting changes.

# EXIT STATUS

*0*
	Ended in order.

*1*
	It could not start; the reason is on standard error and in the log. Common ones: another objd has
	the socket, or the memory for the arena is not to be had.

*2*
	The options or the configuration file are wrong.

# LOG

One line an event: time, level, and key=value pairs, beginning with event=. State changes are logged
once.

```
2026-11-22T16:00:00.123Z info event=ready socket=/run/objd/objd.sock pid=4711
```

# ENVIRONMENT

*OBJD_SOCKET*
	The socket, if neither option nor file says otherwise.

*XDG_RUNTIME_DIR*
	The socket is $XDG_RUNTIME_DIR/objd/objd.sock for users other than root, where nothing else is said.

*NOTIFY_SOCKET*
	Set by *systemd*(1) for services of Type=notify: objd tells it when it is ready for clients and
	when it stops, and asks for more time than the unit allows where a large arena is filled at the start
	or much is written at the end. See *sd_notify*(3).

*UCX_*\*
	UCX reads its variables as usual, with the exceptions below. objd logs each variable that it ignores as
	ucx_variable_ignored, and the others with UCX's version as ucx_settings. It ignores a value that UCX
	does not start with, or that would keep this node from connecting to others.

*UCX_NET_DEVICES*
	Used if *net_devices* is empty and the list has the interface of *listen*.

*UCX_TLS*
	Used if *ucx_transports* is empty, the list allows tcp, and UCX_CM_USE_ALL_DEVICES is y.

*UCX_CM_USE_ALL_DEVICES*
	objd's default is n, unless *ucx_transports* names more than TCP. All nodes and directories must have
	the same value. An objd or objdir that logs no ucx_settings line uses y, and UCX aborts a node with n that
	connects to it. So upgrade all of them at once, or start the upgraded ones with UCX_CM_USE_ALL_DEVICES=y.

# FILES

/etc/objd/objd.conf
	Configuration, see *objd.conf*(5).

/run/objd/objd.sock
	The socket of the machine's objd, which root or the service runs.

/var/lib/objd
	Belongs to the service; a place for *spill_directory*.

# EXAMPLES

A daemon of one's own, for a try:

```
$ objd --config /dev/null --socket /tmp/try.sock --object-store-memory 1G &
$ OBJD_SOCKET=/tmp/try.sock objctl status
```

# SEE ALSO

*objd.conf*(5), *objctl*(1), *objbench*(1), *libobj*(3)
