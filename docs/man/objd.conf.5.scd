objd.conf(5)
; SPDX-License-Identifier: Apache-2.0

# NAME

objd.conf - configuration of the object store daemon

# SYNOPSIS

/etc/objd/objd.conf

# DESCRIPTION

*objd*(8) reads this file at start, or the one that *--config* names. The file is UTF-8 text of at most 1 MiB,
with any line ending. Each line is _key_ = _value_. A key may have upper-case letters, and dashes for
underscores. There are no sections, and each key may appear only once; lists use commas. An unknown key or an
invalid value stops objd from starting, with a message that names the line and the cause.

A line that begins with *#* or *;* is a comment, and so is the rest of a line from a *#* or *;* that follows a
blank. A value may be quoted, and must be if it contains such a character. The exception is a path such as
_/a ;b_, where text follows the *;* directly: objd takes all of it as the path, and prints a warning.
It also warns if a comment after *;* reads as a further item of a list.

Every key is also an option of objd, with dashes for underscores. An option overrides the file.
*objd --print-config* shows the effective value and the source of each setting.

# VALUES

objd, objdir, objctl and objbench read sizes, lists, booleans and choices in the same way. Letter case does not
matter in units, booleans and choices.

_SIZE_
	A number of bytes, or a number with a unit from K to E. Every unit is a power of 1024, however it is
	spelled: 4G, 4g, 4Gi, 4GB and 4 GiB are the same. Decimals need a point and a unit: 1.5G. A bandwidth
	may end in /s; it may not end in a lower-case b, which often means bits.

_COUNT_, _NUMBER_, times
	A whole number without a unit. In objd and objdir its digits may be grouped: 1_000_000, 1,048,576.

_BOOL_
	true, yes, on or 1; false, no, off or 0. Where a key offers *off* or *none*, false selects it.

Shares
	0.8, 80% or 80 %.

Lists
	Items are separated by commas. Blanks around a comma, and a comma at the end, are ignored.

# KEYS

*socket* = _PATH_
	The Unix socket on which clients connect. objd creates its folder if necessary. Default: $OBJD_SOCKET;
	else /run/objd/objd.sock for root; else $XDG_RUNTIME_DIR/objd/objd.sock; else /tmp/objd-_UID_/objd.sock.
	Clients search the same places, and use /run/objd if their user runs no objd.

	In the last two places the folder must be private: objd refuses to start if another user owns it or may
	write to it. Choose another path for an objd that several users share.

*socket_mode* = _MODE_
	The octal mode of the socket file. Users who may write to it may connect. Its group is that of objd.
	Default: 0600, and for /run/objd/objd.sock 0660.

*access* = *all* | *owner*
	With *all*, every client may do everything. With *owner*, only the user who made an object or scope, or an
	administrator, may delete, replace or unpin the object, or change or end the scope. Only an administrator may
	drain, forget or restart a node. Everybody may still read all objects. Each node applies its own setting to
	its clients. The rule prevents mistakes, but stops no attacker. Default: all; a new installation of the Debian
	package sets owner.

*admin_group* = _GROUP_
	The name or number of a group whose members are administrators, as root and the user of objd always are.
	Default: none.

*memory_limit* = auto | _SIZE_ | _N_%
	The limit on all memory of objd: the arena, the object table, names, the records of spilled objects, and
	a directory that it runs. Near the limit objd evicts the coldest objects that it may drop, and the records of
	cache objects. If there are none, puts fail with OBJ_ENOMEM and a message that names this key. Gets and
	deletes go on, and no kept object is dropped. The limit of a node that runs a directory has the same effect
	on all nodes. objd refuses to start unless the limit leaves 32 MiB beside arena and table.

	*auto* is the limit of objd's control group (the lesser of memory.max and memory.high), or else the machine's
	memory. Like that limit, it counts an arena from the kernel's pool of huge pages only if the control groups are
	mounted with memory_hugetlb_accounting. The segments and registered buffers of clients do not count.
	Default: auto.

*object_store_memory* = _SIZE_ | _N_%
	The size of the arena, in bytes or as a share of the machine's memory (or of the control group's limit
	or *memory_limit*, if that is less). objd rounds it to whole pages and allocates it at start, and refuses to start if the
	memory is not available; clean page cache counts as available. With storage, objd takes a sixteenth more, at most 256 MiB, as a reserve for
	restores. Default: 30%.

