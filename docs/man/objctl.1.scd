objctl(1)
; SPDX-License-Identifier: Apache-2.0

# NAME

objctl - operate the object store of this node and look at its cluster

# SYNOPSIS

*objctl* [*--socket* _PATH_] [*--json*] [*--timeout* _MS_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*objctl* puts files into the object store that *objd*(8) keeps on this node, gets them out again, and
shows what is there and who holds the memory. It uses nothing but the public library *libobj*(3).

Objects are immutable. Each has an id of 16 bytes, data, and optionally metadata. Wherever an _ID_ is
asked for, both of these are understood:

- 32 hex digits of either case
- *name:*_NAME_, for the id that follows from a name. Equal names give equal ids on all nodes and in
  all languages (XXH3-128 of the name's bytes). The store keeps ids only: names cannot be listed.

# GLOBAL OPTIONS

They may stand before or after the command.

*--socket* _PATH_
	Where objd listens. Otherwise see ENVIRONMENT.

*--json*
	Results and errors as JSON, one object a line. See OUTPUT.

*--timeout* _MS_
	How long to wait, in milliseconds; 0 does not wait, -1 waits for ever. What is waited for depends on the
	command: *put* waits for room (10000 if nothing is said), *get* for the object to be there (as long as
	some node has it, or this one makes it; 0 asks this node alone), *wait* and *restore* for the objects (for ever);
	*prefetch* wants its objects for so long (600000). It also bounds the first contact with objd, which
	takes at most 5 s in any case.

*--version*
	Print the versions of objctl and of libobj, and exit.

*-h*, *--help*
	Print help, with examples, and exit; after a command, that command's.

# COMMANDS

*put* _FILE_ [*--id* _ID_ | *--name* _NAME_] [*--metadata* _TEXT_|@_FILE_] [*--no-progress*]
	Store the content of _FILE_ as an object and print its id, which is random if none is given. A
	regular file is read straight into the store's memory. Everything else (*-* for standard input,
	pipes, devices) is collected in memory first, since the size of an object is fixed before its first
	byte is stored. Nobody sees the object before it is whole; if anything fails, no trace is left.

	A file that becomes shorter meanwhile is a failure; of one that grows, as much is stored as there
	was at the beginning. An object that exists is not replaced; other nodes are not asked whether they have
	one of that id, and two that put one id each read their own.

*get* _ID_ [_FILE_] [*--metadata*] [*--sync*] [*--no-progress*]++
*get* *--name* _NAME_ [_FILE_] [*--metadata*] [*--sync*] [*--no-progress*]
	Write an object's data to _FILE_, straight from the store's memory. The file appears, or replaces
	its predecessor, at once and only when it is whole; its predecessor's permissions are kept and a
	symbolic link is followed. *-*, or no _FILE_, is standard output, which takes no binary data if it
	is a terminal, unless *-* insists.

	Without *--timeout* it waits for an object that is being made, is in storage, or is on another node,
	and fails at once for one that nobody has.

	*--metadata* writes the metadata instead of the data. *--sync* returns when file and name are on
	disk.

*ls* [_PREFIX_] [*-l*|*--long*] [*-b*|*--bytes*] [*-q*|*--quiet*] [*--state* _STATE_,...] [*--min-size* _SIZE_] [*--sort* _KEY_] [*-r*|*--reverse*] [*--limit* _COUNT_]
	List the objects on this node, in memory and in its storage. _PREFIX_ is the beginning of the ids to list, in hex digits.

	*--long* shows all that is known, also views and pins, which takes a message to objd for each
	object. *--bytes* shows exact sizes, *--quiet* nothing but ids.

	_STATE_ is *creating* (not sealed yet), *sealed*, *evicting* (leaving memory this very moment), or
	*spilled* (sealed, in storage and not in memory).
	_SIZE_ is a number of bytes, or one with K, M, G, T or P, which are powers of 1024: 64M, 1.5GiB.
	_KEY_ is *id* (the default), *size*, *state*, or *none*, which is quickest because the list can end
	at the limit. Objects that come or go meanwhile may or may not be listed.

*stat* _ID_...
	Show what is known about objects: state, sizes, how many views and owner pins they have, and where their
	records lie in this node's storage, as URLs.

*rm* _ID_...
	Delete objects. From now on nobody gets them; their memory comes back when the last view of them
	is released. Deleting what is not there is no failure.

*pin* _ID_... *--owner* _NAME_
	Keep objects in memory on behalf of an owner, a name of 1 to 31 bytes, until *unpin* or *rm*. The
	pin outlives objctl. A second pin by the same owner changes nothing. What is in this node's storage
	is brought back first, for which each object has 10 s.

*unpin* _ID_... *--owner* _NAME_
	End the pins of an owner.

*contains* _ID_...
	Tell of each object whether it is here, sealed. The exit status is 1 if one is not.

*wait* _ID_... [*--count* _COUNT_]
	Wait until all objects, or _COUNT_ of them, are here, and print the ids of those that are; they are
	printed also when time runs out.

*status* [*--audit*]
	Show the daemon's state on one page: the arena and the ledger of its memory, the object table, who
	holds memory that cannot be evicted, sessions, counters, options. *--audit* has objd count the
	ledger anew from the objects; the exit status is 1 if that disagrees. It takes time in proportion
	to the number of objects.

	In the bar of the arena *#* is sealed memory, *P* the part of it that owners pinned, *u* memory of
	objects being created, *w* of deleted ones that are still read, and *.* is free.

*top* [*-n*|*--frames* _COUNT_] [*-d*|*--delay* _SECONDS_]
	Show state and rates, refreshed in place every 2 s, or every _SECONDS_, until *q* or Ctrl-C. Where
	standard output is no terminal, or objctl runs in the background, the frames are printed one after
	the other.

*metrics* [*-o*|*--output* _FILE_ | *--listen* _HOST:PORT_]
	Print the daemon's state as metrics for Prometheus, replace _FILE_ by them at once, or serve them over HTTP. See METRICS.

*nodes*
	Show the nodes of the cluster as the directory knows them: number, status, address, how much of the
	arena is used, load. This node is marked.

*where* _ID_...
	Show which nodes have objects: each copy with its node, role and state. Of a *primary* copy there is
	one, which its node keeps; *secondary* copies were brought by gets and are evicted first. A *partial*
	copy is still being brought, and already gives what it has to others. Of a record in this node's storage
	the URL is shown. So is that of one on storage that nodes share, as this node reaches it, with the node
	that wrote it, which may be dead. The exit status is 1 if no node has one of the objects.

*transfers* [*-w*|*--watch*] [*-n*|*--frames* _COUNT_] [*-d*|*--delay* _SECONDS_]
	Show the objects that are on their way to this node: class, progress, rate, the nodes that they come
	from, and what those wait for that do not move. *--watch* refreshes it in place every second, or every
	_SECONDS_, until *q* or Ctrl-C.

	The class is *get*, *wait* or *prefetch*: what somebody waits for goes first.

*prefetch* _ID_...
	Have objects of other nodes, and of this node's storage, in memory before they are read, after
	whatever somebody waits for. Does not wait for them, and promises nothing: what was brought may be
	evicted before it is got.

*push* _ID_... *--node* _NODE_
	Have another node bring objects to itself, as if *prefetch* had been called there. _NODE_ is its
	number in *nodes*.

*spill* _ID_...|*--all* [*--no-progress*]
	Write objects, or all that are in memory, to this node's storage now, many at once; objd does so by
	itself as memory runs short. Returns when they are safe: they survive a crash of objd, and may leave
	memory whenever room is wanted. What cannot be written is told, and the rest is.

*restore* _ID_... [*--no-progress*]
	Bring objects back from this node's storage into memory, many at once. Waits for each, for ever if no
	*--timeout* is given; they may leave again.

*spill-status* [*-d*|*--delay* _SECONDS_]
	Show this node's storage: how many objects are in it, what is being written and read back, and for each
	directory how fast it is written and read, what is queued for it, its live and dead bytes, its room,
	what went through it since the start, its errors, and whether other nodes share it.

	Rates are measured for a second, or for _SECONDS_; with 0 there are none, and the answer comes at once.

*doctor* [*--memory* _SIZE_] [*--listen* _HOST:PORT_] [*--directory* _HOST:PORT_[,...]]
	Examine this machine and its objd: memory, huge pages, NUMA, locked memory, /dev/shm, io_uring, storage, RDMA devices
	(ports, GIDs in the order in which objd tries them, limits, nodes that did not answer the probe),
	UCX's transports, whether objd and its directory can be reached, whether it has a secret. Each finding is *ok*, *warning* or
	*PROBLEM*, says what follows from it, and has the line that mends it. The exit status is 1 if there is
	a problem.

	Where no objd runs yet, *--memory* is the size of its arena (30% of memory if nothing is said),
	*--listen* the address that must be free for it, and *--directory* the one that must answer. Without
	*--directory* the port after that of *--listen* must be free, too. Where one runs, they are refused.

*doctor* *--peer* _NODE_
	Have the running objd test its path to another node: the connection, round trips of messages, a short read over
	TCP, and each RDMA rail. The findings show transport, port, rate and latency, the path that gets take, and whether
	the node has joined this cluster. A step that fails is a *PROBLEM* that names the setting to change, and the exit
	status is 1. Each step has a timeout of a few seconds. The test stores and evicts nothing on either node.

	_NODE_ is an id from *objctl nodes*, or _HOST:PORT_ as in that node's *listen*, or a host. A host means the other
	node that the directory lists there, or else the port of this node's *listen*. The node need not have joined.
	Do not name an older objd whose log has no *ucx_settings* line: UCX aborts an objd that connects to one.

*completion* *bash*
	Print the completion script for bash; *eval "$(objctl completion bash)"* turns it on where the
	installed one is not picked up.

Long runs of *put*, *get*, *spill* and *restore* show a bar with rate and time left if standard error is a
terminal; *--no-progress* keeps it away.

# OUTPUT

Text is for people and may change. With *--json* each line of standard output is one JSON object:

[[ *command*
:< *fields*
|  put
:  id, data_bytes, metadata_bytes, seconds
|  get
:  id, file, bytes, seconds; nothing where the object itself goes to standard output
|  ls, stat
:  id, state, data_bytes, metadata_bytes, generation; with *stat* and *ls --long* also views,
   owner_pins, creator_pid (0 unless creating); with *stat* also url (absent: not in storage);
   one line an object
|  contains
:  id, present; one line an object
|  wait
:  ready, missing: lists of ids
|  status, top
:  the status report; one line a frame
|  metrics
:  as without it: text for Prometheus
|  nodes, where, transfers
:  the report; one line an object or a frame
|  doctor
:  check, verdict ("ok", "warning", "problem"), says, mend (null if nothing needs mending); one
   line a finding. With *--peer*, the checks messages, read and rail also have transport, port,
   latency_ns and bytes_per_s (null if not measured)
|  spill-status
:  the storage part of the status report; unless *--delay* is 0, each of directories also has
   write_bytes_per_s and read_bytes_per_s
|  rm, pin, unpin, prefetch, push, spill, restore
:  nothing

An error is one line on standard error, "objctl: _what_: _cause_", or with *--json* an object with the
fields error (that sentence) and status (the name of a status of *libobj*(3), such as OBJ_ENOTFOUND).

# STATUS REPORT

The fields of *status --json*. Sizes are in bytes. Any of them may be absent in another version, and
others may be added.

*version*, *pid*, *uptime_s*, *incarnation*, *socket*
	The daemon: its incarnation is another one after each start, written as 16 hex digits.

*arena*: capacity_bytes, free_bytes, largest_free_bytes, pages, small_page_bytes, numa, numa_warning, populate_s
	The memory for objects, less the reserve (see *ledger*). The largest object that could be created now without evicting has
	largest_free_bytes. pages: "hugetlb-1G", "hugetlb-2M", "transparent" or "4K"; populate_s: how long
	it took to fill in the memory at start. small_page_bytes is the part that is not on huge pages. numa describes
	the NUMA placement, and numa_warning what of it could not be done, or is null.

*table*: objects, objects_max, bytes_per_object, pages
	The object table, and the shared memory that it takes for each object that it can hold. pages: as
	those of the arena.

*ledger*: unsealed, sealed, owner_pinned, secondary, being_spilled, spilled, withdrawn, each with objects and bytes
	What the arena's memory is used for; with the free memory it adds up to the capacity. owner_pinned
	is a part of sealed, and so is secondary: copies from other nodes, which are evicted first.
	being_spilled and spilled are parts of sealed, too: on the way to storage, and safe there, so that
	they can leave memory. withdrawn: deleted, but still read by somebody. Beside these and in none of
	them, reserve: objects in the part of the arena that is kept for what comes back from storage, whose
	size is reserve_capacity_bytes; and fallback: objects in the fallback file, whose size is
	fallback_capacity_bytes; 0: there is none.

*audit*: agrees, age_s, recount
	With *--audit* only: the ledger counted anew, and whether it was the same. Recounts take at most a
	hundredth of objd's time; who asks sooner gets the last one, which is age_s old.

*blockers*: why, session, pid, name, owner, objects, bytes
	Who holds memory that cannot be evicted, largest first. why: "viewed", "unsealed" and "withdrawn"
	by a session (with pid and name of its process), "owner_pinned" by an owner; "pulled" and
	"remote" by the daemon itself: being pulled here, and sent to or wanted by other nodes; "spilling",
	"restoring" and "unspilled" by it too: on the way to storage, on the way back, and what is in memory
	only and storage has not taken yet.

*waiting*: creates, gets
	Operations that wait: for memory, and for objects.

*counters*: puts, creates, seals, aborts, slow_gets, waits, deletes, evicted_objects, evicted_bytes, pin_scans, sessions_opened, sessions_ended, protocol_errors, out_of_memory, prefetches, pushes, remote_failures, spills, restores, restore_failures
	Since the start. slow_gets: those that came as a message; the others are not counted. pin_scans: how
	often objd looked at what all clients view, to evict what nobody does. sessions_ended: for whatever
	reason, protocol_errors: because they broke the protocol. out_of_memory: creates that got no memory in
	time. prefetches, pushes: what clients of this node asked for. remote_failures: gets and waits that ended
	because no other node could give the object. spills: those asked for by name; restores: gets and restores
	of what was in storage only.

*get_latency*: bounds_s, lookup, queue, transfer, restore
	Histograms of the time that objects from other nodes and from storage took to arrive. Each phase has
	count, sum_s and buckets: for each of bounds_s, how many took at most that long.

	lookup lasts until the directory names a copy, so it includes waiting for an object that is not put yet.
	queue lasts until the first read is posted: the object waits for memory, bandwidth or earlier gets.
	transfer lasts until the copy is sealed, and includes connecting to the holder. restore counts each
	object that this node read back from storage, and each wait for another node to do so.

	An object counts once, however many clients waited for it. Local hits, failed gets and pulls that only a
	prefetch asked for are not counted.

*cluster*: node, address, address_guarded, transport, downgrades, directory, directory_embedded, directory_connected, directory_trouble, directories, reports_refused, pulls, wanted_objects, in_flight_bytes, reads_in_flight, pulled_bytes, traffic, same_host
	Absent if this node is alone. node: its number; address: where other nodes reach it, and
	address_guarded whether strangers there can do no harm; transport: what it reads the others over, with the RDMA ports in use or why there are none; directory: the
	address that other nodes must name as theirs, and directory_embedded whether this objd runs it.
	directory_trouble: why it is not connected, if that is known, or null. directories: address, connected,
	asked (by this node) and trouble of each.
	reports_refused: reports that the directory did not take. pulls: objects that are being brought here,
	of wanted_objects; in_flight_bytes and reads_in_flight: what was asked of other nodes and has not
	come yet; pulled_bytes: what came since the start. same_host: neighbours, the daemons on this machine
	whose memory this one reads, readers, those that read its own, and the read_bytes.

*cluster.traffic*: shm, ucx, verbs
	Object bytes by transport: shm between daemons on one host, ucx over TCP or whatever else UCX uses,
	verbs by RDMA. Each has sent_bytes, received_bytes and received_from_bytes, which splits received_bytes
	by the holder's node number (256 holders at most; the rest is "other").

	sent_bytes is null for shm and verbs: those reads are one-sided and the holder does not see them. What a
	node sent that way is the sum of its entries in the other nodes' received_from_bytes.

*cluster.downgrades*: everywhere, nodes, count, diverted, asked_again, last
	What is read over UCX although this node has RDMA devices and *transport* = auto, which costs speed
	and processor time. Now: everywhere: no node is read over verbs; else nodes: how many were last read
	over UCX. Since the start: count: how often a node, or all of them, changed to UCX; diverted: reads
	and checks that went over UCX at once, asked_again: those that did after they had broken over verbs;
	neither counts while everywhere is true from the start on. last: the last change, with node (null: all
	of them), why and age_s; null if there was none. Each change is also a warning in objd's log,
	_transport_downgrade_; the way back is _transport_restored_.

*storage*: driver, objects, bytes, only_in_storage, spilling, spilling_bytes, restoring, spilled_objects, spilled_bytes, failed_spills, restored_objects, restored_bytes, damaged_records, failed_restores, trouble, directories
	Absent if there is no spill_directory. driver: "io_uring" or "threads", and "libcurl" for a bucket. objects: those that have a
	record, bytes their records, only_in_storage those that are not in memory as well. spilling,
	restoring: under way. spilled_..., restored_..., failed_..., damaged_records: since the start.
	failed_spills counts tries, not objects: what could not be written is tried again. trouble:
	why nothing can be written now, or empty. Each of directories: path, shared (other nodes reach it), working, failure, segments,
	live_records, live_bytes, dead_bytes, room_bytes, queued_bytes, records_written, bytes_written,
	records_restored, bytes_restored, write_errors, read_errors, damaged_records.

*sessions*: session, pid, uid, name, read_only, views, in_flight, waiting, unsealed_objects, unsealed_bytes, age_s
	Who is connected, and since when. The name is what the client says of itself. unsealed_...: what it
	has created and not sealed.

*config*: for each key of *objd.conf*(5), value and origin
	origin: "default", "flag", or the file that the value is from.

# CLUSTER REPORTS

The fields of *nodes*, *where* and *transfers* with *--json*. Where the directory would have to answer and
does not, the command fails.

*nodes*: self, nodes
	self: the number of this node. Each of nodes: node, incarnation (as in the status report),
	status ("alive", "dead" or "unknown"), address, arena_bytes, used_bytes, load (the node's own
	measure; larger is busier), transport and transport_text: what this node reads that one over
	("verbs", "ucx", "connecting" or "none") and by which ports, or why not over verbs; null if it did not
	read from it yet, or has no choice.

*where*: id, data_bytes, metadata_bytes, copies_known, copies
	copies_known: how many there are; copies: those that the directory named. Each: node, incarnation,
	role ("primary" or "secondary"), state ("sealed", "partial" or "spilled": in its storage), slot,
	generation, offset (in that node's arena), and url, if it has a record in this node's storage. One more
	kind stands for a record on storage that nodes share, which outlives its node: role "record", state
	"shared", node (who wrote it) and url (null: this node does not reach it), and nothing else. An object
	that no node has: copies_known is 0, and the sizes are absent.

*transfers*: transfers, wanted_objects, in_flight_bytes
	Each of transfers: id, class, bytes (in all), done_bytes (checked and in place), waits_for (empty: it
	moves), sources, each with node and bytes_per_s (as observed; 0: not yet).

# METRICS

*metrics* prints the numbers of the status report in Prometheus's text format, each with a line that says
what it is. The names are the fields' paths: *objd_arena_free_bytes*, *objd_puts_total*, *objd_cluster_pulls*. Those
of each spill directory have the label directory, and so have those of the cluster's directories. *objd_ledger_bytes* and *objd_ledger_objects* have the label account,
*objd_blockers_bytes* and *objd_blockers_objects* the label why. *objd_cluster_nodes* counts the nodes by status, as the
directory knows them.

*objd_get_latency_seconds* is a histogram with the label phase; get_latency above explains the phases.
*objd_cluster_received_bytes_total* and *objd_cluster_sent_bytes_total* have the label transport, and the latter
exists for ucx only. The sum of *objd_cluster_received_from_bytes_total* over all nodes, by holder, is what each
node sent over any transport.

If objd does not answer, *objd_up* is 0 and nothing else is there; the exit status tells it too. Where
node_exporter runs, its textfile collector can read them, with a line in a file of /etc/cron.d:

```
* * * * * root /usr/local/bin/objctl metrics --output /var/lib/prometheus/node-exporter/objd.prom
```

With *--listen*, objctl prints its URL and answers GET /metrics until SIGTERM, SIGINT or SIGHUP, and then exits
with 0. Each request reads the daemon's current state. While objd is down the answer is *objd_up* 0, so objctl
need not restart with it. _HOST_ is a name, an IPv4 address or an IPv6 address in brackets; 0.0.0.0 means all IPv4
addresses and [::] all of both kinds. Port 0 takes a free port. There is no authentication and no TLS.

A request may take 10 s and 16 KiB. Beyond 64 open connections, a new one displaces the oldest.

The unit objd-metrics.service runs this on localhost:9461. OBJD_METRICS_LISTEN in /etc/default/objd-metrics sets
another address. Alert rules (objd-alerts.yml) and a Grafana dashboard (objd-dashboard.json) are installed in
share/objd below the prefix.

# ENVIRONMENT

*OBJD_SOCKET*
	Where objd listens, if *--socket* is not given. Without it objctl takes the user's own objd if there is
	one, and the machine's otherwise; see *libobj*(3).

# EXIT STATUS

*0*
	Done.

*1*
	The operation failed, or the answer is no (*contains*, *where*, *doctor*, *status --audit*). If several objects were
	named, what could be done was done.

*2*
	The arguments are wrong; nothing was done.

*3*
	No objd listens, or it went away.

A *put* or *get* that a signal ends tidies up and then dies of that signal.

# EXAMPLES

Store a file under a name, and get it back:

```
$ objctl put model.bin --name model-7
$ objctl get name:model-7 copy.bin
```

Store what a program writes, with a note:

```
$ tar c data | objctl put - --metadata '{"kind":"tar"}'
```

Delete all objects of 1 GiB and more:

```
$ objctl ls --quiet --min-size 1G | xargs -r objctl rm
```

Which processes hold memory?

```
$ objctl status --json | jq '.blockers[] | [.pid, .name, .bytes]'
```

Bring tomorrow's data here, and watch it come:

```
$ objctl prefetch name:shard-1 name:shard-2
$ objctl transfers --watch
```

Is this machine ready for a node of 64 GiB?

```
$ objctl doctor --memory 64G --listen 10.0.0.7:7461 --directory 10.0.0.1:7462
```

# SEE ALSO

*objd*(8), *objd.conf*(5), *objbench*(1), *libobj*(3)
