objd.conf(5)
; SPDX-License-Identifier: Apache-2.0

# NAME

objd.conf - configuration of the object store daemon

# SYNOPSIS

/etc/objd/objd.conf

# DESCRIPTION

*objd*(8) reads this file at start, or another one with *--config*. The file is UTF-8 text of at most 1 MiB,
with any line ending. Each line is _key_ = _value_. A key may have upper-case letters, and dashes for
underscores. There are no sections, and a key stands on one line only: lists have commas. An unknown key or a
wrong value keeps objd from starting, with a message that names the line and the cause.

A line that begins with *#* or *;* is a comment, and so is the rest of a line from a *#* or *;* that follows a
blank. A value may stand in quotes, and must if it holds such a character. The exception is a path such as
_/a ;b_, where text follows the *;* directly: objd takes all of it as the path, and prints a warning.

Every key is an option of objd too, with dashes for underscores, and the option goes before the file.
*objd --print-config* shows what is in force and where it comes from.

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
	The Unix socket on which clients connect; its folder is created if it is missing. Default:
	$OBJD_SOCKET; else /run/objd/objd.sock for root; else $XDG_RUNTIME_DIR/objd/objd.sock; else
	/tmp/objd-_UID_/objd.sock. Clients look in the same places, and those who run no objd of their own in
	/run/objd. In the last two the folder is for its user alone, and objd does not start if it is another's or
	others may write to it: choose another path for an objd that several users share.

*socket_mode* = _MODE_
	The mode of the socket file, octal: who may write to it may connect. Its group is that of objd. Default:
	0660.

*object_store_memory* = _SIZE_ | _N_%
	How much memory objects have, as a size or as a share of this machine's memory (of the control
	group's, where that is less). It is rounded to pages and allocated at start; objd refuses to start
	if it cannot be had. With storage a sixteenth more is taken, at most 256 MiB, for what comes back
	from there when nothing else can leave memory. Default: 30%.

*huge_pages* = auto | off | transparent | 2M | 1G
	What pages the arena is made of. Large ones make access by processes, disks and network cards
	faster. *2M* and *1G* come from the kernel's pool (vm.nr_hugepages), *transparent* needs no pool.
	*auto* takes the best that can be had, and no pages of the pool where *socket_mode* lets everybody in:
	a client that may write can damage memory of such pages so that objd and others end. What was asked for and could not be had is logged as a
	warning, with what would mend it. Default: auto.

	With verbs, and unless this is *off*, objd also collapses small pages into huge ones (Linux 6.1), and warns
	of any small page that remains.

*huge_pages_reserve* = true | false
	Whether objd may enlarge the kernel's pool of huge pages itself (vm.nr_overcommit_hugepages); this
	needs root. Default: false.

*numa_node* = auto | off | _NUMBER_
	The NUMA node that the arena prefers, and on whose CPUs the reactor thread runs, within the inherited
	affinity. *auto* takes the node of the RDMA ports that verbs uses. If they are on several nodes, it interleaves
	the arena over those and leaves the thread alone. Without verbs, or with an inherited memory policy, it
	changes nothing. objd warns and goes on if the node is too small or the kernel refuses; it does not start if
	the host lacks the node. Default: auto.

*objects_max* = _COUNT_
	How many objects the table holds, at most 10000000. The table takes up to 128 bytes of memory for
	each, whether there is an object or not. Default: 1048576.

*poll_us* = _MICROSECONDS_
	How long objd goes on looking for requests after the last one before it sleeps. While it looks, a
	request is answered in a few microseconds; from sleep it takes a wake-up by the kernel. 0 sleeps at
	once. objd looks less while requests are further apart than this, and hardly at all while a program
	that computes shares its CPU. It holds for an embedded directory, too. Default: 200.

*sessions_max* = _COUNT_
	How many clients can be connected at once. Default: 1024.

*client_requests_max* = _COUNT_
	How many operations in flight one client may ask for when it connects: a power of two from 16 to
	65536. Default: 65536.