*huge_pages* = auto | off | transparent | 2M | 1G
	The arena's page size. Huge pages speed up access by processes, disks and network cards. *2M* and *1G*
	come from the kernel's pool (/sys/kernel/mm/hugepages). *transparent* needs no pool, and from Linux 6.1 on no setting
	and no privilege. *auto* takes the best available kind. It avoids the pool if *socket_mode* admits all
	users, because a writing client can damage such pages in a way that kills objd and other clients. *off*
	keeps the arena on the kernel's base pages. Default: auto.

	If a kind that is named here is not available, objd takes the next smaller one and logs a warning with the
	fix. *auto* warns only with verbs, of any small page. *objctl status* shows what the arena got.

*huge_pages_reserve* = true | false
	Whether objd may enlarge the kernel's pool of huge pages itself (nr_overcommit_hugepages); this
	needs root. Default: false.

*numa_node* = auto | off | _NUMBER_
	The NUMA node that the arena prefers, and on whose CPUs the reactor thread runs, within the inherited
	affinity. *auto* takes the node of the RDMA ports that verbs uses. If they are on several nodes, it spreads
	the arena over those in large regions and leaves the thread alone. Without verbs, or with an inherited memory policy, it
	changes nothing. objd warns and goes on if the node is too small or the kernel refuses; it does not start if
	the host lacks the node. Default: auto.

*objects_max* = _COUNT_
	The capacity of the object table, at most 10000000. Each entry takes up to 80 bytes of shared memory, used or
	not. Default: 1048576, or one for each 384 bytes that the arena leaves of *memory_limit*, if that is less.

*poll_us* = _MICROSECONDS_
	How long objd polls for further requests before it sleeps; 0 sleeps at once. A polling objd answers in a
	few microseconds, whereas a sleeping one must first be woken. objd polls less when requests are further
	apart than this, and hardly at all while a compute-bound program shares its CPU. The setting also
	applies to an embedded directory. Default: 200.

*workers* = *auto* | _COUNT_
	How many threads may move bytes beside the core, which is the thread that serves requests. They send and
	receive large reads over TCP, and copy from daemons on the same host. They start when they are first
	needed, and sleep while they have no work. With 0 the core does this work itself. At most 256.

	*auto* is the number of CPUs that objd may use, up to 8, and 0 if that is one CPU. The affinity mask and
	the CPU quota of objd's control group count. Calls that wait for a device or a server get threads of
	their own, whatever this setting is. Default: auto.

*sessions_max* = _COUNT_
	The maximum number of connected clients. Default: 1024.

	Each client takes five of objd's open files. objd keeps 128 for itself; with storage or in a cluster it
	keeps a quarter of its limit if that is more. It refuses clients that would not fit beside these, and
	warns at start if fewer than *sessions_max* fit.

*client_requests_max* = _COUNT_
	The largest limit on operations in flight that a client may request when it connects: a power of two
	from 16 to 65536. Default: 65536.

*client_pins_max* = _COUNT_
	The largest limit on simultaneous views that a client may request when it connects, up to 1048576. objd
	scans the views of all clients whenever it needs memory. It therefore also limits their sum, to
	_sessions_max_ times 16384 or to this value, whichever is more. Default: 65536.

*registered_memory_max* = _SIZE_ | _PERCENT_%
	The limit on the registered buffers of all clients together (*obj_alloc*() and *obj_register*() in
	*libobj*(3)). The clients own this memory, and objd maps it and locks it for its RDMA ports. 0 refuses
	all buffers. A percentage is a share of the host's memory, also in a container. Default: 50%.

*scope_grace_period_s* = _SECONDS_
	How long a scope's objects stay after its last member has gone, up to a year. It applies to the scopes
	that are started on this node without a grace period of their own. Default: 30.

*listen* = _HOST_:_PORT_
	The address at which other nodes reach this one. Port 0 takes a free port, which *objctl status* shows.
	Default: empty. The node is then standalone and opens no port.

	So that all hosts can share one file, _HOST_ may be a network interface, as in _ib0:7461_, or a subnet, as in
	_10.0.0.0/24:7461_ or _[fd00::/64]:7461_. objd then takes this machine's address there. Of several it prefers, in
	this order: one on a running interface, one that leads to a directory, one outside of 169.254.0.0/16, one that is
	not on _lo_, and IPv4. It waits for an address for *start_wait_s*.

	objd refuses 0.0.0.0 and [::], because it announces this address to other nodes. It also refuses a name
	other than localhost that resolves to a loopback address; Debian maps a machine's own name to 127.0.1.1
	in /etc/hosts. All nodes and directories must use IPv4, or all must use global IPv6 addresses. A name
	with both kinds means the IPv4 address.

	objd listens on further ports; see *port_range* and *allowed_networks*.

