objbench(1)
; SPDX-License-Identifier: Apache-2.0

# NAME

objbench - measure the object store, and test a cluster's RDMA cards

# SYNOPSIS

*objbench* *local* [_OPTION_...]++
*objbench* *remote* [_OPTION_...]++
*objbench* *shuffle* [_OPTION_...]++
*objbench* *cache* [_FILE_] [_OPTION_...]++
*objbench* *spill* [_OPTION_...]++
*objbench* *figures* [_NAME_...] [*--json*|*--markdown*] [*--repeat* _N_] [*--list*] [*--objd* _PATH_] [*--rdma-device* _DEVICE_]++
*objrun* *objbench* *accept* [_OPTION_...]++
*objbench* *--help*|*--version*

# DESCRIPTION

*objbench local* applies a load of your choice to one *objd*(8) and reports rates and latencies.

*objbench remote* does the same for gets between nodes.

*objbench shuffle* runs an all-to-all between the clients of a cluster, checks every byte, and reports the rate.

*objbench cache* replays requests for blocks on a cluster, and compares its hit rate with that of one ideal cache.

*objbench spill* writes objects of several sizes to storage, reads them back, and reports rates and CPU time.

*objbench figures* measures named figures, each beside a baseline of the same run, and says whether each
reaches its target. Ratios carry over to other machines better than absolute numbers do.

*objbench accept* tests the hosts of one *objrun*(1) and their RDMA cards, and writes one report.

The other commands describe the machine, start private daemons in a temporary folder, and clean up afterwards.
Their option *--objd* _PATH_ names the daemon to start; the default is the one beside objbench.
No command reports times from a debug or sanitizer build; *shuffle*, *cache* and *accept* run there without them.

*--help* after a command shows that command's options.

# LOCAL

*--op* *get*|*put*|*delete*|*mixed*
	The operation; *mixed* is 9 gets to 1 put. Default: get.

*--size* _SIZE_
	Data size of each object, in bytes or with K, M or G. Default: 1K.

*--metadata* _SIZE_
	Metadata size of each object. Default: 0.

*--objects* _COUNT_
	Total number of objects, over all workers.

*--processes* _COUNT_, *--threads* _COUNT_
	Number of processes, each with its own client, and of threads in each process.

*--in-flight* _COUNT_
	Operations in flight for each thread.

*--seconds* _SECONDS_
	Duration of the run.

*--random*
	Get in random order.

*--zipf* [_EXPONENT_]
	Get some objects much more often than others. Default exponent: 0.99.

*--socket* _PATH_
	Load a running objd instead of a private one.

*--memory* _SIZE_
	Arena size of the private objd. Default: what the load needs.

*--json*
	Print the report as one JSON object.

# REMOTE

In each round, objects are put on one node and copied to the other sources, and then all readers get them at
once. Only the gets are timed. After each round, one object of each reader is compared with the original.

*--size* _SIZE_
	Data size of each object, in bytes or with K, M or G. Default: 1M.

*--in-flight* _COUNT_
	Gets in flight for each reader.

*--sources* _COUNT_, *--readers* _COUNT_
	Number of nodes that hold each object, and of nodes that get it. These are different nodes: with
	*--socket*, the first ones are the sources and the last ones the readers.

*--seconds* _SECONDS_
	Duration of the run, excluding the time between rounds.

*--spawn* _COUNT_
	Number of nodes in a private cluster on the loopback interface. The first one runs the directory. Default:
	as many as the load needs.

*--chunk* _SIZE_
	object_chunk_size of the private nodes: the size of one read. See *objd.conf*(5).

*--memory* _SIZE_
	Arena size of each private node. Default: what the load needs.

*--transport* *verbs*|*ucx*|*auto*
	The transport of the private nodes; see *objd.conf*(5). With *verbs* they listen on the device's
	address and never fall back to TCP. Default: what objd chooses.

*--rdma-device* _DEVICE_[:_PORT_]
	The device for *--transport verbs*. Default: the first with an active port.

*--transports* _LIST_
	The transports between the private nodes, and in the comparison: *tcp* (the default), or
	*tcp,shm* for shared memory.

*--socket* _PATH_
	Load a running cluster instead. Give this option once for each node.