*client_pins_max* = _COUNT_
	How many views at once one client may ask for when it connects, up to 1048576. Each time that memory is
	needed objd looks at what all clients view, so all of them together get no more than _sessions_max_
	times 16384, or one client this much. Default: 65536.

*listen* = _HOST_:_PORT_
	Where other nodes reach this one. Empty: the node is alone and opens no port. Port 0 takes any free one,
	which *objctl status* shows. 0.0.0.0 and [::] are refused, since others are told this address. A name
	other than localhost that leads to a loopback address is refused: Debian gives a machine's own name
	127.0.1.1 in /etc/hosts, where nobody else can connect. All nodes and the directory have IPv4 addresses,
	or all have global IPv6 ones. A name that has both kinds means the IPv4 one. Only nodes belong on this
	port and the next: keep others off it. Between nodes let all ports pass: data comes over ports that the system chooses. Default: empty.

*directory* = _HOST_:_PORT_[,_HOST_:_PORT_...]
	Where the directory is that all nodes of the cluster name. Several, up to seven and in the same order on all
	nodes: each knows everything, and the cluster goes on as long as one is left. Empty: this objd runs
	the only one, in a thread of its own. Default: empty.

*directory_listen* = _HOST_:_PORT_
	Where the directory that this objd runs listens: one of *directory*, if that is given. Default: none of
	them; or, without *directory*, the host of *listen* and the port after its own.

*embedded_directory* = _BOOL_
	Says that this objd runs a directory, which it does anyway where *directory* is empty or
	*directory_listen* is not. The option *--embedded-directory* needs no value. Default: false.

*secret_file* = _PATH_
	A file whose content all nodes of the cluster share. Who does not know it is refused; bytes on the wire
	are not encrypted, so *listen* belongs on a network that strangers cannot reach. Empty: no secret;
	objd then warns at the start and in *objctl doctor*, unless *listen* is a loopback address. Default: empty.

*node_id* = _NUMBER_
	The number of this node, unlike all others of the cluster and of storage that nodes share: one that a
	living node has is refused by the directory. 0: drawn from
	the address, or for a node alone from /etc/machine-id and *socket*. Where that file is empty, as in
	containers, a node alone has to be given a number to use shared folders and buckets. Default: 0.

*net_devices* = _NAMES_
	The devices that UCX may use, with commas. objd adds the interface of *listen*. The list must have those through
	which this node reaches the directory and other nodes. UCX opens a port on each of them, so name only
	those of the storage network where the host has others. Default: empty. Connections to this node then use
	the interface of *listen*, and connections from it the interface that the kernel routes them through.
	With IPv6, empty means the interface of *listen* alone; with further *ucx_transports*, that interface and the
	RDMA ports.

*ucx_transports* = _NAMES_
	The transports that UCX may use, with commas and named as in UCX_TLS, such as _rc_ or _shm_. They carry
	the messages between nodes and to the directory, and reads that do not use verbs. TCP is always
	included. Either all nodes and directories name more than TCP, or none does; otherwise they refuse each
	other. Default: empty, TCP alone.

*transport* = auto | verbs | ucx
	What reads of other nodes go over. *verbs*: one-sided RDMA, and an error where that cannot be had;
	objd does not start without a usable port. *ucx*: TCP and what else UCX has. *auto*: verbs to the nodes
	where both have it and a probe read came through, UCX to the rest, which is logged and shown by
	*objctl nodes*. Default: auto.

*same_host* = auto | off
	Whether, with transport = auto, daemons on one host read objects from each other's memory, with no
	help of the owner, instead of over the network. They hand each other read-only descriptors of their
	memory once both have shown that they know the cluster's secret and run as the same user. off:
	everything goes over the network, and nobody gets this memory. Default: auto.

*warm_connections* = _COUNT_
	How many other nodes this one connects to before anything is read from them, so that the first read
	does not wait for that: a few a second from its start on, and those that join later within seconds, or
	a minute in a cluster of a thousand. In a cluster with more nodes they are chosen at random, and the
	rest is connected to when something is read. At most 256; 0: none, all wait for that. Default: 64.