*port_range* = _FIRST_-_LAST_
	The TCP ports for all listeners whose port no setting names, or names as 0. objd takes them from the top: one for
	UCX's data, one for large reads, and one more if it runs a directory. *objctl restart* needs as many again.
	The ports of *listen* and *directory_listen* may lie in the range or outside of it. objd refuses to start if too
	few are free. Choose a range outside of net.ipv4.ip_local_port_range, such as 7461-7476. The key overrides
	UCX_TCP_PORT_RANGE. Default: empty; the kernel chooses at each start.

*allowed_networks* = _SUBNET_[,_SUBNET_...]
	Subnets or addresses, such as _10.0.0.0/24_. On all its TCP ports, objd refuses a connection from another address
	after accepting it, and logs *peer_refused*. List the addresses of all nodes and directories, and this node's own.
	Loopback is no exception. The key needs no privilege, and does not limit RDMA. Default: empty, all addresses.

*directory* = _HOST_:_PORT_[,_HOST_:_PORT_...]
	The address of the cluster's directory. Up to seven may be listed, in the same order on all nodes. Each
	of them knows all objects, and gets work as long as one is running. Puts, deletes and
	scopes need the leader: the first of the list, or with *etcd* any of them. Default: empty. This
	objd then runs the only directory, in a separate thread.

*directory_listen* = _HOST_:_PORT_
	The address of the directory that this objd runs. If *directory* is set, this must be one of its
	entries, and by default objd runs no directory. Otherwise the default is the host of *listen* with the
	next port.

	_HOST_ may be an interface or a subnet, as for *listen*. If *directory* is set, only the hosts whose address
	is in that list then run a directory.

*embedded_directory* = _BOOL_
	Makes this objd run a directory. It does so anyway if *directory* is empty or *directory_listen* is set.
	The option *--embedded-directory* needs no value. Default: false.

*etcd* = _URL_[,_URL_...]
	For the directory that this objd runs: the client URLs of the members of an etcd 3.4 or later, as
	http://_HOST_:_PORT_ or https://_HOST_:_PORT_. etcd then elects the leader among the directories and
	keeps its decisions. Give all directories the same etcd; a node that runs none ignores the key. While etcd
	is away, the directory logs *etcd_failed* and nobody leads. objd uses no proxy for etcd, and cannot log in
	as one of its users. It compacts etcd's history unless etcd has other keys as well. Default: empty. The
	decisions are then in a file; see *state_directory*.

*etcd_prefix* = _NAME_
	The beginning of this cluster's keys in etcd. Clusters that share an etcd need different ones. A missing
	slash at the end is added. The keys include a fingerprint of the secret. A directory may lead if that is the one of
	*secret_file* or of *accepted_secret_file*, and then writes the first. Otherwise it logs *etcd_prefix_taken*,
	with the command that replaces the fingerprint. Default: /objd/.

*etcd_ca_file* = _PATH_
	With https: a PEM file with the authorities that etcd's certificates must be signed by. Default: empty,
	those of the system.

*etcd_cert_file*, *etcd_key_file* = _PATH_
	With https: PEM files with the client certificate that the directory shows, and with its private key. The
	key may be in the first file. Default: empty, no certificate.

*tombstone_retention_s* = _SECONDS_
	For the directory that this objd runs: how long it keeps a lost node as a member, with the deletes that
	the node misses. It keeps at most a million, and fewer if they would take more than a quarter of its memory.
	Only the time for which a leader and a node run counts. Default: 604800, which is 7 days.

*unconfirmed_objects* = withhold | serve | drop
	What this node does with objects that may have been deleted while it was away. After a restart, a node of
	a cluster withholds its stored objects until the leader has told it the deletes that it missed. If it had
	left or was forgotten, or if those deletes have expired, it withholds all objects that no other node has, in
	memory too, and logs *unconfirmed_objects_withheld*. *serve* accepts them, deleted or not, and with *stale_reads* = allow
	it needs no leader. *drop* removes the objects that no other node has. A reload applies a change; set the key back
	afterwards. Default: withhold.

	A node also withholds an object whose name another put has taken while the node was away, unless the leader had
	listed it as lost: then that put has replaced it. *objctl doctor* on that node names it. Start the node alone to read
	that value, or delete the name, which removes both puts.

*stale_reads* = refuse | allow
	Whether this node serves its clients without a lease. The leader renews a node's lease every second, and it lasts
	almost *node_loss_timeout_s*. A node without one may have missed a delete or a replace, so its reads wait until
	their timeout. With *allow* it serves what it has, and asks any directory where other objects are. It may then
	return a value that was deleted or replaced. A reload applies a change. Default: refuse.

