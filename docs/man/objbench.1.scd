objbench(1)
; SPDX-License-Identifier: Apache-2.0

# NAME

objbench - measure the object store on this machine

# SYNOPSIS

*objbench* *local* [_OPTION_...]++
*objbench* *remote* [_OPTION_...]++
*objbench* *spill* [_OPTION_...]++
*objbench* *figures* [_NAME_...] [*--json*] [*--repeat* _N_] [*--list*] [*--objd* _PATH_] [*--rdma-device* _DEVICE_]++
*objbench* *--help*|*--version*

# DESCRIPTION

*objbench local* puts a load of your choice on *objd*(8) and shows rates and latencies.

*objbench remote* has nodes get objects of other nodes, and shows the same.

*objbench spill* writes objects of several sizes to storage and reads them back, and shows how fast that is
and what processor time it costs.

*objbench figures* measures named figures, each beside a yardstick that is measured in the same run, and
says whether it reaches its target. Ratios hold from one machine to the next where absolute numbers do
not.

All print what machine they ran on, start what they need (private objd in a temporary folder), and leave
nothing behind. All refuse to report from a debug or sanitizer build.

*--help* after a command shows that command's options.

# LOCAL

*--op* *get*|*put*|*delete*|*mixed*
	What to do; *mixed* is 9 gets to 1 put. Default: get.

*--size* _SIZE_
	Data of an object: bytes, or with K, M, G. Default: 1K.

*--metadata* _SIZE_
	Metadata of an object. Default: 0.

*--objects* _COUNT_
	How many objects, of all workers together.

*--processes* _COUNT_, *--threads* _COUNT_
	Processes, each with a client of its own, and threads of each.

*--in-flight* _COUNT_
	Operations in flight, of each thread.

*--seconds* _SECONDS_
	How long.

*--random*
	Get in random order.

*--zipf* [_EXPONENT_]
	Get some objects much more often than others. Default exponent: 0.99.

*--socket* _PATH_
	Load a running objd instead of a private one.

*--memory* _SIZE_
	The arena of the private objd. Default: what the load needs.

*--objd* _PATH_
	The daemon to start. Default: the one beside objbench.

*--json*
	The report as one JSON object.

# REMOTE

Objects are put on one node, brought to the other sources, and then got by all readers at once; that is a
round. Only the gets are timed. After each round one object of each reader is compared with what was put.

*--size* _SIZE_
	Data of an object: bytes, or with K, M, G. Default: 1M.

*--in-flight* _COUNT_
	Gets in flight, of each reader.

*--sources* _COUNT_, *--readers* _COUNT_
	Nodes that hold each object, and nodes that get it. They are different nodes: with *--socket* the
	first ones hold and the last ones get.

*--seconds* _SECONDS_
	How long, without what is between rounds.

*--spawn* _COUNT_
	Nodes of a private cluster on the loopback, of which the first runs the directory. Default: as many as
	the load needs.

*--chunk* _SIZE_
	object_chunk_size of the private nodes: how much one read brings. See *objd.conf*(5).

*--memory* _SIZE_
	The arena of each private node. Default: what the load needs.

*--transport* *verbs*|*ucx*|*auto*
	The data plane of the private nodes, see *objd.conf*(5). With *verbs* they listen on the device's own
	address, and read over it or not at all. Default: what objd chooses.

*--rdma-device* _DEVICE_[:_PORT_]
	The device for *--transport verbs*. Default: the first that has a port that is up.

*--transports* _LIST_
	What UCX may use (UCX_TLS) between the private nodes, and in the comparison: *tcp* (the default), or
	*tcp,shm* for shared memory.

*--objd* _PATH_
	The daemon to start. Default: the one beside objbench.

*--socket* _PATH_
	Load a running cluster instead; once for each node.