*--compare*
	After the nodes have stopped, also run *ucx_perftest* (Debian package ucx-utils) for gets and active
	messages, with the same size and number in flight as the nodes' reads. With *--transport verbs*, run
	*ib_read_bw* (Debian package perftest) on the same device instead, and *ib_read_lat* if an object takes a
	single read.

*--json*
	Print the report as one JSON object: size_bytes, in_flight, sources, readers, rounds, seconds,
	objects_per_second, bytes_per_second (of all readers together), gets, p50_ns, p90_ns, p99_ns, p999_ns,
	max_ns; with *--chunk* also object_chunk_size; with *--transport* also transport; with *--compare* also
	comparison. For each test, comparison has program, test, size_bytes and in_flight, and those of
	bytes_per_second, operations_per_second and p50_us that the program printed.

# SHUFFLE

For each ratio, objbench starts a private cluster whose nodes have spill directories. Every client process first
acts as a mapper, and puts an equal share of the data for each reducer. The partitions have mixed sizes, from one
byte to a quarter of an arena. When all are put, every client acts as a reducer. It gets its partitions with
*obj_get_many*, up to three fifths of an arena in one call, compares every byte, and releases them. Nothing is
deleted.

Each ratio prints one line: the bytes and objects checked, the seconds of both phases, and the bytes divided by their
sum. The times include filling and comparing. A failed call, a wrong byte or a hang ends objbench with status 1 and a
message that names the client.

*--nodes* _COUNT_
	Number of nodes, on the loopback interface. Default: 3.

*--clients* _COUNT_
	Client processes on each node; at most 256 on all nodes together. Default: 2.

*--memory* _SIZE_
	Arena size of each node, a multiple of 2M. Default: 64M.

*--ratio* _NUMBER_[,_NUMBER_...]
	The data as a multiple of the memory of all nodes. The option may be repeated. Default: 0.5,2,10.

*--timeout* _SECONDS_
	The timeout of each put and multi-get. If no call returns for that long, the shuffle counts as hung.
	Default: 120.

*--transports* _LIST_
	As for *remote*. Default: tcp.

*--directory* _PATH_
	A folder for the spill directories, with room for all the data. Default: *TMPDIR*, else /tmp.

*--json*
	Print one JSON object a line for each ratio: ratio, nodes, clients, memory_bytes, objects, checked_bytes,
	map_seconds, reduce_seconds and bytes_per_second. The last three are null in a debug or sanitizer build.

# CACHE

objbench uses a private cluster without storage as a language model's server uses its KV cache. A request is a list of
blocks, and a block is of use only with all before it. For each request, one node looks up the blocks, reads the leading
hits with *obj_read_ranges*, checks every byte, and puts the missing blocks as cache objects. The requests run one after
the other.

The *hit rate* is the share of all blocks that were read. Beside it stands that of one LRU cache with the memory of all
nodes, which evicts the later blocks of a request first. The bytes between nodes are those of remote hits, and those
that nodes have handed to each other.

_FILE_ is UTF-8 text with one request on each line, in one of three forms:

```
0 1 2 3
[0, 1, 2, 3]
{"hash_ids": [0, 1, 2, 3]}
```

Block numbers go from 0 to 2^64 - 1. In the first form, spaces, tabs, commas or semicolons separate them, and # with a
space begins a comment. The third form is that of Mooncake's traces; objbench ignores its other members. Empty lines are skipped.

Without _FILE_, objbench makes up conversations. Each begins with one of eight system prompts and grows by 1 to 12
blocks in a turn. Recent conversations go on more often than old ones.

*--requests* _COUNT_
	Replay only the first so many. Default: all of _FILE_, or 4000.

*--seed* _NUMBER_
	Equal seeds give equal conversations. Default: 1.

*--nodes* _COUNT_
	Number of nodes, on the loopback interface. Default: 4.

*--writers* _COUNT_
	The nodes that take the requests in turn. The others only lend their memory. Default: 1.

*--memory* _SIZE_
	Arena size of each node, a multiple of 2M. Default: 16M.

*--size* _SIZE_
	Size of a block, a multiple of 4K. Default: 64K.

*--transports* _LIST_
	As for *remote*. Default: tcp.

*--json*
	Print one JSON object: nodes, writers, memory_bytes, block_bytes, requests, blocks, hits, ideal_hits, hit_rate,
	ideal_hit_rate, ratio, moved_bytes and remote_read_bytes. The ratio is null if the ideal cache has no hit.