*node_loss_timeout_s* = _SECONDS_
	For the directory that this objd runs: a node that is silent for this long is lost. Its replicas are
	restored elsewhere, its members leave their scopes, and kept objects that only it held are reported as
	lost. It is also the length of a node's lease, so deletes and replaces wait that long for a silent holder, and
	gets outlast the leader for that long. Choose more than the longest pause of a live node, and than a failover.
	*objctl restart* gets 30 s more. Default: 10.

*secret_file* = _PATH_
	A file whose content is the cluster's shared secret, of 16 to 4096 bytes without the line ends at its end. objd
	refuses peers that do not know it. Traffic is not encrypted, so *listen* must be on a trusted network. objd
	refuses a file that everybody may read or write. It reads the file at its start and at *objctl restart*. If the
	content has changed since, a reload and *objctl doctor* warn.

	The default, also for an empty value, is _objd/secret_ in $XDG_CONFIG_HOME. Without that variable it is
	/etc/objd/secret for root, and ~/.config/objd/secret for other users. The first start with *listen* makes this
	file, with mode 0600. Hosts that share the home thus share the secret; copy the file to any other host before you
	start objd there. objd refuses the default file if the group or others may read it, or write to it or its folder.

*accepted_secret_file* = _PATH_
	A file with a second secret, under the same rules. objd proves the one in *secret_file*, and accepts peers that
	prove either. Three rounds of restarts of all nodes and directories change the secret of a running cluster: name
	the new secret here, swap the two, and remove this key. Default: empty, no second secret.

*node_id* = _NUMBER_
	The number of this node. It must be unique in the cluster and on shared storage, and the directory
	refuses a number that a live node has. With 0, a node of a cluster chooses one at its first start and keeps
	it in _objd.node_, in *state_directory* and in its local spill directories. It lasts when the address changes.
	A copy of that file does not count. A
	node with shared storage chooses by its address, so set the number if it gets the former address of
	another node. A standalone node derives it from /etc/machine-id and *socket*. If /etc/machine-id is empty,
	as in containers, it needs an explicit number to use shared folders and buckets. Default: 0.

*net_devices* = _NAMES_
	The devices that UCX may use, with commas. objd adds the interface of *listen*. UCX opens a port on each of them.
	_all_ names every device. Default: empty, the interfaces of *listen* and of the routes to the directories. If a
	directory has no address or route at the start, objd takes up to eight running interfaces.
	With IPv6, empty means the interface of *listen* alone.

*transport* = auto | verbs | ucx
	The transport for reads from other nodes. *verbs* uses only one-sided RDMA: a read fails where that does
	not work, and objd refuses to start without a usable port. *ucx* uses TCP.
	*auto* uses verbs for each node that has it and answers a probe read, and UCX for the
	others. objd logs the choice, and *objctl nodes* shows it. Default: auto.

*direct_reads* = all | tcp | off
	Whether clients read byte ranges straight from other nodes, over connections that objd makes for them.
	A node applies it both to its own clients and to those of other nodes. With *all*, a client reads by
	RDMA where objd does, which lets its user read the whole arena of that node. With *tcp* it always
	reads over TCP. No client reads directly while *pull_bandwidth* or *pull_bandwidth_get* is set on its
	node. Default: all.

*same_host* = auto | off
	Whether, with transport = auto, daemons on one host read objects directly from each other's memory. They
	exchange read-only descriptors of their memory if they know the cluster's secret and run as the same
	user. With off, this node uses only the network and does not share its memory. Default: auto.

*warm_connections* = _COUNT_
	The number of nodes to which this one connects in advance, so that a first read need not wait for a
	connection. objd connects to a few nodes a second from its start on. It finds new nodes within seconds,
	or within a minute once it knows enough. In a large cluster it chooses those whose numbers follow its own, and
	connects to the others on demand. At most 256; 0 disables it. Default: 64.

*hints_max* = auto | _COUNT_
	For how many objects of other nodes this node remembers the holder, so that reads need not ask the
	directory. Give twice the number of objects that the node reads; *objctl status* shows how often hints were
	right. Each takes 8 bytes of *memory_limit*, and 0 turns hints off. Default: auto, which is four times
	*objects_max*, from 262,144 to 2,097,152, and less under a tight *memory_limit*.

*failure_domain* = _NAME_
	The rack, zone or host that this node shares with others that may fail together with it. The replicas
	of an object go to different domains as far as there are any with room. At most 63 bytes. Default:
	empty, which makes this node a domain of its own.

