objctl(1)
; SPDX-License-Identifier: Apache-2.0

# NAME

objctl - operate the object store of this node and look at its cluster

# SYNOPSIS

*objctl* [*--socket* _PATH_] [*--json*] [*--timeout* _MS_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*objctl* stores files in the object store that *objd*(8) runs on this node, retrieves them, and shows the store's
content and the holders of its memory. It uses only the public library *libobj*(3).

Objects are immutable. Each has a 16-byte id, data, and optionally metadata. An _ID_ has one of three forms:

- 32 hex digits of either case
- *name:*_NAME_, for the id that is derived from a name. Equal names give equal ids on all nodes and in
  all languages (XXH3-128 of the name's bytes). *put* stores the name with the object.
- a ticket, as the command *ticket* prints it. *get* then asks the ticket's node instead of the directory.

# GLOBAL OPTIONS

These options may come before or after the command.

*--socket* _PATH_
	The socket of objd. For the default, see ENVIRONMENT.

*--json*
	Print results and errors as JSON, one object a line. See OUTPUT.

*--timeout* _MS_
	How long to wait, in milliseconds; 0 does not wait, and -1 waits indefinitely. *put* waits for memory,
	and then as long again for other nodes (default 30000; with *--replicas* or *--durable*, plus 100 for each MB that is
	copied). *get* waits for the object (by default as long as some node has it or this node is
	creating it; 0 asks only this node). *wait*, *follow* and *restore* wait for their objects (by default
	indefinitely). For *prefetch* it is the lifetime of the request (default 600000). It also limits the
	time to connect to objd, which is at most 5 s.

*--version*
	Print the versions of objctl and of libobj, and exit.

*-h*, *--help*
	Print help with examples, and exit. After a command, print the help for that command.

# COMMANDS

*put* _FILE_ [*--id* _ID_ | *--name* _NAME_] [*--metadata* _TEXT_|@_FILE_] [*--cache*] [*--scope* _NAME_] [*--ttl* _SECONDS_] [*--replicas* _N_] [*--durable*] [*--replace*] [*--if-version* _VERSION_] [*--no-inherit*] [*--no-progress*]
	Store the content of _FILE_ as an object and print its id, which is random by default. objctl reads a
	regular file directly into the store's memory. It buffers other input (*-* for standard input, pipes,
	devices) first, because an object's size must be known in advance. The object becomes visible only when
	it is complete, and a failed put leaves nothing behind.

	The put fails if the file changes meanwhile. It also
	fails if any node has an object with that id, so of several puts of one id, one succeeds. When it has
	returned, every node finds the object.

	With *--replace*, the object takes the place of the one with its id on all nodes. Readers get the old one or
	the new one, and after the put only the new one. *--if-version* replaces only that version, which *lookup --json*
	prints, and 0 succeeds only if there is no object. It fails if the object is lost. A put without it ends the loss.

	A replace inherits the old object's replicas, durability and scope, unless the options name them. With *--no-inherit* it
	has only its own options, like a new object. It never inherits *--cache*, and a TTL only with *--if-version*. The files of a folder
	inherit nothing.

	The name is stored with the object. objctl refuses a name of more than 1024 bytes. A file with a name may be larger than the arena,
	and is then stored in parts. A private or executable file keeps its mode.

	The object is kept: it may be spilled or moved, but is never dropped. When there is no room anywhere, a put waits and
	then fails with a message that names who holds the memory. With *--cache*, objd drops the object when it needs
	room, also from storage when that is full.

	*--scope* frees the object when that scope ends, and *--ttl* frees it after _SECONDS_, which may have a
	fraction. With *--replicas*, the put returns when _N_ nodes keep the object. It waits for missing nodes and for
	room until the timeout. With *--durable*, it returns when each replica is in storage. A node without storage
	refuses such a put, and holds no replica of it. *--cache* excludes *--durable* and more than one replica.

	The options --keep, --exclusive and --visible describe every put. They are accepted and have no effect.

*put* _FOLDER_ [*--name* _NAME_] [*--delete*] [_OPTION_...]
	Store each file below _FOLDER_ as _NAME_/_PATH_, and print *name:*_NAME_/. _NAME_ is the folder's own name by
	default. Python reads these files as objd://_NAME_/_PATH_. The options of *put* apply to each file, except for
	*--if-version*. objctl stores empty folders, but no times.
	Each file keeps its mode. One below a folder that keeps other users out is stored as private.

	objctl follows symbolic links to files, and stores all other links as links. It stores nothing if it finds a pipe, a socket or a
	device, or if a name would belong to both a file and a folder. The put fails if a path, size or time in _FOLDER_ changes meanwhile.
	A file that is already stored needs *--replace*. Stored files that _FOLDER_ lacks then stay, with a warning. *--delete* implies
	*--replace*, and removes them; it refuses a _FOLDER_ without files. *rm --prefix* _NAME_/ deletes a whole folder.

	The files appear one by one, and until the last the object _NAME_/.objd-put-_KEY_/ makes readers wait. Puts of different files may run at
	once. A put with *--delete* ends those in its folder, and later ones wait for it, for 60 s or *--timeout*. A put that fails or is interrupted
	removes the files that it has added. If it has replaced files, or was killed, *get* fails until a put of the same paths with *--replace*,
	or one with *--delete*, has succeeded.

	objctl stores a file above half of the arena in parts, so a node with storage takes files that are larger than its
	memory. With *--cache*, *--ttl* or a scope, each file is one object and must fit into the arena; the scope of
	*objrun*'s own store does not count. Any delete or replace of the file frees its parts.

*get* _ID_ [_FILE_] [*--range* _OFFSET_:[_LENGTH_]]... [*--if-exists*] [*--metadata*] [*--sync*] [*--no-progress*]++
*get* *--name* _NAME_ [_FILE_] [*--range* _OFFSET_:[_LENGTH_]]... [*--if-exists*] [*--metadata*] [*--sync*] [*--no-progress*]
	Write an object's data to _FILE_, directly from the store's memory. The file appears, or replaces an
	existing one, atomically when it is complete. objctl keeps an existing file's permissions, unless the stored file is more private,
	and follows a symbolic link. With *-* or without _FILE_, it writes to standard output. It writes binary data to a
	terminal only with an explicit *-*.

	Without *--timeout*, objctl waits for an object that is being created, is in storage, or is on another
	node, and fails at once if no node has it. With *--if-exists* it waits for no put and no seal, also if
	*--timeout* is given. Without *--timeout*, a ticket implies *--if-exists*.

	*--range* writes only _LENGTH_ bytes from _OFFSET_ on, or the rest without _LENGTH_. Both are sizes such as
	4096 or 1M. Several ranges are written one behind the other. Only they travel, and no copy stays on this node,
	so the object may be larger than its arena. objctl holds the ranges in its own memory, and writes nothing if one
	goes beyond the end of the object. All ranges are from one put, even if the id is deleted and put again
	meanwhile.

	objctl reads the data of an object that is larger than this node's arena in ranges of 8 MiB, and *--timeout*
	applies to each. That needs the directory, also with a ticket. If the object is replaced or deleted meanwhile,
	the command fails: a file stays unchanged, and a pipe has received only bytes of the first put.

	*--metadata* writes the metadata instead of the data. *--sync* returns only when the file and its name
	are on disk.

	objctl assembles a file that is stored in parts.

*get* *name:*_NAME_ _FOLDER_ [*--delete*|*--merge*] [*--partial*] [*--sync*] [*--no-progress*]
	If no object has this name, write the files below _NAME_/ on all nodes into _FOLDER_. Files from 1 MiB on travel through
	copies in this node's free memory, so nodes that get one folder pass it on to each other. *--timeout* applies to each 8 MiB.
	Files get their stored mode, less the umask.

	objctl writes into a hidden folder, .objctl-partial-_HEX_, so a failed read leaves _FOLDER_ unchanged. A new _FOLDER_ appears when it
	is complete, and in an existing one each file is replaced atomically. The next get removes a hidden folder that SIGKILL has left.
	Several processes may get one folder into the same place.

	objctl refuses a _FOLDER_ that has files which the stored folder lacks. *--delete* removes them, and *--merge* keeps them.

	objctl never writes outside _FOLDER_, and makes stored links last. It writes nothing if a stored path has a component that is empty, "." or "..",
	or if a name belongs to both a file and a folder. Only *--delete* removes a file or link that stands where a folder belongs.

	The command writes a whole folder or fails. It waits for 60 s or *--timeout* while a put or removal of the folder is unfinished,
	a silent node may have files of it, or the cluster has no leader. It fails at once if a file is lost, or may have been lost unnoticed;
	see *forget*. The get of an absent file of that folder does the same. *--partial* takes the files that are there, with a warning. objctl cannot notice cache objects that were evicted, or files that have expired.

	With *--timeout*, objctl also waits for a folder that is not there yet. End _NAME_ with a slash to say that it is a folder.
	Otherwise objctl cannot tell a folder from an absent object while no directory answers.

*follow* _ID_ [*--after* _VERSION_] [*--count* _COUNT_]
	Print an object's data, and print it again whenever the object is replaced, until Ctrl-C or for _COUNT_ values.
	objctl adds a newline to a value that does not end with one, and writes no binary data to a terminal. With *--json*
	it prints only the id and the version, and fetches no data. *--after* leaves out the versions up to _VERSION_.

	objctl may skip values, but never misses the last one. If the object is absent or deleted, it waits for the next
	put. *--timeout* applies to each value, and the command fails when it expires.

*put-many* _LIST_ [*--metadata* _TEXT_|@_FILE_] [*--cache*] [*--scope* _NAME_] [*--ttl* _SECONDS_] [*--replicas* _N_] [*--durable*] [*--replace*] [*--no-inherit*]
	Store a batch of objects, and print the ids of those that were stored. Each line of _LIST_ is _ID_ _FILE_...,
	and the object's data is the concatenation of these files. The options are those of *put*, and apply to every
	object. If an id repeats, its later lines fail; with *--replace* the last one counts. See LISTS.

*read-ranges* _LIST_ [*--if-exists*]
	Read byte ranges of many objects in one batch, as *get --range* does for one object. Each line of _LIST_ is
	_ID_ _OFFSET_:[_LENGTH_] _FILE_, and each range needs its own _FILE_. A range that fails leaves its file unchanged.
	objctl reads a long list in parts, and ranges of one id in two parts may be from different puts.

	An object that no node has fails at once, and the others may take 60 s. With *--timeout* and without
	*--if-exists*, objctl also waits for puts. See LISTS.

*ls* [_PREFIX_] [*--local*|*--cluster*] [*--lost*|*--under-replicated*] [*--partial*] [*--prefix* _TEXT_] [*--after* _NAME_] [*--delimiter* _TEXT_] [*-l*|*--long*] [*-b*|*--bytes*] [*-q*|*--quiet*] [*--state* _STATE_,...] [*--min-size* _SIZE_] [*--sort* _KEY_] [*-r*|*--reverse*] [*--limit* _COUNT_]
	List the objects of all nodes, each once, with their names, owners, the number of nodes that have them, and the
	options of their puts; ttl is the time that is left. _PREFIX_ selects ids that begin with these hex digits, and
	*--prefix* selects names that begin with _TEXT_. Every put that has returned is listed. Objects that appear or
	disappear meanwhile may or may not be.

	Named objects come first; unnamed ones follow, unless *--prefix* or *--after* is given. objctl fetches and prints
	names page by page. It waits up to 8 s for a directory that is rebuilding. A node that is alone lists its own objects.

	The command fails at the first page that may be incomplete, as when a silent node has such names, or the cluster has no
	leader. *--partial* lists what is known, with a warning. A folder that may have lost files has the lost entry .objd-gap; see *forget*.

	*--local* lists the objects and copies in this node's memory and storage, and asks no other node. *--cluster* is
	the default.

	An object that has no copy left has the state *lost*, until it is put again or deleted, or its node returns with it.
	*--lost* lists only those, each with the node of its last copy. *--under-replicated* lists only the objects that
	fewer nodes keep than their puts asked for, the lost ones included.

	*--after* leaves out the names up to _NAME_. To read a long list in parts, combine it with *--limit*, and
	pass the last name of one part to the next.

	*--delimiter* shows the names that have _TEXT_ behind the prefix as one row for each common prefix, like the
	folders of a file system. Such a row has the state *prefix* and no id, and *--quiet* leaves it out.

	*--long* shows all fields. With *--local* these include views and pins, which takes one request to objd for each object.
	*--bytes* shows exact sizes, and *--quiet* only ids.

	_STATE_ is *creating* (not yet sealed), *sealed*, *evicting* (leaving memory), *spilled* (only in
	storage), or *lost*. _SIZE_ is a number of bytes, optionally with K, M, G, T or P, which are powers of 1024: 64M,
	1.5GiB. _KEY_ is *id*, *name*, *size*, *state*, or *none*, which is fastest because listing can
	stop at the limit. The default is *name*. With *--local* it is *id*, unless *--prefix*, *--after* or
	*--delimiter* is given. Names are compared byte by byte.

*stat* _ID_...
	Show each object's name, state, sizes, options, number of views and owner pins, and the URL of its record in this
	node's storage.

*rm* _ID_...++
*rm* *--prefix* _TEXT_ [*--force*] [*--partial*]
	Delete objects. Further gets do not find them, and their memory is freed when the last view is released.
	Deleting an object that does not exist succeeds. The objects are deleted as one batch, so they share the
	wait for other nodes. The name of a folder fails with advice if it ends in a slash, and otherwise gets a warning.
	Without a leader, the command fails and deletes nothing.

	*--prefix* deletes the objects of the whole cluster whose name begins with _TEXT_, page by page, and prints
	how many it deleted, the missing and lost ones included. An object that is put meanwhile may stay. An empty _TEXT_ matches every named object,
	and needs *--force*.

	Readers of a folder wait until its removal has finished, also if that is killed. The removal ends the puts in the folder,
	and waits 60 s or *--timeout* for a put or removal above it.

	If the cluster cannot name all objects, as while a node that may have files of a folder is away, the command says so
	and fails. With *--partial* it deletes those that are known, and warns.

*pin* _ID_... *--owner* _NAME_
	Keep objects in memory until *unpin* or *rm*, on behalf of an owner, which is a name of 1 to 31 bytes.
	The pin outlives objctl. A second pin by the same owner has no effect. An object in this node's storage
	is restored first, with a timeout of 10 s.

*unpin* _ID_... *--owner* _NAME_
	Remove an owner's pins.

*contains* _ID_...
	Print whether each object is sealed on this node. The exit status is 1 if one is not.

*wait* _ID_... [*--count* _COUNT_]
	Wait until all objects, or _COUNT_ of them, are on this node, and print the ids of those that are. The
	ids are also printed after a timeout.

*status* [*--audit*] [*--wait*]
	Show the daemon's state: the arena and its ledger, the object table, the holders of memory that cannot
	be evicted, sessions, counters and settings. *--audit* makes objd recompute the ledger from the objects,
	which takes time in proportion to their number. The exit status is 1 if the result differs.
	*--wait* first waits until objd has started, for 60 s or for *--timeout*. It does not wait for the node to join a cluster.

	In the arena's bar, *#* is sealed memory, *P* is its owner-pinned part, *u* is objects being created,
	*w* is deleted objects that are still viewed, and *.* is free.

	Once a node has used location hints, the section CLUSTER shows how often they were right.

*top* [*-n*|*--frames* _COUNT_] [*-d*|*--delay* _SECONDS_]
	Show state and rates, refreshed every 2 s or every _SECONDS_, until *q* or Ctrl-C. If standard output is
	not a terminal, or objctl runs in the background, it prints the frames one after another.

*metrics* [*-o*|*--output* _FILE_ | *--listen* _HOST:PORT_] [*--no-holders*]
	Print the daemon's state as Prometheus metrics, write them atomically to _FILE_, or serve them over HTTP. See
	METRICS.

*nodes*
	Show the cluster's nodes as the directory knows them: number, status, address, arena usage, load and version.
	This node is marked.

*where* _ID_...
	Show the name and options of the objects, and each copy with its node, role and state. The *primary* copy is the one that its node
	keeps. *secondary* copies were fetched by gets and are usually evicted first. A *partial* copy is still being
	fetched, and already serves other nodes. The exit status is 1 if one of the objects is on no node.
	An object is *missing* while the node of its last copy is silent, and a kept one is *lost* after that.

	For a record in this node's storage, objctl shows the URL. For a record on shared storage, it shows the
	URL by which this node reaches it, and the node that wrote it, which may be dead.

*lookup* _ID_...
	Print for each object whether it is present on any node, absent, lost or unknown, and for a present one the bytes
	of its data and the place of the nearest copy. No data moves. An object is unknown if the directory does
	not answer within *--timeout* (default 10000), or if its only holder is silent. The exit status is 1 unless
	all are present.

*ticket* _ID_...
	Print a ticket for each of these objects of this node. A *get* of the ticket on another node needs no
	directory, and finds the object as soon as its put has returned. See TICKETS in *libobj*(3).

*transfers* [*-w*|*--watch*] [*-n*|*--frames* _COUNT_] [*-d*|*--delay* _SECONDS_]
	Show the objects that this node is fetching: class, progress, rate, sources, and what stalled transfers
	are waiting for. *--watch* refreshes the list every second or every _SECONDS_, until *q* or Ctrl-C.

	The classes are *get*, *wait* and *prefetch*, in descending priority.

*prefetch* _ID_...
	Fetch objects from other nodes or from this node's storage in the background, at a lower priority than
	gets and waits. objctl does not wait for them, and they may be evicted again before they are read.

*push* _ID_... *--node* _NODE_
	Make another node prefetch objects. _NODE_ is its number in *nodes*.

*drain* [*--cancel*] [*--no-progress*]
	Hand all objects of this node to other nodes, spilled ones included, and return when the node can be
	stopped without loss. From the start of the command the node refuses puts and takes no replicas; gets
	still work. The drain waits for objects that clients have not sealed yet, and for a spill directory or
	bucket that is away, and says so. Each object keeps its retention, and one that is in storage goes to a node
	with storage. The other nodes drop only cache objects for room. The option --evict is accepted and has no effect.

	The command fails if the other nodes lack room or storage, if a record is damaged, or if another node has put
	different bytes under an object's id. The message names the object. Nothing is lost, the other nodes release the
	copies that they took, and the node takes puts again.
	*--cancel*, Ctrl-C and the end of *--timeout* also end the drain, but a crash of objd does not. A stop of objd continues it until
	no bytes have moved for _stop_timeout_s_, and erases the objects that other nodes confirm.

	The command warns if too few nodes remain for all replicas of an object, and if this node runs the
	cluster's only directory or one of several.

*restart*
	Replace the daemon by the installed program, in the same process and with the same arguments. The new program
	reads the configuration again. Objects, scopes, pins, unsealed objects and registered buffers stay, and views
	stay valid. Calls wait and then go on. Counters begin at 0.
	A node near its _memory_limit_ first evicts objects that it may drop, to make room.

	The command fails, and the old daemon goes on, if the new program or its configuration is bad, if the node is
	draining, or if a put or delete still waits for storage or for other nodes' copies after 3 s.
	It also fails for a change of
	_socket_, _object_store_memory_, _huge_pages_, _objects_max_, _fallback_directory_, _fallback_capacity_,
	_node_id_, _listen_, _directory_listen_, _embedded_directory_, _transport_, _rdma_device_ or _state_directory_,
	and if the node would get its first _spill_directory_ or lose its last. These need a stop and a start.

	If the new program passes its check and then cannot start, the old one takes over again with its old settings, and
	the command says why. If the handover is damaged, objd logs takeover_failed and starts from its storage, as after a crash.

*forget* _NODE_++
*forget* *--gaps*
	Remove a dead node from the cluster, so that the leader stores no more deletes for it and does not count it
	among the members. _NODE_ is its number in *nodes*. The command refuses a node that is alive or no member.
	If the node returns, it joins again and withholds the objects that no other node has; see
	_unconfirmed_objects_ in *objd.conf*(5). A node leaves by itself when it stops after a drain, or with
	nothing in storage.

	*--gaps* accepts the losses that no directory has watched, in the whole cluster. Folders then count as whole with the files
	that they have. *doctor* names those folders.

*spill* _ID_...|*--all* [*--no-progress*]
	Write objects, or all objects in memory, to this node's storage now; objd also does this by itself when
	memory runs short. The command returns when the objects are durable: they then survive a crash of objd
	and can be evicted. If some objects cannot be written, objctl reports them and writes the rest.

*restore* _ID_... [*--no-progress*]
	Read objects from this node's storage into memory, in parallel. objctl waits for them, by default
	indefinitely. They may be evicted again afterwards.

*spill-status* [*-d*|*--delay* _SECONDS_]
	Show this node's storage: the number of objects, and the writes and reads in progress. For each spill
	directory, show its rates, queue, live and dead bytes, free space, totals since start and errors, and
	whether it is shared.

	Rates are measured for one second, or for _SECONDS_. With 0, the command omits them and returns at once.

*scopes*
	Show the scopes of the whole cluster: state, members, objects, bytes, quota and grace period. A scope owns
	the objects that were put with its name. They are freed on all nodes when it ends.

	The state is *open* while it has members, *idle* during its grace period, or *lasting*. *ended* means that
	objects arrived after its end and will be freed. *unknown* means that no node has its record: its objects
	are kept, and it is shown by its id.

*scope* *create*|*set* _NAME_ [*--lasting*|*--no-lasting*] [*--grace* _SECONDS_] [*--quota* _SIZE_]
	Start a scope if there is none, and change the given settings. The two words mean the same. A scope ends
	when its last member has been gone for *--grace* (default: *scope_grace_period_s* of *objd.conf*(5)). This
	command is a member only while it runs. A *--lasting* scope stays until it is ended by hand.

	*--quota* limits the scope's primary copies and unsealed objects on each node, in memory or storage. 0
	removes the limit. A put over the quota waits for room in its scope, and then fails.

*scope* *end* _NAME_
	End a scope and free its objects. The command returns when all connected nodes have done so; the others
	follow when they return. Puts of its members fail until they open it again. _NAME_ may also be an id that
	*scopes* shows.

*doctor* [*--memory* _SIZE_] [*--listen* _HOST:PORT_] [*--directory* _HOST:PORT_[,...]]
	Check this machine and its objd: memory, huge pages, NUMA, locked memory, /dev/shm, io_uring, storage, RDMA
	devices (ports, GIDs in the order in which objd tries them, limits, nodes that did not answer the probe), UCX's
	transports, the connections to objd and its directory, a tunnel that RDMA bypasses, and whether the
	secret in use is still that of its file. Of the cluster it checks the leader and
	etcd's members, size and alarms, and
	reports absent nodes, lost objects, missing replicas, what this node withholds, where its messages travel, and why its clients do not read
	directly. Each finding is *ok*,
	*warning* or *PROBLEM*, and states the consequence and the fix. The exit status is 1 if there is a problem.

	If no objd runs yet, the options describe the planned one: *--memory* is its arena size (default: 30% of
	memory), *--listen* is an address that must be free, and *--directory* is one that must answer. Without
	*--directory*, the port after that of *--listen* must also be free. If an objd runs, these options are refused.

*doctor* *--peer* _NODE_
	Have the running objd test its path to another node: the connection, round trips of messages, a short read over
	TCP, messages by RDMA, and each RDMA rail. The findings show transport, port, rate and latency, the path that gets take, and whether
	the node has joined this cluster. A step that fails is a *PROBLEM* that names the setting to change, and the exit
	status is 1. Each step has a timeout of a few seconds. The test stores and evicts nothing on either node.

	_NODE_ is an id from *objctl nodes*, or _HOST:PORT_ as in that node's *listen*, or a host. A host means the other
	node that the directory lists there, or else the port of this node's *listen*. The node need not have joined.

*completion* *bash*
	Print the completion script for bash. If the installed script is not loaded,
	*eval "$(objctl completion bash)"* enables it.

Long runs of *put*, *get*, *spill* and *restore* show a progress bar if standard error is a terminal.
*--no-progress* hides it.

# LISTS

The _LIST_ of *put-many* and *read-ranges* is a text file, or *-* for standard input. Tabs separate the fields of a line.
In a line without a tab, blanks do. Names are compared byte for byte. There is no quoting, and objctl ignores blanks around a field, empty lines, and lines
that begin with #. After an entry, a comment begins with # and a blank, where the next field would begin. A field that
only resembles a comment, such as #old, must name a file that exists. Lines end in LF, CR LF or CR. A list has at most
256 MiB. If the list is unreadable or has a malformed line, objctl does nothing and exits with 2.

A batch is not atomic. objctl reports each entry that fails, processes the others, and then exits with 1. It holds about
64 MiB or 16,384 files of the batch in its own memory at a time, or more for a larger entry. The timeout applies to each
such part.

# OUTPUT

The text output is for people and may change. With *--json* each line of standard output is one JSON object:

[[ *command*
:< *fields*
|  put
:  id, data_bytes, metadata_bytes, seconds; for a folder name, files, data_bytes, other_files, seconds
|  get
:  id, file, bytes, seconds; for a folder name and files instead of id; nothing if the object itself goes to standard output
|  follow
:  id, version (up to 63 bits); one line a value
|  put-many
:  id, data_bytes, metadata_bytes; one line for each stored object
|  read-ranges
:  id, file, offset, bytes; one line for each written range
|  ls, stat
:  id, state, data_bytes, metadata_bytes, generation; with *stat* and *ls --local --long* also views,
   owner_pins, creator_pid (0 unless creating); with *stat* also url (absent: not in storage);
   with *ls* without *--local*, copies instead of generation; of a lost object also last_node; one line an object
|  contains
:  id, present; one line an object
|  wait
:  ready, missing: lists of ids
|  status, top
:  the status report; one line a frame
|  metrics
:  Prometheus text, as without *--json*
|  nodes, where, transfers
:  the report; one line an object or a frame
|  doctor
:  check, verdict ("ok", "warning", "problem"), says, mend (the fix, or null); one
   line a finding. With *--peer*, the checks messages, lane, read and rail also have transport, port,
   latency_ns and bytes_per_s (null if not measured)
|  spill-status
:  the storage part of the status report; unless *--delay* is 0, each of directories also has
   write_bytes_per_s and read_bytes_per_s
|  scopes
:  the report
|  drain
:  the drain part of the status report, and only_directory
|  restart
:  restarted: true
|  forget
:  forgotten: the number of the node; or gaps_forgotten: true
|  rm, pin, unpin, prefetch, push, spill, restore, scope
:  nothing; *rm --prefix* prints deleted

*ls*, *stat* and *where* add these fields for an object that has them: owner (a user id), owner_name,
name, retention ("keep" or "cache"),
durable, replicas, ttl_s (what is left) and scope. A name is always a string. If it is not UTF-8, the string has U+FFFD for the
invalid bytes, and name_hex has all its bytes; scope_hex works alike. *ls* also has the version of each sealed put.

In text output, a name with blanks is in single quotes. One with quotes, backslashes, control characters or invalid
UTF-8 is written as $'...' with escapes, which bash reads back.

An error is one line on standard error, "objctl: _what_: _cause_", or with *--json* an object with the
fields error (that message) and status (the name of a status of *libobj*(3), such as OBJ_ENOTFOUND).

# STATUS REPORT

The fields of *status --json*. Sizes are in bytes. Other versions may lack fields or
add new ones.

*version*, *pid*, *uptime_s*, *incarnation*, *socket*, *workers*
	The daemon. The incarnation has 16 hex digits and changes at each start. workers is the number in
	force, also if the setting is auto.

*arena*: capacity_bytes, free_bytes, largest_free_bytes, pages, small_page_bytes, numa, numa_warning, populate_s
	The memory for objects, without the reserve (see *ledger*). largest_free_bytes is the largest object
	that could be created without eviction. pages is "hugetlb-1G", "hugetlb-2M", "transparent" or "4K".
	populate_s is the time that populating the memory took at start. small_page_bytes is the part that
	is not on huge pages. numa describes the NUMA placement, and numa_warning is the reason why it could not be
	applied in full, or null.

*table*: objects, objects_max, bytes_per_object, pages
	The object table. bytes_per_object is the shared memory that each entry takes, and pages has the same
	values as for the arena.

*memory*: limit_bytes, used_bytes, evicted_objects, refused_puts
	The *memory_limit*, and what counts against it. With storage, that includes a reserve for the records of
	objects that are not spilled yet. Evictions begin before the limit is reached. The two counters are for the
	limits of this node and of its directories.

*ledger*: unsealed, sealed, owner_pinned, kept, secondary, being_spilled, spilled, withdrawn, withheld, each with objects and bytes
	The use of the arena's memory. unsealed, sealed, withdrawn (deleted but still viewed), withheld and the free
	memory add up to the capacity. Five accounts are parts of sealed: owner_pinned; kept (never dropped, though
	storage may take them); secondary (copies from
	other nodes, which are usually evicted first); being_spilled; and spilled (durable in storage, so they can be
	evicted).

	Two accounts are separate. reserve is the objects in the part of the arena that only restores use, whose
	size is reserve_capacity_bytes. fallback is the objects in the fallback file, whose size is
	fallback_capacity_bytes, or 0 if there is none.

*audit*: agrees, age_s, recount
	Only with *--audit*: the recomputed ledger, and whether it matches. objd spends at most a hundredth of
	its time on recounts. An earlier request gets the last result, which is age_s old.

*blockers*: why, session, pid, name, owner, objects, bytes
	The holders of memory that cannot be evicted, largest first. For a session, with the pid and name of its
	process, why is "viewed", "unsealed" or "withdrawn". For an owner it is "owner_pinned". For the daemon
	itself it is "pulled" (being fetched), "remote" (being sent to, or needed by, other nodes), "spilling",
	"restoring", or "unspilled" (only in memory, and not yet accepted by storage). On a node without
	storage it is "kept" for kept objects, with one entry for each scope, which the field scope names. It is
	"withheld" for objects that may have been deleted while this node was away.

*waiting*: creates, gets
	The number of operations that wait for memory, and for objects.

*counters*: puts, creates, seals, aborts, slow_gets, waits, deletes, evicted_objects, evicted_bytes, dropped_objects, moved_objects, moved_bytes, pin_scans, sessions_opened, sessions_ended, protocol_errors, out_of_memory, prefetches, pushes, remote_failures, spills, restores, restore_failures
	Totals since start. slow_gets counts gets that needed a request to objd; local hits are not counted.
	dropped_objects counts the evicted primary copies that had no record in storage, so that the object is gone
	unless a reader's node has a copy. pin_scans counts scans of all clients' views before evictions. sessions_ended counts all ended sessions,
	and protocol_errors those that violated the protocol. out_of_memory counts creates that got no memory in
	time. prefetches and pushes count requests of this node's clients. remote_failures counts gets and waits
	that failed because no other node could supply the object. spills counts explicit spill requests, and
	restores counts gets and restores of objects that were only in storage.

*reads*: gets, lookups, ranges
	The objects and byte ranges that this node's clients have asked for since start, by the place in which each was
	found. *nowhere* is a miss, and *unknown* any other failure, such as a timeout.

	gets has local_memory, local_storage and elsewhere: on another node, or in a put that the get waited for.
	In a cluster, a get with a timeout of 0 counts only if it hits. Python's get_many() counts each of its
	attempts, so one that needs other nodes counts its local objects more than once.
	lookups has the places of the command *lookup*, with underscores. ranges has local_memory, and elsewhere for
	all that the client did not copy from this node's memory itself.

	Clients count their lookups, ranges and local hits in shared memory. Above 16 threads in a process, some counts
	can be lost.

*buffers*: count, bytes, small_page_bytes, bytes_max, refusals, disk_direct_bytes, rdma_direct_bytes, rdma_staged_bytes, rdma_bypassed_bytes
	The registered buffers of all clients, their size, and its limit, *registered_memory_max*. small_page_bytes
	is their part that is not on huge pages. refusals counts the buffers that were refused because of a limit.
	The others count the bytes of ranges by their way:
	disk_direct_bytes came by direct I/O from this node's disks, without a copy in objd.
	rdma_direct_bytes came by RDMA into a registered buffer, without a copy. rdma_staged_bytes came by RDMA into
	the session's memory, and the client copied them once. rdma_bypassed_bytes took another transport, because
	a port had not registered their destination; the usual cause is the limit of locked memory.

*scopes*: live, records, members, objects, bytes, freed_objects, freed_bytes, expired_objects, expired_bytes
	live counts the cluster's scopes, and records also the ended ones that this node is still freeing. members, objects
	(primary copies) and bytes are this node's part of them. freed_... and expired_... count the copies that
	this node has freed since its start, because their scope ended or their TTL passed.

*get_latency*: bounds_s, lookup, queue, transfer, restore
	Histograms of the time that objects from other nodes and from storage took to arrive. Each phase has
	count, sum_s and buckets: for each of bounds_s, how many took at most that long.

	lookup lasts until the directory names a copy, so it includes waiting for an object that is not put yet.
	queue lasts until the first read is posted: the object waits for memory, bandwidth or earlier gets.
	transfer lasts until the copy is sealed, and includes connecting to the holder. restore counts each
	object that this node read back from storage, and each wait for another node to do so.

	An object counts once, however many clients waited for it. Local hits, failed gets and pulls that only a
	prefetch asked for are not counted.

*cluster*: node, address, bypassed_tunnel, outdated_secrets, refused_connections, transport, downgrades, directory, directory_embedded, directory_connected, directory_trouble, directories, reports_refused, tombstones, withheld_objects, withheld_examples, unconfirmed_dropped, failure_domain, draining, drain, replicas, pulls, wanted_objects, in_flight_bytes, reads_in_flight, pulled_bytes, traffic, messages, hints, direct, payload, same_host, has_leader, admitted, leader, leader_trouble, leader_figures, etcd, store_failing, store_trouble, nodes_absent, absent_nodes, missing_objects, lost_objects, gap_count, gaps, losses
	Absent on a standalone node. node is this node's number, and address is where other nodes reach it.
	bypassed_tunnel names the interface of *listen* if it is a tunnel
	that RDMA goes around. outdated_secrets lists the keys, of *secret_file* and *accepted_secret_file*, whose files no
	longer hold the secret in use.
	refused_connections counts the connections to UCX's ports that did not prove the secret. Its metric is
	objd_cluster_refused_connections_total. transport is
	what this node reads over, with the RDMA ports in use or the reason why there are none.

	directory is the address that other nodes must use as their directory, and directory_embedded says
	whether this objd runs it. directory_trouble is the reason why it is not connected, or null. Each of
	directories has address, connected, asked (this node queries it) and trouble. tombstones is the
	number of deletes that this node's journal keeps for its storage, or the leader for absent nodes.
	withheld_objects, in memory or storage, may have been deleted
	while this node was away, or another put has taken their names; see _unconfirmed_objects_ in *objd.conf*(5).
	withheld_examples has the names of up to three, or their ids. unconfirmed_dropped counts those that
	it has dropped on that setting's order. reports_refused counts
	reports that the directory rejected.

	leader has the address of the directory that leads, its epoch, and the identity of its store. Without
	has_leader it is null, and leader_trouble says why. With store_failing, store_trouble says why the leader
	cannot store its decisions. admitted says that this node has applied the deletes that it had missed, and that the
	leader knows its objects. Without has_lease, this node's reads wait, unless stale_reads is true; see *objd.conf*(5).

	leader_figures has the last leader's nodes_alive, nodes_dead and objects, the memory_bytes and memory_limit_bytes of
	its process, and since its start requests, busy_s and last_store_error.

	etcd is null without one. Otherwise it has what the leader last saw: members (those of its setting *etcd*),
	members_down with their down_urls, size_bytes, quota_bytes (null if etcd does not tell it) and alarms.

	nodes_absent counts the members that are silent, and absent_nodes names up to 32 of them. missing_objects
	counts the kept objects that have no copy and are not yet lost, and lost_objects those that are. These are
	the last leader's numbers for the whole cluster. losses counts all losses that this node has heard of.

	gap_count counts the folders that may lack files; see *forget*. gaps has up to 8 of them, each with folders (null for all), since
	(a version), away and node (a node that may yet return with the files, or 0). nameless_scopes and has_intents show what killed writers
	of release 0.5 have left. A node that is alone has these fields at the top of its status, and gap_since while it has a gap.

	failure_domain is null if it is not set. drain is null unless draining is true. It has complete, objects
	and bytes, of which done_objects and done_bytes are safe on other nodes, short_objects (with fewer replicas
	than their puts asked for), skipped_objects (which cannot be handed on, so the drain will fail), and note
	(what it waits for, or null).

	replicas has under_replicated_objects and the repairs in progress, both for the whole cluster. The
	former is null while the node has no leader, the leader is still counting, or a member restarts. It also has
	this node's totals of copies: taken_for_puts, taken_for_repairs, taken_for_drains, refused, and released
	as surplus or after a move.

	pool has takes_guests, and guest_objects and guest_bytes: what full nodes have handed to this one and
	is in its memory, except for guest_file_bytes, which have moved to a file. Its totals are given_objects, given_bytes, taken_objects, taken_bytes,
	declined_objects (offered, and taken by no node) and stalls (no node fetched what was offered).

	pulls is the number of objects being fetched, out of wanted_objects. in_flight_bytes and reads_in_flight
	describe the outstanding reads, and pulled_bytes is the total since start. same_host has neighbours
	(daemons on this machine whose memory this one reads), readers (those that read its memory) and
	read_bytes.

*cluster.messages*: sent, why_off, lanes, directory_lanes, in_use, fallen_back, fallbacks, trouble
	The messages to other nodes and to directories. sent counts them as verbs and as ucx. why_off says why
	this node sends none by RDMA, or is null.
	lanes is the number of queue pairs for messages, of which
	directory_lanes lead to directories. in_use counts the connections whose messages leave by RDMA now, and
	fallen_back those that use TCP after trouble in the last two minutes. fallbacks counts that trouble since
	start, as error, stall, probe, set_up, no_port, limit and restart. trouble describes the last, or is null.
	The metrics objd_cluster_messages_sent_total and objd_cluster_messages_fallbacks_total have the labels
	transport and reason.

*cluster.hints*: capacity, right, wrong, read_ahead_blocks, read_ahead_ids
	A location hint names the node that probably has an object, so that a read need not ask the directory.
	capacity is the number that this node can hold; see hints_max in *objd.conf*(5). right counts the hints whose
	node had the object, and wrong those whose node did not deliver it. read_ahead_blocks counts the blocks of ids
	that objd has read ahead from holders, and read_ahead_ids the ids in them.

*cluster.direct*: reads, tcp_bytes, verbs_bytes, granted, granted_verbs, refused, failed_set_ups, set_ups_failing, served_connections, trouble
	The ranges that this node's clients have read straight from other nodes, and their bytes, which also
	count in pulled_bytes and traffic. granted and refused count their requests for a connection, and
	granted_verbs those for RDMA. served_connections is the number that other nodes and their clients have
	to this one. trouble is the reason why clients get none, or why the last one was refused, or null.
	failed_set_ups counts the requests that follow a queue pair that did not connect. set_ups_failing says that a client has
	failed at that repeatedly in the last two minutes.

*cluster.payload*: core_bytes, worker_bytes
	The object bytes that the core's thread and the workers have moved: sent and received over TCP in reads
	above 8 KiB, or copied from daemons on this machine.

*cluster.traffic*: shm, ucx, verbs
	Object bytes by transport: shm between daemons on one host, ucx over TCP or whatever else UCX uses,
	verbs by RDMA. Each has sent_bytes, received_bytes and received_from_bytes, which splits received_bytes
	by the holder's node number (256 holders at most; the rest is "other").

	sent_bytes is null for shm and verbs: those reads are one-sided and the holder does not see them. What a
	node sent that way is the sum of its entries in the other nodes' received_from_bytes.

*cluster.downgrades*: everywhere, nodes, count, diverted, asked_again, last
	Reads that use UCX although this node has an RDMA device and *transport* = auto. They are slower and
	cost more CPU time. everywhere is true if no node is read over verbs; otherwise nodes is the number of
	nodes that were last read over UCX.

	Since start, count is the number of times that one node or all nodes changed to UCX. diverted counts
	reads and checks that used UCX at once, and asked_again those that were repeated after they failed over
	verbs. Neither counts if everywhere has been true from the start.

	last is the latest change, with node (null for all nodes), why and age_s; it is null if there was none.
	objd also logs each change as the warning _transport_downgrade_, and each recovery as
	_transport_restored_.

*storage*: driver, objects, bytes, only_in_storage, spilling, spilling_bytes, restoring, spilled_objects, spilled_bytes, failed_spills, restored_objects, restored_bytes, damaged_records, failed_restores, evicted_objects, evicted_bytes, withheld_objects, trouble, directories
	Absent without spill_directory. driver is "io_uring" or "threads", and "libcurl" for a bucket. objects
	is the number of objects with a record, bytes is the size of those records, and only_in_storage is the
	number that are not also in memory. spilling and restoring are in progress. spilled_..., restored_...,
	failed_... and damaged_records are totals since start. failed_spills counts attempts, not objects,
	because objd retries failed writes. trouble is the reason why nothing can be written now, or empty.
	evicted_... count the records of cache objects that objd has removed because storage was full.
	withheld_objects may have been deleted while this node was away; see _unconfirmed_objects_ in
	*objd.conf*(5).

	Each of directories has path, shared (other nodes reach it), working, failure, segments, live_records,
	live_bytes, dead_bytes, room_bytes, queued_bytes, records_written, bytes_written, records_restored,
	bytes_restored, write_errors, read_errors and damaged_records. write_errors includes writes that
	succeeded when objd repeated them.

*sessions*: session, pid, uid, name, read_only, views, in_flight, waiting, unsealed_objects, unsealed_bytes, age_s
	The connected clients. Each client chooses its own name. unsealed_objects and unsealed_bytes describe
	the objects that it has created and not yet sealed.

*config*: for each key of *objd.conf*(5), value and origin
	origin is "default", "flag", or the file that set the value.

# CLUSTER REPORTS

The fields of *nodes*, *where*, *scopes* and *transfers* with *--json*. The command fails if it needs the directory and
the directory does not answer.

*nodes*: self, nodes
	self is this node's number. Each of nodes has node, incarnation (as in the status report), status
	("alive", "dead" or "unknown"), address, version, arena_bytes, used_bytes and load (the node's own measure;
	larger is busier).

	transport is what this node uses to read from that one: "verbs", "ucx", "connecting" or "none".
	transport_text names the ports, or the reason why verbs is not used. Both are null if this node has not
	read from that one yet, or has no choice of transport.

*where*: id, data_bytes, metadata_bytes, copies_known, copies
	copies_known is the number of copies, and copies lists those that the directory named. Each has node,
	incarnation, role ("primary" or "secondary"), state ("sealed", "partial" or "spilled"), slot, generation
	and offset (in that node's arena). It also has url if there is a record in this node's storage.

	A record on shared storage, which outlives its node, has only role "record", state "shared", node (its
	writer) and url (null if this node does not reach it). If no node has the object, copies_known is 0 and
	the sizes are absent. If it is missing or lost, there are also state ("missing" or "lost"), last_node and note.

*lookup*: id, present, place, data_bytes, metadata_bytes, version
	present is null if it is unknown or lost. place is "local memory", "local storage", "remote memory", "remote storage",
	"shared storage", "nowhere", "creating", "lost" or "unknown". version is 0 unless the object is present. It has up
	to 63 bits, which a JSON reader that uses floating point rounds.

*ticket*: id, ticket

*scopes*: scopes
	Each of scopes has name, id, state, members, objects (primary copies, so each replica counts), bytes (their
	data and metadata), copies (readers' copies too), lasting, grace_s (null if the scope is unknown) and
	quota_bytes (null: none), and owner (the number of the user who started it; null: none).

*transfers*: transfers, wanted_objects, in_flight_bytes
	Each of transfers has id, class, bytes (the total), done_bytes (received and verified), waits_for (empty
	while it makes progress) and sources. Each source has node and bytes_per_s (the observed rate; 0 if not
	yet known).

# METRICS

*metrics* prints the numbers of the status report in Prometheus's text format, each with a help line. The names
follow the fields' paths: *objd_arena_free_bytes*, *objd_puts_total*, *objd_cluster_pulls*. The metrics of spill
directories and of the cluster's directories have the label directory. *objd_ledger_bytes* and *objd_ledger_objects*
have the label account, and
*objd_blockers_bytes* and *objd_blockers_objects* the label why. *objd_cluster_nodes* counts the nodes by status, as the
directory knows them. The metrics of leader_figures begin with *objd_cluster_directory\_*, and are the same for an
*objdir*(8) as for a directory inside objd.

*objd_gets_total*, *objd_lookups_total* and *objd_ranges_total* have the label place, and give the hit rates.
*objd_get_latency_seconds* is a histogram with the label phase; get_latency above explains the phases.
*objd_cluster_received_bytes_total* and *objd_cluster_sent_bytes_total* have the label transport, and the latter
exists for ucx only. The sum of *objd_cluster_received_from_bytes_total* over all nodes, by holder, is what each
node sent over any transport. That metric has a series for each pair of nodes, and *--no-holders* leaves it out.

If objd does not answer, the only metric is *objd_up* with the value 0, and the exit status shows the failure. The
textfile collector of node_exporter can read the metrics from a file that a line in /etc/cron.d updates:

```
* * * * * root /usr/local/bin/objctl metrics --output /var/lib/prometheus/node-exporter/objd.prom
```

With *--listen*, objctl prints its URL and answers GET /metrics until SIGTERM, SIGINT or SIGHUP, and then exits
with 0. Each request reads the daemon's current state. While objd is down the answer is *objd_up* 0, so objctl
need not restart with it. _HOST_ is a name, an IPv4 address or an IPv6 address in brackets; 0.0.0.0 means all IPv4
addresses and [::] all of both kinds. Port 0 takes a free port. There is no authentication and no TLS.

GET /ready answers 200 while objd answers, provided that it is standalone or has reached a directory since its
start. Otherwise it answers 503 with the reason. A node that loses its directory later stays ready, because it
still serves its own objects.

A request may take 10 s and 16 KiB. Beyond 64 open connections, a new one displaces the oldest.

The unit objd-metrics.service runs this on localhost:9461. OBJD_METRICS_LISTEN in /etc/default/objd-metrics sets
another address. Alert rules (objd-alerts.yml) and a Grafana dashboard (objd-dashboard.json) are installed in
share/objd below the prefix.

# ENVIRONMENT

*OBJD_SOCKET*
	The socket of objd, unless *--socket* is given. By default objctl uses the user's own objd if there is
	one, and otherwise the machine's; see *libobj*(3).

# EXIT STATUS

*0*
	Success.

*1*
	The operation failed, or the answer is no (*contains*, *lookup*, *where*, *doctor*, *status --audit*). If several
	objects were named, objctl still processed the others.

*2*
	The arguments are wrong; nothing was done.

*3*
	No objd is listening, or the connection was lost.

If a signal interrupts *put* or *get*, objctl cleans up and then terminates by that signal.

# EXAMPLES

Store a file under a name, and get it back:

```
$ objctl put model.bin --name model-7
$ objctl get name:model-7 copy.bin
```

Store a model's folder, and get it on any node:

```
$ objctl put ./bert --name models/bert --delete
$ objctl get name:models/bert/ ./copy
```

Store a program's output, with metadata:

```
$ tar c data | objctl put - --metadata '{"kind":"tar"}'
```

Store each file of a folder under its path, and join two files into one object:

```
$ find data -type f -printf 'name:%p\\t%p\\n' | objctl put-many -
$ echo name:model-8 header.bin weights.bin | objctl put-many -
```

Read the first 4 KiB of two objects, wherever they are:

```
$ objctl read-ranges - <<END
name:model-7 0:4K head-7
name:model-8 0:4K head-8
END
```

Delete all objects of 1 GiB and more:

```
$ objctl ls --quiet --min-size 1G | xargs -r objctl rm
```

List the processes that hold memory:

```
$ objctl status --json | jq '.blockers[] | [.pid, .name, .bytes]'
```

Prefetch two objects and watch the transfers:

```
$ objctl prefetch name:shard-1 name:shard-2
$ objctl transfers --watch
```

Check whether this machine is ready for a node of 64 GiB:

```
$ objctl doctor --memory 64G --listen 10.0.0.7:7461 --directory 10.0.0.1:7462
```

# SEE ALSO

*objd*(8), *objd.conf*(5), *objbench*(1), *libobj*(3)