# SPILL

For each size, a private objd spills every object as soon as it is put. Three passes are timed: writing all
objects, getting them in the same order, and getting those that are then only in storage in random order. Gets
that find their object in memory do not count. Writes go to files that were written before, and gets view objects
in place, so no copy is timed.

Each pass prints one line: GB/s, objects a second, and objd's CPU time for each GiB. Read passes also print
latencies, which are measured as the gets are collected, in order. Writes have no latency, because a put returns
before its bytes are on disk.

*--size* _SIZE_[,_SIZE_...]
	Data size of each object, in bytes or with K, M or G. The option may be repeated. Default: 4K,64K,1M.

*--total* _SIZE_
	Total size of the objects of each size, at least twice the arena. Each copy needs slightly more disk space
	than this. Default: 1G, or four times the arena if that is more.

*--memory* _SIZE_
	Arena size, at least twice the bytes in flight. Default: 256M.

*--in-flight* _COUNT_
	Gets in flight. Default: 32, or as many as fit into a quarter of the arena. objd itself chooses how much it
	writes at once.

*--copies* *1*|*2*
	Number of folders on the disk that receive each object; see spill_copies in *objd.conf*(5). Default: 1.

*--compression* *none*|*lz4*|*zstd*
	See spill_compression in *objd.conf*(5). Objects below 1M are then filled with data that compresses to half
	its size, and that copy is timed. Rates refer to the uncompressed size. Default: none.

*--directory* _PATH_
	A folder on the disk to measure. Default: *TMPDIR*, else /tmp.

*--compare*
	Also run *fio* (Debian package fio) for each pass, on the files that objd wrote, with io_uring, O_DIRECT, and
	objd's block size and depth. The table shows the block size: objects below 64K are packed and written 1M at a
	time, and objects above 1M are read and written in blocks of 1M. fio moves at most 1G.

*--json*
	Print one JSON object a line for each size: size_bytes, total_bytes, memory_bytes, in_flight, copies,
	compression, pages, driver and passes. Each pass ("write", "read" or "random") has objects, seconds,
	bytes_per_second, objects_per_second and cpu_seconds_per_gib. Reads also have found_in_memory, p50_ns, p99_ns and
	max_ns. With *--compare* there is also comparison: program, test, size_bytes, in_flight, bytes_per_second,
	operations_per_second.

# FIGURES

Without a _NAME_, objbench measures all figures. If this build or machine cannot measure one, objbench prints
the reason. *--repeat* _N_ measures each figure _N_ times and reports the median. *--list* prints names and targets
without measuring. *--rdma-device* _DEVICE_[:_PORT_] names the device
for the verbs figures; the default is the first with an active port.

With *--json* each line is one object: figure, value, unit, better ("lower" or "higher"), yardstick,
yardstick_value, ratio, target, holds, samples, note. "yardstick" is the name of the baseline. holds is null
where a figure was not measured or its target does not apply.

*--markdown* prints a line about the machine and a Markdown table. The notes, and the figures that were not measured,
go to standard error. The range of several runs follows each median in brackets.

The daemons have objd's default pages, and objbench reserves none for them. The *local_put* figures never use the huge page
pool, so they show what a user without root gets.

*local_get_hit_10k*
	Get and release of a sealed 1 KiB object out of 10 thousand: ns, p50. Baseline: one shared-ring
	round trip.

*local_get_hit_1m*
	The same out of 1 million, in random order. Baseline: two dependent cache misses, timed by following a
	random cycle of pointers through 512 MiB of the same arena.

*local_get_hit_2_clients*
	One hot object, two processes: ns for each. Baseline: local_get_hit_10k.

*local_put_1k_awake*
	Put of 1 KiB while the daemon polls: us, p50. Baseline: shared-ring round trip.

*local_put_1k_asleep*
	The same while the daemon sleeps. Baseline: eventfd ping-pong.

*local_put_1k_listening*
	Put of 1 KiB on a node that has *listen* and runs the directory: us, the median of the means of 1,000 puts in a
	row. Baseline: a round trip of active messages, which its claim takes.

*local_put_1k_64_in_flight*
	Puts of 1 KiB a second by one client, 64 in flight.