*pool* = *on* | *give* | *off*
	With *on*, a node that lacks room hands its least recently used objects to nodes with free memory or
	with colder objects, and takes theirs. Cache objects move ahead of need and before they are spilled,
	and kept ones only for a put or get that would fail. An object
	that has moved depends on its new node. Kept objects of other nodes leave a quarter of the arena to
	this node's clients, and go to storage or a file when those need more. That is the fallback file, or else
	one under _TMPDIR_ (see *objd*(8)), which holds only them, each rounded up to 4 KiB. It leaves 5% of its
	disk free, or 4 GiB if that is less. With *give* a node takes none, which suits one that may vanish. With *off* it
	neither gives nor takes, not even when it stops. Default: on.

*stop_timeout_s* = _SECONDS_
	How long a stopping node goes on without progress, up to a day. The time counts from the last bytes that another node or its
	storage has taken, also amid a large object. It offers other nodes the objects in memory that
	its storage will not keep: kept ones first, and then cache objects while free memory lasts. For kept ones it waits
	for an absent leader or a silent node, but not for room. 0 hands nothing on, and *objrun* sets that. A drained node uses this
	time, and at least 3 s, to erase what other nodes confirm. A reload applies a change. Default: 20.

*rdma_messages* = auto | off
	With *auto*, a busy connection to a node or a directory sends its messages by RDMA if both ends can, and
	returns to TCP at any fault. It may differ between nodes. *transport* = ucx implies off, and so does a
	*listen* address on a tunnel. Default: auto.

*rdma_device* = _PORTS_
	The RDMA ports for verbs: _mlx5_0_, _mlx5_0:1_, up to 16 with commas, or *all*. objd registers its
	memory with each, and pairs ports of the same name on two nodes. It uses a port that is down at the
	start, or whose device is absent, as soon as it is up. *all* means the cards that are there at the start,
	or else the first that comes; those slower than the fastest are spares. Empty or *auto*: all of the fastest ports, as
	far as the limit of locked memory allows, and the port of *listen* as a spare. InfiniBand goes before RoCE of
	the same speed. The port with the address of *listen* is the first, and then the lowest PCI address. Default: empty.

	Letter case does not matter. A name that no device has is a prefix, such as _mlx5_, but _mlx5_1_ never
	means _mlx5_10_. A name may have a shell's wildcards, as in mlx5\_[0-3]. A list that begins with ^
	means all ports except those, as in NCCL_IB_HCA. These forms choose among the cards as *all* does.
	objd refuses the name of a network interface, an address, and *off*; *transport* = ucx turns RDMA off.

*rdma_address* = _SUBNET_
	objd uses only RoCE addresses in this subnet, such as _10.1.0.0/16_, and prefers a port that has one.
	It has no effect on InfiniBand ports. Empty: any address. Default: empty.

*rdma_pkey* = _KEY_
	The InfiniBand partition, by its key in hexadecimal, such as _0x8001_. The membership bit is ignored.
	*auto* takes the first key of the port with full membership. Default: auto.

*rdma_service_level* = _NUMBER_
	The InfiniBand service level, 0 to 15. On RoCE it is the Ethernet priority, 0 to 7, which the driver
	irdma ignores. *auto* takes the site's NCCL_IB_SL, or else its UCX_IB_SL, or else 0. objd looks for
	them in its environment, then in $NCCL_CONF_FILE or else ~/.nccl.conf, and then in /etc/nccl.conf.
	Default: auto.

*rdma_traffic_class* = _NUMBER_
	The traffic class of RoCEv2 packets, 0 to 255: the DSCP times four. On a network with priority flow
	control it must name the lossless class. *auto* takes the class that is set for the port in
	sysfs, or else NCCL_IB_TC or UCX_IB_TRAFFIC_CLASS from the same places as the service level, or else 0.
	Default: auto.

*rdma_relaxed_ordering* = _BOOL_
	Lets the card reorder its PCIe accesses to the arena, which is faster on many hosts. Default: true.

*rdma_lanes* = _COUNT_
	How many queue pairs this node opens on each port to each node that it reads from, 1 to 16. The node opens
	one on each spare port, one more for small reads, and at most 31 in all. Default: 2.

*rdma_mtu* = _BYTES_
	The largest RDMA packet: 256, 512, 1024, 2048 or 4096. With *auto*, each queue pair starts at the MTU of
	its ports, and halves it while full packets are lost. Each step takes about 2 s and logs
	*verbs_mtu_lowered*; the setting saves them. Default: auto.

*rdma_timeout* = _EXPONENT_
	A queue pair resends after 4.096 us times two to this power, 8 to 22. The drivers irdma and erdma ignore
	it. Default: 16, which is 0.27 s.

*rdma_retries* = _COUNT_
	How often a queue pair resends before it fails, 0 to 7. Soft-RoCE takes 7 as "for ever". Default: 6.