*rdma_device* = _PORTS_
	The RDMA ports for verbs: _mlx5_0_, _mlx5_0:1_, up to 16 with commas, or *all*. objd registers its
	memory with each, and pairs ports of the same name on two nodes. It uses a port that is down at the
	start as soon as it is up. Empty: the fastest port; among equals InfiniBand, then the port with the
	address of *listen*. Default: empty.

*rdma_address* = _SUBNET_
	objd uses only RoCE addresses in this subnet, such as _10.1.0.0/16_, and prefers a port that has one.
	It has no effect on InfiniBand ports. Empty: any address. Default: empty.

*rdma_pkey* = _KEY_
	The InfiniBand partition, by its key in hexadecimal, such as _0x8001_. The membership bit is ignored.
	*auto* takes the first key of the port with full membership. Default: auto.

*rdma_service_level* = _NUMBER_
	The InfiniBand service level, 0 to 15. On RoCE it is the Ethernet priority, 0 to 7. Default: 0.

*rdma_traffic_class* = _NUMBER_
	The traffic class of RoCEv2 packets, 0 to 255: the DSCP times four. On a network with priority flow
	control it must name the lossless class. *auto* takes the class that is set for the port in
	sysfs, or else 0. Default: auto.

*rdma_relaxed_ordering* = _BOOLEAN_
	Lets the card reorder its PCIe accesses to the arena, which is faster on many hosts. Default: true.

*rdma_lanes* = _COUNT_
	How many queue pairs this node opens to each node that it reads from, 1 to 16. Each port gets at least
	one. Default: 2.

*rdma_timeout* = _EXPONENT_
	A queue pair resends after 4.096 us times two to this power, 8 to 22. Default: 16, which is 0.27 s.

*rdma_retries* = _COUNT_
	How often a queue pair resends before it fails, 0 to 7. Soft-RoCE takes 7 as "for ever". Default: 6.

*object_chunk_size* = _SIZE_
	How much of an object one read brings; the unit of retrying and of spreading an object over several
	sources. 4K to 1G. Default: 1M.

*max_bytes_in_flight* = _SIZE_
	How many bytes reads of other nodes may have under way at once. Default: 256M.

*pull_timeout_ms* = _MILLISECONDS_
	A source that delivers nothing for so long is left for another one. Default: 10000.

*pull_bandwidth* = _SIZE_
	Bytes per second that all pulls to this node take together; 0: no limit. Default: 0.

*pull_bandwidth_get*, *pull_bandwidth_wait*, *pull_bandwidth_prefetch* = _SIZE_
	The same for the pulls of one class: those that gets wait for, those that *obj_wait*() waits for, and
	prefetches together with what other nodes push. A pull that several want has the most urgent
	class. Default: 0.

*heartbeat_ms* = _MILLISECONDS_
	How long this node leaves another without a sign of life; after four times as long others take it for
	dead. A node with thousands of connections takes longer: once more for each 1000. Nodes
	may have different values. Default: 200.

*spill_directory* = _PATH_[?shared=_BOOL_][,_PATH_...]
	Folders, which must exist, for objects that leave memory. They are written there before they do, are
	read back when somebody wants them, and are found again when objd is started with the same folders.
	Each belongs to one objd. All get data; one that fails is left out and reported. Empty: there is no
	storage, and objects that were not used lately are evicted for good as memory runs short. With
	storage, a sixteenth of the arena, 256 MiB at most, is kept for objects that come back when nothing
	can leave memory. While the folders are full, and memory holds only what they cannot take, an object
	that is larger than this can be got only with *fallback_directory*, or once something is deleted.
	Default: empty.

	With *?shared=true* after its path a folder is one that all nodes share, on NFS or a parallel file
	system: each writes files of its own there, and any restores what another one wrote, also when that
	one is dead. The path may differ from node to node; the user whom objd runs as must not. Give such nodes
	a fixed *node_id* or address, by which they find their own files again.

	An entry can be a bucket, *s3://*_BUCKET_/_PREFIX_, with parameters behind a *?*, joined by *&*:
	*region=*_REGION_, *endpoint=http*[*s*]*://*_HOST_[:_PORT_][/_PATH_] for servers other than AWS (an IPv6
	address goes in brackets), *addressing=path* or *virtual*, and *profile=*_NAME_.
	Folders are used first, wherever the bucket stands in the list;
	it takes what they cannot: full, failing, or not there. Nodes can share a bucket and prefix, if their
	*node_id* differ; it must be the same again after a restart for objects to be found. A bucket that
	cannot be reached at the start is looked for again, up to every 30 s, if there is other storage: what
	this node has in it is there again from then on.

	The keys for a bucket need its permissions *s3:ListBucket* and *s3:ListBucketMultipartUploads*, and for
	what is in it *s3:GetObject*, *s3:PutObject*, *s3:DeleteObject* and *s3:AbortMultipartUpload*. Without
	*s3:ListBucketMultipartUploads* objd works, and large uploads that it was killed in stay until a rule of
	the bucket expires them.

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
	How much of the arena may hold what is nowhere else before objects are spilled, coldest first. Default:
	0.8.