*local_put_64m*, *local_put_1g*
	GB/s, also of the very first put of a fresh process. Baseline: the best of memcpy and a
	non-temporal copy into the same warm memory.

*local_put_64m_first*
	GB/s of the first put of 64 MiB of a fresh process, the median of five processes. Baseline: their later puts.

*local_delete*
	Delete of a 1 KiB object: us, p50.

*local_evict*
	Evicting one cache object, when 100,000 make room: us.

*list_first_page*
	The first page of 256 names, on a node that is alone and has a million: us, p50. Baseline: the same among
	1,000 names.

*idle_cpu*
	The idle daemon's CPU use: % of a core.

*restart_pause*, *restart_pause_1g*
	The longest call of a reader during *objctl restart*, on a node alone with a million objects in 8 GiB and in
	1 GiB: s.

The following figures start two nodes on the loopback interface, over TCP unless stated otherwise. Gets are of
objects that the reader's node does not have. A baseline from *ucx_perftest* runs after the nodes have stopped.

*ucx_tcp_pull_64m*, *ucx_tcp_pull_1g*
	GB/s of a get of one object, its lookup included. Baseline: one raw TCP stream between two
	processes, from and into buffers of the object's size.

*ucx_shm_pull_64m*
	The same over shared memory. Baseline: *ucx_perftest -t ucp_get* with messages of 64 MiB.

*ucx_tcp_multi_get_4k*
	Objects a second, 10,000 of 4 KiB in one call.

*ucx_tcp_get_4k_cached*, *ucx_tcp_get_4k_cold*
	One get of 4 KiB: us, p50; cached means by a ticket, which names the holder, and cold by id, without hints
	or guesses. The figure is refused if the directory's count of messages shows another path. Baseline of cached:
	three processes that only pass 4 KiB on. The first signals the second through shared memory, and the second
	fetches 4 KiB from the third over TCP. Baseline of cold: the same plus one round trip of 64-byte active
	messages, which is twice what *ucx_perftest -t ucp_am_lat* prints.

*tcp_read_4k*, *tcp_read_1m*
	One direct read of a fresh object into ordinary memory: us, p50. The client guesses the holder. Baseline: a process
	asks a second one for as many bytes, always the same ones, over TCP.

*ucx_tcp_registered_8m*, *ucx_tcp_registered_128k*
	GB/s of one *obj_read_ranges*() of 32 objects of 8 MiB, or of 128 objects of 128 KiB, into a buffer of
	*obj_alloc*(). Baseline: a multi-get of the same objects.

*ucx_tcp_ranges_8m*, *ucx_tcp_ranges_128k*
	The same into ordinary memory.

*pull_rate_limit_error*
	The deviation of pulls from their pull_bandwidth over 5 s: %.

*pull_fairness*
	Two gets of 256 MiB that start at once: the slower rate divided by the faster.

*get_64k_beside_prefetch*
	Get of 64 KiB while a prefetch of 1 GiB runs: us, p50. Baseline: the same on an idle link.

*broadcast_holder_bytes*
	Eight nodes get one object of 64 MiB at once. The bytes that they receive from its holder, in sizes
	of the object, in the worst of five rounds.

*broadcast_64m*
	The time until all eight have it: ms, p50. Baseline: the get of one node. All nodes share the
	machine's cores.

*pooled_puts_1m*
	Cache puts of 1 MiB on a full node, which hands one object to an empty node over TCP for each: GB/s.
	Baseline: gets of such objects by that node, 16 at a time.

*replicated_put_64m*
	Put of 64 MiB with two replicas, over TCP: ms, p50. Baseline: a plain put and then a get on the other
	node.

*repair_1g*
	Time from the first byte to the last replica, when a node with 16 objects of 64 MiB is lost: s. Baseline:
	a raw TCP stream of 1 GiB.

*delete_only_copy*
	Delete of an object of 1 KiB that only this node holds, among three nodes: us, p50. Another node runs the
	directory. Baseline: the put of that object.

*delete_32_nodes*
	The same delete among 32 nodes, all on this machine. Baseline: among three.

*replace_4k*
	Median time of a replace of 4 KiB, of which one other node has a copy. Neither node runs the directory.
	Baseline: a put of that size.