*object_chunk_size* = _SIZE_
	The size of one read, from 4K to 1G. It is also the unit of retries and of striping an object over
	several sources. Default: 1M.

*max_bytes_in_flight* = _SIZE_
	The maximum total size of the outstanding reads of this node's pulls. Byte ranges do not count, and neither
	do the fetches of a replace's staged copies. Default: 256M.

*pull_timeout_ms* = _MILLISECONDS_
	A pull or a read of byte ranges switches to another source if one delivers nothing for this long, and the
	fetch of a replica gives up. An RDMA read counts as delivering until its queue pair fails, or until even
	64 kbit/s would have completed it. Default: 10000.

*pull_bandwidth* = _SIZE_
	The limit in bytes per second for all pulls to this node together, including byte ranges that it reads
	from other nodes; 0 means no limit. Default: 0.

*pull_bandwidth_get*, *pull_bandwidth_wait*, *pull_bandwidth_prefetch* = _SIZE_
	The same limit for one class of pulls: those for gets and byte ranges, those for *obj_wait*(), replicated puts and the
	kept objects of a node that stops, and those for prefetches, pushes, repairs and drains. A pull that serves several requests has the most urgent of their classes. Default: 0.

*heartbeat_ms* = _MILLISECONDS_
	The interval of this node's heartbeats. Peers consider it dead after four intervals of silence. The
	interval grows by this value for each 1000 connections. It is 30 s between two nodes that have had no
	work with each other for 5 s, until there is some again. Nodes may have different values. Default: 200.

*spill_directory* = _PATH_[?shared=_BOOL_][,_PATH_...]
	Existing folders for objects that leave memory. objd writes an object there before it evicts it, restores
	it on demand, and finds it again after a restart with the same folders. Each folder belongs to one objd.
	All folders receive data; objd skips and reports one that fails. Default: empty. There is then no
	storage, and objd discards the least recently used objects when memory runs short.

	objd remembers the mount point of each folder's file system. While nothing is mounted there, objd leaves the
	folder out, and does not start if it has no other. A new disk at that mount point is used at once. To use the
	folder without a disk of its own, remove the file that the message names. That file is in *state_directory*,
	or beside the socket if that folder is on the same file system. A start without one of the last run's folders, or
	with a new disk in its place, counts as one after a crash.

	With storage, objd reserves an additional sixteenth of the arena, at most 256 MiB, for restores. While
	the folders are full and memory holds only unspilled objects, an object larger than this reserve can
	be restored only with *fallback_directory*, or after other objects are deleted.

	*?shared=true* after a path marks a folder that all nodes share, on NFS or a parallel file system. Each
	node writes its own files there and can restore the objects of any other, even a dead one. The path may
	differ between nodes, but objd must run as the same user on all. Give such nodes a fixed *node_id* or
	address, so that they find their own files after a restart.

	An entry can also be a bucket, *s3://*_BUCKET_/_PREFIX_. Parameters follow a *?* and are joined by *&*:
	*region=*_REGION_, *endpoint=http*[*s*]*://*_HOST_[:_PORT_][/_PATH_] for servers other than AWS (an IPv6
	address goes in brackets), *addressing=path* or *virtual*, and *profile=*_NAME_. objd refuses a user or
	password in the URL or in an endpoint; the keys go into *s3_credentials_file* or the environment.

	objd uses the folders first, whatever the order of the list, and the bucket when they are full, failing
	or missing. Nodes with different values of *node_id* can share a bucket and prefix. A node needs the same
	*node_id* after a restart to find its objects. If a bucket is unreachable at start and there is other
	storage, objd retries at intervals of up to 30 s, and offers the bucket's objects once it answers.

	objd renews a small lock key in the bucket every 30 s. A second objd with the same *node_id* logs
	*s3_bucket_locked* and leaves the bucket alone. After a crash, an objd with another host name or socket waits
	up to two minutes for the bucket's objects.

	The credentials need the permissions *s3:ListBucket* and *s3:ListBucketMultipartUploads* on the bucket, and
	*s3:GetObject*, *s3:PutObject*, *s3:DeleteObject* and *s3:AbortMultipartUpload* on its content. objd also
	works without *s3:ListBucketMultipartUploads*, but uploads that a crash interrupted then stay until a
	lifecycle rule expires them.

	Without *region=*, objd takes the first of AWS_REGION, AWS_DEFAULT_REGION, the profile's *region* in the
	AWS config file (AWS_CONFIG_FILE, or ~/.aws/config) and us-east-1. It changes the region if the server
	asks for another one.

	Without *endpoint=*, objd takes the first of AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, the *endpoint_url* for
	s3 in the profile's *services* section, the profile's own *endpoint_url*, and AWS's server for the region.
	AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true leaves only the last. With *s3_credentials_file*, an endpoint in
	the config file counts only if AWS_CONFIG_FILE or the name of the profile is given. The log line
	*s3_settings* says where keys, region and endpoint came from.

	In a bucket with versioning a delete frees no space, and objd warns once. Give such a bucket a lifecycle
	rule with *NoncurrentVersionExpiration* and *ExpiredObjectDeleteMarker*. If a bucket demands checksums, as
	one with Object Lock does, objd sends Content-MD5, which costs CPU time.

	objd does not support directory buckets (S3 Express); use a general purpose bucket. It does not choose
	FIPS or dual-stack servers; name them with *endpoint=*.