*object_spilling_low_watermark* = _SHARE_
	How far spilling then goes on. Not above *object_spilling_threshold*. Default: 0.7, or that threshold
	if it is less.

*min_spilling_size* = _SIZE_
	Less than this is not spilled for the thresholds' sake, so that writes are worth their while. Who waits
	for memory does not wait for this. Default: 1M.

*max_fused_object_count* = _COUNT_
	How many small objects are written together at most. Default: 2000.

*local_fs_capacity_threshold* = _SHARE_
	A file system that is fuller than this gets no more objects, whoever filled it. Default: 0.95.

*spill_compression* = none | lz4 | zstd
	Objects below 1 MiB are written compressed if that makes them smaller by an eighth. Costs processor
	time of objd; worth it where the disk is slow or small. What was written is read whatever this says.
	Default: none.

*spill_copies* = 1 | 2
	With 2 and several folders, each object is written to two of them, and read from the other one if the
	first is damaged or gone. Default: 1.

*oom_grace_period_s* = _SECONDS_
	How long a put that needs room waits for storage that is full or fails, before it fails with a
	sentence that says so; with *fallback_directory*, how long it waits for memory before it is placed
	there. Default: 2.

*fallback_directory* = _PATH_
	A folder, which must exist, for a file that takes objects when memory has no room for them for so long:
	all of it is viewed or pinned, and spilling cannot help. They move into memory as soon as it has room.
	Until then, each client that gets one reads it into its own memory, and so does objd to spill it.
	With *spill_directory*, objects that are too large for what memory keeps for them come back there,
	too, while the folders are full; the file should be twice as large as the largest of them.
	The file has no name and ends with objd. Needs a file system that can set room aside, such as ext4,
	XFS, Btrfs or tmpfs. Empty: such puts fail. Default: empty.

*fallback_capacity* = _SIZE_
	The size of that file, which is taken from the disk at the start. 0: that of the arena. Default: 0.

*drain_to_disk* = true | false
	Whether objd, when it is asked to end, first spills all that only memory holds, so that a planned
	restart loses nothing. Default: false.

*log_level* = debug | info | warn | error
	The least level that is logged. Default: info.

*log_file* = _PATH_
	Where log lines are appended. After it was renamed, SIGHUP has objd make a new one. Default: none, which
	is standard error.

# EXAMPLES

A machine that trains, with half of its memory for objects:

```
object_store_memory = 50%
huge_pages = 2M
huge_pages_reserve = true
```

One of three nodes that run a directory each; the others have the same list, and their own address in
*listen* and *directory_listen*. Further nodes have the list alone:

```
listen = 10.0.0.1:7461
directory = 10.0.0.1:7462,10.0.0.2:7462,10.0.0.3:7462
directory_listen = 10.0.0.1:7462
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

Over IPv6, on storage that all nodes share, and with a bucket for what that has no room for:

```
listen = [fd00::7]:7461
node_id = 7
spill_directory = /nfs/objects?shared=true,s3://objects/cluster-1?region=eu-central-1
```

# SEE ALSO

*objd*(8), *objctl*(1)