*replicated_replace_64m*
	Median time of a replace of 64 MiB with two replicas. Baseline: a plain put with two.

*node_bytes_plain*, *node_bytes_named*, *directory_bytes_plain*, *directory_bytes_named*
	Memory for each of 250,000 empty objects in their node, without the arena, and in the directory: bytes.
	The named objects have a TTL and a name of 32 bytes.

For the following figures, objbench connects to a private directory over TCP, as a node does.

*directory_updates*, *directory_lookups*
	Batched location updates, and lookups, a second.

*directory_round_trip*
	One lookup: us. Baseline: a round trip of active messages.

*lookup_128*
	A client's *obj_lookup*() of 128 objects of another node, through its daemon: us. Baseline: directory_round_trip,
	which has no client.

*directory_updates_1_backup*, *directory_updates_2_backups*
	Updates a second with two, and with three, directories. Baseline: directory_updates.

*directory_failover*
	Time from the death of the queried directory to the first answer of the next one: s.

The following figures need an RDMA device. Both nodes listen on its address, with *transport = verbs*. The
baselines from Debian's perftest run on the same device while no node runs.

*verbs_pull_64m*
	MB/s of a get of one object of 64 MiB, its lookup included. Baseline: *ib_read_bw* with 16 reads of 1
	MiB in flight.

*verbs_get_4k_cached*
	One get of 4 KiB by a ticket, which names the holder: us, p50. Baseline: *ib_read_lat* of
	4 KiB. A software device such as soft-RoCE has no target for this figure and the next, because
	system calls and context switches dominate the time there.

*verbs_get_4k_cold*
	The same get when the reader's node must first ask the directory, which it does over TCP. Baseline:
	*ib_read_lat* of 4 KiB.

*verbs_read_4k*, *verbs_read_4k_again*
	One direct read of 4 KiB into ordinary memory: us, p50. The first reads fresh objects, which the client must find in
	the holder's table, and the second the same object. Baseline: *ib_read_lat* of 4 KiB.

*verbs_multi_get_4k*
	Objects a second, 1,000 of 4 KiB in one call. Baseline: reads a second of *ib_read_bw*, 128 of 4 KiB in
	flight.

*verbs_registered_8m*, *verbs_registered_128k*
	MB/s of the reads of ucx_tcp_registered_8m and ucx_tcp_registered_128k. The note says how many bytes a CPU
	copied. Baseline: *ib_read_bw* with 16 reads of 1 MiB, or of 128 KiB, in flight.

*verbs_source_cpu*
	CPU time of the source's threads during gets of 256 MiB: % of the elapsed time. Baseline: the same
	with *transport = ucx*. The reader runs the directory.

The storage figures write at most 4 GiB to a folder below *TMPDIR* (default: /tmp) and remove it afterwards.
*fio* runs on the files that objd wrote, with io_uring and O_DIRECT, and with its buffers on huge pages if any are
free. Objects are put without being filled and are viewed in place, so no copy is timed.

*spill_write_1m*, *spill_write_4k*
	Spilling objects of 1 MiB and of 4 KiB, into files that were written before: GB/s. Baseline: *fio*
	writing 1 MiB at depth 16, each file synced once.

*durable_put_64m*
	Durable put of 64 MiB with one replica: ms, p50. Baseline: a plain put, plus *fio* writing and syncing 64 MiB
	in the same files.

*spill_read_1m*
	Gets of objects of 1 MiB that are in storage: GB/s. Baseline: *fio* reading 1 MiB at depth 16.

*restore_4k*
	One multi-get of 100,000 objects of 4 KiB from storage, named in random order: objects a second. Baseline:
	*fio* reading 4 KiB at random, depth 32.

*restore_4k_single*
	The same by single gets, 256 in flight, through an arena of 64 MiB.

*spill_cpu*
	CPU time of objd to spill or restore a GiB, whichever is higher: s. Baseline: the CPU time to checksum a
	GiB of the same arena in pieces of 1 MiB, with the checksum that objd uses for storage.

*spill_rss_growth*
	Growth of objd's memory outside the arena while it spills ten times the arena: MiB.

*working_set_3x*
	Cyclic gets of a working set three times the size of the arena: GB/s. Baseline: spill_read_1m.

*get_beside_restores*
	Getting and releasing an object in memory while another client restores objects: the 99th percentile in us.