*--compare*
	Run *ucx_perftest* (of Debian's ucx-utils), too, when the nodes are gone: gets, and active messages,
	as large as the nodes' reads and as many in flight. With *--transport verbs* run *ib_read_bw* and
	*ib_read_lat* (of Debian's perftest; the latter where an object is one read) instead, on the same device.

*--json*
	The report as one JSON object: size_bytes, in_flight, sources, readers, rounds, seconds,
	objects_per_second, bytes_per_second (of all readers together), gets, p50_ns, p90_ns, p99_ns, p999_ns,
	max_ns; with *--chunk* also object_chunk_size; with *--transport* also transport; with *--compare* also
	comparison, for each test program, test, size_bytes, in_flight, and what it measures of
	bytes_per_second, operations_per_second, p50_us; nothing of them where it printed no number.

# SPILL

For each size a private objd spills whatever is put, at once. Three passes are timed: all objects are written,
are got in the same order, and those that are then in storage only are got in random order. An object that a get
finds in memory does not count. They are written into files that were written before, and are viewed in place when
they are got, so that no copy is timed.

Each pass is a line: GB/s, objects a second, CPU time of objd for a GiB, and for gets their latencies, which are
taken as the gets are collected, in order. A write has none: a put is over before its bytes are on the disk.

*--size* _SIZE_[,_SIZE_...]
	Data of an object: bytes, or with K, M, G. Also once for each size. Default: 4K,64K,1M.

*--total* _SIZE_
	Objects of each size together, at least twice as much as the arena holds. Each copy needs a little more disk.
	Default: 1G, or four times the arena if that is more.

*--memory* _SIZE_
	The arena, at least twice as much as is in flight. Default: 256M.

*--in-flight* _COUNT_
	Gets in flight. Default: 32, or as many as a quarter of the arena holds. objd itself chooses how much it
	writes at once.

*--copies* *1*|*2*
	How many folders of the disk get each object: spill_copies, see *objd.conf*(5). Default: 1.

*--compression* *none*|*lz4*|*zstd*
	spill_compression, see *objd.conf*(5). Objects below 1M are then filled, with bytes that get half as large;
	the copy is timed. Rates are of what was put. Default: none.

*--directory* _PATH_
	A folder on the disk to measure. Default: *TMPDIR*, else /tmp.

*--objd* _PATH_
	The daemon to start. Default: the one beside objbench.

*--compare*
	Run *fio* (of Debian's package of that name), too, on the files that objd has left: for each pass with
	blocks as large as objd's and as many in flight, with io_uring and O_DIRECT. The table shows
	these blocks: objects below 64K are packed, and written 1M at once; a larger one than 1M is read and written in
	blocks of 1M. At most 1G is compared.

*--json*
	An object a line for each size: size_bytes, total_bytes, memory_bytes, in_flight, copies, compression, pages,
	driver, and passes, for each pass ("write", "read" or "random"), objects, seconds, bytes_per_second,
	objects_per_second, cpu_seconds_per_gib; for reads also found_in_memory, p50_ns, p99_ns, max_ns; with
	*--compare* also comparison: program, test, size_bytes, in_flight, bytes_per_second, operations_per_second.

# FIGURES

Without a _NAME_ all figures are measured; one that this build or machine cannot measure is printed with
the reason, never left out. *--repeat* _N_ measures each _N_ times and takes the median. *--list* prints
names and targets, and measures nothing. *--objd* _PATH_ is the daemon to measure, *--rdma-device* _DEVICE_[:_PORT_]
what the verbs figures are measured on (default: the first that has a port that is up).

With *--json* each line is one object: figure, value, unit, better ("lower" or "higher"), yardstick,
yardstick_value, ratio, target, holds, samples, note. The yardstick is the baseline of the same run. holds is null
where a figure was not measured or its target does not apply.

*local_get_hit_10k*
	Get and release of a sealed 1 KiB object out of 10 thousand: ns, p50. Yardstick: one shared-ring
	round trip. Target: at most 100 ns.

*local_get_hit_1m*
	The same out of 1 million, in random order. Yardstick: two dependent cache misses, timed by following a
	random cycle of pointers through 512 MiB of the same arena. Target: ratio at most 1.5.

*local_get_hit_2_clients*
	One hot object, two processes: ns for each. Yardstick: local_get_hit_10k. Target: ratio at most
	1.2.

*local_put_1k_awake*
	Put of 1 KiB while the daemon polls: us, p50. Yardstick: shared-ring round trip. Target: at most
	3 us.

*local_put_1k_asleep*
	The same while the daemon sleeps. Yardstick: eventfd ping-pong. Target: ratio at most 1.5.

*local_put_1k_64_in_flight*
	Puts of 1 KiB a second by one client, 64 in flight. Target: at least 500,000 a second.

*local_put_64m*, *local_put_1g*
	GB/s, also of the very first put of a fresh process. Yardstick: the best of memcpy and a
	non-temporal copy into the same warm memory. The arena has the pages that objd's default settings give without
	root: transparent huge pages if the kernel offers them for shared memory, else 4 KiB pages, and never pages
	of the huge page pool. Target: ratio at least 0.9.

*local_delete*
	Delete of a 1 KiB object: us, p50. Target: at most 3 us.

*local_evict*
	Evicting one object, when 100,000 make room: us. Target: at most 1 us.

*idle_cpu*
	The daemon's CPU when nothing happens: % of a core. Target: below 1.

The next ones start two nodes on the loopback, with UCX over TCP if nothing else is said. Gets are of objects
that the reader's node does not have. Where a yardstick is *ucx_perftest*, it runs in the same figure, when
the nodes are gone.

*ucx_tcp_pull_64m*, *ucx_tcp_pull_1g*
	GB/s of a get of one object, its lookup included. Yardstick: one raw TCP stream between two
	processes, from and into buffers of the object's size. Target: ratio at least 1.

*ucx_shm_pull_64m*
	The same over shared memory. Yardstick: *ucx_perftest -t ucp_get* with messages of 64 MiB. Target:
	ratio at least 0.9.

*ucx_tcp_multi_get_4k*
	Objects a second, 10,000 of 4 KiB in one call. Target: at least 100,000 a second.

*ucx_tcp_get_4k_cached*, *ucx_tcp_get_4k_cold*
	One get of 4 KiB: us, p50; cached: the reader's node was told the location before. Yardstick of cached:
	three processes that only pass 4 KiB on. The first signals the second through shared memory, and the second
	fetches 4 KiB from the third over TCP. Yardstick of cold: the same plus one round trip of 64-byte active
	messages, which is twice what *ucx_perftest -t ucp_am_lat* prints. Targets: ratio at most 1.3, and at most 1.6.

*pull_rate_limit_error*
	How far pulls are off their pull_bandwidth over 5 s: %. Target: at most 5.

*pull_fairness*
	Two gets of 256 MiB that start at once: the slower one's speed over the faster one's. Target: at least
	0.9.

*get_64k_beside_prefetch*
	Get of 64 KiB while a prefetch of 1 GiB runs: us, p50. Yardstick: the same on an idle link. Target:
	ratio at most 3.

The next ones need an RDMA device. Both nodes listen on its address, with *transport = verbs*. The yardsticks of
Debian's perftest run on the same device when the nodes are gone.

*verbs_pull_64m*
	MB/s of a get of one object of 64 MiB, its lookup included. Yardstick: *ib_read_bw* with 16 reads of 1
	MiB in flight. Target: ratio at least 0.95.

*verbs_get_4k_cached*
	One get of 4 KiB whose location the reader's node was told before: us, p50. Yardstick: *ib_read_lat* of
	4 KiB. Target: ratio at most 3 on an RDMA card. A software device such as soft-RoCE has no target, because
	system calls and context switches dominate the time there.

*verbs_multi_get_4k*
	Objects a second, 1,000 of 4 KiB in one call. Yardstick: reads a second of *ib_read_bw*, 128 of 4 KiB in
	flight. Target: ratio at least 0.5.

*verbs_source_cpu*
	Run time of the source's threads during gets of 256 MiB: % of the time they take. Yardstick: the same
	with *transport = ucx*. The reader runs the directory. Target: ratio at most 0.1.

The figures of storage write to a folder below *TMPDIR* (default: /tmp), at most 4 GiB, which is removed
afterwards. *fio* (of Debian's package of that name) is run on the files that objd
wrote, with io_uring and O_DIRECT, its buffers on huge pages where there are free ones. The objects are not filled when they are put, and are viewed
in place when they are got, so that no copy is timed.

*spill_write_1m*, *spill_write_4k*
	Spilling objects of 1 MiB and of 4 KiB, into files that were written before: GB/s. Yardstick: *fio*
	writing 1 MiB at depth 16, each file synced once. Target: ratio at least 0.9 and 0.7.

*spill_read_1m*
	Gets of objects of 1 MiB that are in storage: GB/s. Yardstick: *fio* reading 1 MiB at depth 16.
	Target: ratio at least 0.9.

*restore_4k*
	One multi-get of 100,000 objects of 4 KiB from storage, named in random order: objects a second. Yardstick:
	*fio* reading 4 KiB at random, depth 32. Target: ratio at least 0.7.

*restore_4k_single*
	The same by single gets, 256 in flight, through an arena of 64 MiB.

*spill_cpu*
	CPU time of objd for a GiB to storage or back, the dearer way: s. Yardstick: the CPU time to checksum a
	GiB of the same arena in pieces of 1 MiB, with the checksum that objd uses for storage. Target: ratio at most
	2.5.

*spill_rss_growth*
	How much memory besides the arena objd gains while ten times the arena is spilled: MiB. Target: at most
	64.

*working_set_3x*
	Gets in turn of three times as much as the arena holds: GB/s. Yardstick: spill_read_1m. Target: ratio at
	least 0.8.

*get_beside_restores*
	Getting and releasing an object in memory while another client does that: the 99th percentile in us. Target:
	at most 5.

# EXIT STATUS

*0*
	Measured, whether targets are met or not.

*1*
	The load failed, or standard output is closed or full.

*2*
	The arguments are wrong.

# EXAMPLES

```
$ objbench figures local_put_64m --repeat 5 --json
$ objbench local --op put --size 64K --in-flight 16 --seconds 10
$ objbench local --op mixed --zipf --socket /run/objd/objd.sock
$ objbench remote --spawn 3 --sources 2 --size 64M --compare
$ objbench spill --directory /mnt/nvme --size 4K,1M --compare
```

# SEE ALSO

*objd*(8), *objctl*(1)