*s3_credentials_file* = _PATH_
	A credentials file in the syntax of AWS's tools, with the keys for buckets. objd reads the section that
	*profile=* names; else *[default]*; and if that has no keys, the section that AWS_PROFILE names.
	Default: none.

	Without this file objd takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN from its
	environment. If they are not set, or the bucket has *profile=*, it looks for the profile in the shared
	credentials file (AWS_SHARED_CREDENTIALS_FILE, or ~/.aws/credentials) and then in the config file. The
	profile is the first of *profile=*, AWS_PROFILE, AWS_DEFAULT_PROFILE and *default*.

	objd reads the file of keys again when the server refuses them. It refuses a credentials or config file
	above 1 MiB. AWS_CA_BUNDLE can name a file of certificates to trust; *ca_bundle* and the config file's
	other settings are not read.

	objd does not support instance or pod roles, *role_arn*, single sign-on or *credential_process*. Have
	another program write their keys to this file and renew them there.

*object_spilling_threshold* = _SHARE_
	objd starts to spill, coldest objects first, when objects that exist only in memory exceed this share of
	the arena. The same share applies to the *objects_max* slots of the object table. Default: 0.8.

*object_spilling_low_watermark* = _SHARE_
	The share at which that spilling stops. It must not exceed *object_spilling_threshold*. Default: 0.7, or
	the threshold if that is less.

*min_spilling_size* = _SIZE_
	The smallest amount that objd spills because of the threshold, to keep writes efficient. It does not
	apply when a request waits for memory, or when the threshold is exceeded and no write is in flight.
	Default: 1M.

*max_fused_object_count* = _COUNT_
	The maximum number of small objects in one write. Default: 2000.

*local_fs_capacity_threshold* = _SHARE_
	objd writes no more objects to a file system that is fuller than this, counting all its files. Default:
	0.95.

	A few seconds after objects are deleted, objd returns their disk space to the file system, except for 256 MiB in
	each spill directory. Above this threshold it returns those too.

*spill_capacity* = _SIZE_
	The most disk space that the segments of all spill directories take, in equal shares of at least 16 MiB.
	Buckets, the journal and the fallback file do not count. Segments have holes, so use *du*(1) to see their
	space. An object must fit into one share. Default: 0, no limit.

	At the limit objd evicts the records of cache objects, the coldest first, if that makes enough room. Otherwise
	objects stay in memory, and a put that finds no room there fails with a message that names this key. If the
	segments take more space already, objd allocates none until they are within the limit.

*spill_compression* = none | lz4 | zstd
	objd compresses objects below 1 MiB if that saves an eighth of their size. This costs CPU time, and
	helps if the disk is slow or small. Existing records stay readable when the setting changes. Default:
	none.

*spill_copies* = 1 | 2
	With 2 and several folders, objd writes each object to two of them, and reads the second copy if the
	first is damaged or missing. Default: 1.

*spill_scrub_period_s* = _SECONDS_
	objd reads and verifies all objects in the folders once in this period, evenly and 1 MiB at a time. It logs a
	damaged one, and writes it again if memory has it. If another node has the object, objd drops the damaged
	record, and a replicated object gets a new replica. Buckets are not scrubbed. 0 turns scrubbing off.
	Default: 1209600 (14 days).

*oom_grace_period_s* = _SECONDS_
	How long a put that needs memory waits for full or failing storage before it fails with an error that
	names the cause. With *fallback_directory*, how long a put waits for memory before it is placed in the
	fallback file. Default: 2.

*fallback_directory* = _PATH_
	An existing folder for the fallback file. The file takes new objects when all memory is viewed or pinned
	and spilling cannot help. They move into memory as soon as it has room. Until then, each client that
	gets such an object reads it into private memory, and so does objd to spill it. Default: empty; such
	puts fail.

	With *spill_directory*, the file also takes restores that exceed the arena's reserve while the folders
	are full. Make it twice as large as the largest such object.

	The file has no name and disappears when objd ends. Its file system must support preallocation, as ext4,
	XFS, Btrfs and tmpfs do.