# ACCEPT

Start it under *objrun*(1) on two or more hosts, with the same options on all. Each arena must have at least 16M, and
512M for objects of full size. The lowest rank of each host takes part, and its other ranks exit at once. The hosts form a
ring in which each reads from the one before it, all at the same time. Each host takes these steps:

. *objctl doctor*, and *objctl doctor --peer*, which times each rail, and messages over TCP and by RDMA. A *PROBLEM* fails the test.
. The reuse test. The host reads objects of 4 MiB, as gets and as ranges into a registered buffer, while their owner
  deletes them and writes others into the same memory. Each read must bring exactly the right bytes or find no object.
. The rates of a get and of a range read of 64 MiB and of a multi-get of 4 KiB objects, and the latency of a get of 4 KiB
  by ticket. All bytes are compared.
. The rate and latency of direct reads of 4 KiB with 1, 2, 4 and more threads, up to the number of CPUs or 32, and the
  share of them that was direct.
. *ib_read_bw* and *ib_read_lat* on each working rail, if perftest is installed. They listen on TCP ports that the
  system chooses, and get three tries to print a finite number. Their failure is reported and does not fail the test, nor does a low rate.
. A check that at least 99% of the bytes came by RDMA.
. Each kind of transfer: reads of a spilled object, a broadcast, reads from all hosts at once, a put with two replicas, and
  its replace. All bytes are compared, and all must come by RDMA.

For the last step, each host starts a second daemon with the job's network settings. Its arena has 32 MiB,
and 0.5 MiB more for each host, and it spills below TMPDIR.

Rank 0 prints a summary. It writes the report after each step, so a killed job leaves a part of it.

*--report* _FILE_
	The report, on the host of rank 0. Default: objd-accept.json.

*--allow-tcp*
	Pass also where reads do not use RDMA.

*--rounds* _COUNT_
	Rounds of the reuse test, and reads of each latency test and of *ib_read_bw*: 16 to 10000. Default: 1000.

*--timeout* _SECONDS_
	How long a rank waits for another at each step before it counts that one as dead. In the last step it
	waits 90 s longer, and each call has a quarter of this time. Default: 120.

The report is one JSON object with version, verdict ("passed", "failed" or "unfinished"), failures and hosts. It holds
host names, addresses and paths. It does not hold the cluster's secret, the environment, or a password in a URL. Each host
has those of these members that it reached:

rank, host, source_rank
	The host, and the rank that it reads from.

machine, os_release, libraries, cards
	Hardware, kernel, distribution and the daemon's libraries; each card's model, firmware, links and counters.

status, log
	The daemon's status report, with all settings, and the first and last 100 lines of its log.

doctor, doctor_peer, path
	The findings of step 1, and the result of *obj_test_peer*().

reuse
	rounds and object_bytes; verified and gone, the reads that brought an object and that found none; reused, the
	objects that this host wrote into the memory of the one before; and caught, the range reads in which bytes of
	another object arrived and objd refused them.

rates, perftest, verbs_share
	The results of steps 3 to 6. objd uses all rails together, and perftest one at a time.

transfers
	The result of step 7. received_bytes has the bytes of each kind of transfer by transport. The last host has
	lookup, with p50_us and the tcp_packets that the host sent for each. A step that ended early has failure and log.

# EXIT STATUS

*0*
	The measurement finished, whether or not the targets were met.

*1*
	The load or a check of *accept* failed, or standard output is closed or full.

*2*
	The arguments are wrong, or the file of *cache* is. *accept* has no objrun, has only one host, or cannot
	write its report.

# EXAMPLES

```
$ objbench figures local_put_64m --repeat 5 --json
$ objbench local --op put --size 64K --in-flight 16 --seconds 10
$ objbench local --op mixed --zipf --socket /run/objd/objd.sock
$ objbench remote --spawn 3 --sources 2 --size 64M --compare
$ objbench shuffle --nodes 4 --memory 256M --ratio 0.5,2
$ objbench cache requests.jsonl --nodes 4 --writers 4
$ objbench spill --directory /mnt/nvme --size 4K,1M --compare
$ srun -N 2 objrun --set rdma_traffic_class=104 objbench accept
```

# SEE ALSO

*objd*(8), *objctl*(1), *objrun*(1)