*fallback_capacity* = _SIZE_
	The size of the fallback file, which objd allocates at start. 0 means the size of the arena. Default: 0.

*drain_to_disk* = true | kept | false
	Which objects a clean shutdown first spills, if they exist only in memory: all, the kept ones, or none. With
	*true*, a planned restart loses nothing. *kept* has no effect without storage. After *objctl drain*, objd
	writes only kept objects that no other node confirms. *objrun* sets *false*. Default: kept.

*spill_is_ephemeral* = true | false
	Set it if the storage ends with the node, as a pod's _emptyDir_ does. A stop then hands on all objects, stored ones
	included and whatever *pool* says, and logs the kept ones that stay as lost. Cache objects move only into free memory, and
	the rest of them are erased. Default: false.

*state_directory* = _PATH_
	A folder for the state that must outlive a restart and a reboot. The journal, _objd.journal_, holds the deletes
	that this node's storage has not confirmed, and whether the node has crashed. Without *etcd*, the directory that
	this objd runs keeps its decisions in _objd.decisions_. Each objd needs its own folder, or does not start. If the
	journal cannot be written, objd logs *journal_failed*, keeps running and tries again every second.

	A folder that you name must exist, and may be a local spill directory. The default is $STATE_DIRECTORY, which the
	service sets to /var/lib/objd. Without that variable, objd makes a folder below ~/.local/state/objd, or below
	$XDG_STATE_HOME/objd. It is named by the host and by *socket*, or on a node without *listen* by its local spill
	directories, if it has any. *objd --print-config* shows it. If objd cannot make it, or other users can write to it,
	only a node without *listen* and *spill_directory* starts, and keeps its journal beside its socket. Such a folder
	is removed after 30 days without use, unless its node has had storage or decisions.

	The folder must last as long as the node's storage. So where the default is on overlayfs, tmpfs or ramfs, as in a
	container, objd takes the first local spill directory that is on none of these. Each folder of
	*spill_directory* notes where its journal is. If the host's name, *socket* or this key changes, the next start
	therefore moves the state. If the journal is gone, objd logs *journal_missing*, and the start counts as one after a
	crash. On a node without such folders, move the files yourself while objd is stopped.

	A start also moves here a journal or decisions that it finds in a spill directory or beside the socket. If the
	decisions are in a spill directory that is away, the directory logs *decisions_unavailable* and does not lead until
	that folder is back.

*start_wait_s* = _SECONDS_
	How long the start waits for what a booting machine may get late: the host name, address and link of *listen* and
	*directory_listen*, and the mounts of *state_directory*, *fallback_directory* and at least one *spill_directory*.
	objd knows of a mount from /etc/fstab, or because it has used the folder on that mount before; it never writes
	to such a mount point while that is bare. It logs the cause as start_waits, and exits with status 1 when the time
	is over. Default: 120.

*log_level* = debug | info | warn | error
	The lowest level that is logged. Default: info.

*log_file* = _PATH_
	The file to which objd appends its log. A new one gets the mode 0600. SIGHUP reopens it, for log rotation.
	Default: none; objd logs to standard error.

# EXAMPLES

A training machine, with half of its memory for objects:

```
object_store_memory = 50%
huge_pages = 2M
huge_pages_reserve = true
```

One of three nodes that each run a directory. The other two have the same list, and their own addresses in
*listen* and *directory_listen*. Further nodes omit *directory_listen*. Add the certificates that etcd demands with
*etcd_ca_file*, *etcd_cert_file* and *etcd_key_file*:

```
listen = 10.0.0.1:7461
directory = 10.0.0.1:7462,10.0.0.2:7462,10.0.0.3:7462
directory_listen = 10.0.0.1:7462
etcd = https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
secret_file = /etc/objd/secret
```

A node of a cluster, with two disks and two RDMA devices:

```
listen = 10.0.0.7:7461
directory = 10.0.0.1:7462      # as `objctl status` shows it there
secret_file = /etc/objd/secret
spill_directory = /nvme0,/nvme1
rdma_device = mlx5_0,mlx5_1
```

A node with IPv6, shared storage, and a bucket for the overflow:

```
listen = [fd00::7]:7461
node_id = 7
spill_directory = /nfs/objects?shared=true,s3://objects/cluster-1?region=eu-central-1
```

# SEE ALSO

*objd*(8), *objctl*(1)
