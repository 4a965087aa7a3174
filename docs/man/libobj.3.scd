libobj(3)
; SPDX-License-Identifier: Apache-2.0
; ci/manual/c_calls.py replaces each line "; obj.h from NAME" by declarations and comments of
; client/include/obj/obj.h. This file has only what the header does not say.

# NAME

libobj - client library of the object store

# SYNOPSIS

*\#include <obj/obj.h>*

cc _FILE_.c $(pkg-config --cflags --libs obj)

# DESCRIPTION

*libobj* puts immutable objects into the store that *objd*(8) runs on this node, and gets them. A process reads
an object in place, without a copy. If the object is local, a get also sends no message to objd.

An object has a 16-byte id, data, and metadata, which is a second range of the user's bytes. It is visible only
when it is complete: from its seal until it is deleted. Only a cache object may be evicted before.

Each section begins with its concepts, and then lists its calls, types and constants as _obj/obj.h_ describes them.
_obj/obj.hh_ wraps the calls for C++17, and _obj/obj.F90_ is a module for Fortran. In CMake, *find_package(obj)* defines
obj::obj, obj::cxx and obj::fortran.

# COMMON CALLS

Most programs need only these twelve calls. EXAMPLES has a whole program.

*obj_open*(), *obj_close*()
	Connect to this node's objd, and disconnect. See OPENING AND CLOSING.

*obj_id_from_name*()
	Derives an object's id from a name. See IDS.

*obj_put*(), *obj_put_with*()
	Copy bytes into a new object. The second takes options, such as replicas. See PUTTING and PUT OPTIONS.

*obj_create*(), *obj_seal*()
	Allocate an object that the caller fills in place, and make it visible. See PUTTING.

*obj_get*(), *obj_release*()
	View an object of any node in this node's shared memory, and end that view. See GETTING.

*obj_read_ranges*()
	Copies parts of objects into the caller's buffers. See BYTE RANGES.

*obj_delete*()
	Deletes an object on all nodes. See DELETING AND PINNING.

*obj_last_error*()
	Says why a call has failed. See MESSAGES.

# CONVENTIONS

; obj.h from conventions

Streams may move between threads as views do. The library calls no callbacks, except _is_cancelled_ of
*obj_read_ranges*() and of streams.

; obj.h from OBJ_ID_BYTES

# MESSAGES

A call that changes something has three outcomes: it took effect, it changed nothing, or its outcome is unknown. An
outcome is unknown if objd ends or stays silent after it was asked, or if it could not learn the result from the other
nodes.

For a request, ask *obj_outcome_unknown*() after the call that collects it. To tell several requests apart, collect them
with *obj_test*(), *obj_wait_any*() or *obj_collect*().

The sentence of *obj_last_error*() is safe to print. It shows control characters, and bytes that are not UTF-8, as \\xNN.

; obj.h from obj_status_name

# IDS

; obj.h from obj_id

; obj.h from obj_id_random

# OPENING AND CLOSING

ENVIRONMENT describes how *obj_open*() finds the socket.

A client that is not read-only maps the store's memory twice, for reading and for writing. A limit on address space
(*ulimit -v*) must allow for both mappings. Tools that add up resident pages count memory twice if the process both
wrote and read it.

One core copies more slowly than memory can. OBJ_COPY_THREADS therefore speeds up large puts and local reads in a program
that leaves cores idle meanwhile. Leave it off if each core has a rank or a busy thread. It does not apply to ranges that
objd reads: those of other nodes, of storage and of the fallback file, and those that name a version. A non-blocking put has
its threads in the call that copies its bytes, such as *obj_wait_all*().

; obj.h from OBJ_READ_ONLY

# RESTARTS

During *objctl restart* calls wait, and nothing else changes for a client.

After a stop or a crash of objd, calls return OBJ_EDISCONNECTED. Each new call tries the client's socket again, and the
first one that finds a daemon reconnects. If that daemon is still starting, the call waits as long as *obj_open*() would.

- Views stay readable until they are released.
- Requests that had not completed, and the seals of earlier buffers, end with OBJ_EDISCONNECTED. A put or delete among
  them may have happened.
- The client stays a member of its scopes until it closes them or is closed, also while no daemon runs.
- The completion descriptor stays the same. Subscriptions to losses end.
- Registered buffers are registered with the new daemon, for which each keeps a file descriptor. If it refuses one, reads
  are copied into that buffer.

# PUTTING

A put that has returned is kept, unless it is a cache object, and every node finds it. Of several puts of one id, one
succeeds. The others return OBJ_EEXISTS, from the put, the create or the seal. A create that meets an unsealed object on
its own node waits for that seal or abort.

In a cluster, a put takes one round trip to the leader. A batch shares it, and so do asynchronous puts and those of
concurrent clients. A put waits for a leader, or for a silent node that may have its id, until its timeout and for at
least 5 s. It then returns OBJ_EUNAVAILABLE. With OBJ_PUT_MISS_FAST it returns that at once.

; obj.h from obj_buffer

; obj.h from obj_put

# PUT OPTIONS

A put with _replicas_, of which there may be OBJ_REPLICAS_MAX, waits for missing nodes and for room until its timeout.
Copies that are under way get at least 6 s.

To compare and set, pass the version from *obj_get_versioned*() as _if_version_. Such a put returns OBJ_ELOST if the
object is lost. OBJ_PUT_KEEP, OBJ_PUT_EXCLUSIVE and OBJ_PUT_VISIBLE describe every put, so they have no effect.

; obj.h from OBJ_PUT_KEEP

# GETTING

A view is read-only: a write to it raises SIGSEGV, and a system call that would write to it fails with EFAULT. A write
to a mapping of *obj_map_private*() changes neither the object nor another mapping.

A forked child can read the views of its parent, but only the parent pins them. *obj_inherit*() pins them through a
client that the child has just opened, with at least as many pins.

The list of *obj_get_many*() may have any length up to _pins_max_, and objd loads its objects when all of them fit.
Calls that each fit into the arena therefore all finish, provided that clients release their views. If a call does not
fit beside what is viewed or pinned, its timeout names the holders.

*obj_wait*() takes a list of any length. If more ids are missing than _requests_max_ less 4, objd watches up
to 2048 of them at a time, for 25 ms each, while the calling thread scans the object table for all of them. A
put on this node is then noticed after about 25 ms. An object in storage or on another node is noticed when its
turn comes, within about 1.5 s for 100,000 ids. objd is asked about each id at least once, so a call with a very long list
can outlast a short timeout.

; obj.h from obj_view

; obj.h from obj_get

; obj.h from obj_release

# BYTE RANGES

*obj_read_ranges*() works when the arena is full, and for a read-only client. A range of an object in this node's arena
needs no message, unless _if_versions_ names a version for it.

A process that reads from a node again and again gets a connection of its own to it. A blocking call then reads straight
from that node's memory into _buffer_, in one round trip, and falls back to objd if that does not succeed. The library
finds the node from the hints of its objd. The option _tickets_ names it, also for an asynchronous call. See
*direct_reads* in *objd.conf*(5).

The bytes are verified as those of a get are. All ranges of one id that a call reads are from one put: if the object is
deleted and put again meanwhile, the call reads them all again. So read a header and its body in one call. Bytes from other
nodes count against *pull_bandwidth* and *pull_bandwidth_get* of *objd.conf*(5).

A range of a spilled object of 128 KiB or more, or of 1 MiB or more in a bucket, makes its holder read the range's blocks
of 4 KiB and their checksums. A smaller or compressed object is read whole. So is one that release 0.1 has written, for its
first range; further ranges within a minute cost the pieces of 1 MiB that they touch.

With OBJ_RANGE_NO_WAIT, an absent object fails in all its ranges.
A range with OBJ_RANGE_FROM_END or OBJ_RANGE_CLIP may take a second round trip.

Use _if_versions_ to read data and metadata from one put.

; obj.h from obj_range

# REGISTERED BUFFERS

A registered buffer is shared memory that objd maps and registers with its RDMA ports. If the _buffer_ of a range lies wholly
in one, bytes from other nodes arrive there without a copy. libobj finds the buffer by its address. Registering takes time in
proportion to the size, so keep a few large buffers. A buffer belongs to one client, which may be read-only.

From 2 MiB on, *obj_alloc*() rounds a buffer up to whole huge pages: from the kernel's pool if the arena is too and the
pool has room, and else transparent ones, as far as the kernel gives them.

*obj_register*() allocates all pages, and returns OBJ_EINVAL for a file or mapping of the wrong kind. Do not shrink the
file or punch a hole anywhere in it: reads into the buffer then fail until it is registered again.

Both calls return OBJ_ELIMIT if the node's buffers would exceed *registered_memory_max* (*objd.conf*(5)) or number more than
16384, and OBJ_ENOMEM if the pages cannot be had.

*obj_free*() and *obj_unregister*() return when objd and its ports have let go of the buffer.

; obj.h from obj_alloc

# OTHER NODES

*obj_prefetch*() works in the background, at a lower priority than gets and waits. Objects arrive in the order of the
ids. Those that do not fit arrive as earlier ones are read. A training run can therefore name all ids of an epoch in one
call, and the next epoch before the current one has ended. If no object of a prefetch is read for 2 minutes, its objects
can be evicted for other prefetches. A put or get that needs memory can evict them at any time.

The calls that drain, forget and restart a node do what *objctl drain*, *objctl forget* and *objctl restart* do. A node
that drains refuses puts with OBJ_EUNAVAILABLE. *obj_drain_wait*() may also return OBJ_EDAMAGED, with the same effects
as OBJ_ENOMEM.

; obj.h from obj_prefetch

# LOOKUPS

An object that *obj_lookup*() finds counts as used, so it is not the next to be evicted. The list may have any length
and may repeat ids. Up to 2,048 ids take one round trip to the directory, or a few if their names have more than about
400 bytes. With OBJ_LOOKUP_NO_USE, *obj_lookup_with*() counts no use, and so connects to none of the holders.

Each entry of _found_ has the sizes, the _place_ of the nearest copy, and a _status_:

- OBJ_OK: the object exists. Its place is OBJ_PLACE_LOCAL_MEMORY, OBJ_PLACE_LOCAL_STORAGE, OBJ_PLACE_REMOTE_MEMORY,
  OBJ_PLACE_REMOTE_STORAGE or OBJ_PLACE_SHARED_STORAGE.
- OBJ_ENOTFOUND: it does not exist. The place is OBJ_PLACE_NOWHERE, or OBJ_PLACE_CREATING if this node has it unsealed.
- OBJ_ELOST, with OBJ_PLACE_LOST: its last copy is gone. With OBJ_LOOKUP_MISS_FAST it is OBJ_ENOTFOUND instead.
- OBJ_ETIMEOUT, with OBJ_PLACE_UNKNOWN: the object is not on this node, and the directory was unreachable or rebuilding
  until the deadline. In a cluster, a timeout of 0 gives this status to all objects of other nodes and to absent ones.

With OBJ_GET_IF_EXISTS, a node that is alone says at once that it lacks an object. The get waits neither for a put nor
for the seal of an unsealed object, but it does wait for the transfer of an object that exists. If the directory does
not answer, the get ends with OBJ_ETIMEOUT. A timeout of 0 asks only this node, as for *obj_get*().

For both a lookup and such a get, OBJ_ENOTFOUND means that the object did not exist at some moment during the call.
Both find every put that has returned, on any node, and a miss takes one round trip.

The objects of a silent node are not absent until that node is lost (*node_loss_timeout_s*). Meanwhile lookups, gets and
reads of ranges wait, or fail with OBJ_ETIMEOUT or OBJ_EUNAVAILABLE, and the message names the node.

*obj_get_versioned*() and *obj_view_version_async*() take one round trip to objd.

; obj.h from obj_place

# NEWER VERSIONS

To follow an object that is replaced, pass each _version_ that *obj_get_newer*() returns as the next _after_. To see
every value, use STREAMS.

; obj.h from obj_get_newer

# TICKETS

A ticket names an object and a node that holds it. Its bytes mean the same on every host, so a producer can send it in
any message. *objctl*(1) takes the text of a ticket.

A get by ticket asks that node for the object, and not the directory.
It works while the directory is down or frozen if this node's lease runs and it knows the holder's address. Unless
*warm_connections* is 0, a node learns a sample of the addresses within seconds: those of 64 nodes, or of
*warm_connections* nodes if that is more. It asks the directory for any other when it needs it.

If the node lacks the object or cannot be reached, objd asks the directory at once, and the get also goes on waiting at
that node. A stale or forged ticket therefore
gives what a get of its id gives: after a delete nothing, and after a new put of the id the new object.

; obj.h from OBJ_TICKET_BYTES

# BROADCAST

When several nodes get one object of 4 MiB or more at the same time, they pass it on to each other while they receive it.
Its holder therefore sends it about once. This needs no call or flag. If a reader dies, stops or is slow, the directory gives
the readers behind it another sender.

# STORAGE

If objd has a spill_directory, it moves objects there when it needs memory, and *obj_get*() waits until they are
restored. To spill or restore many objects, use *obj_spill_async*() and *obj_restore_async*(). *obj_contains*(),
*obj_stat*() and *obj_wait*() treat an object in this node's storage as present.

; obj.h from obj_spill

# DELETING AND PINNING

A put that follows a delete is kept, also if this node makes it without waiting for *obj_delete_async*(). A delete
returns OBJ_EUNAVAILABLE if no leading directory could be reached or the delete could not be made durable. It has then
removed nothing, unless *obj_outcome_unknown*() is true.

; obj.h from obj_delete

# SCOPES

A scope owns the objects that are put with its name. They are freed on every node and in storage when the scope is ended, or
when its last member has been gone for its grace period. Existing views stay valid. A name has 1 to 255 bytes.

The first
open of a scope on a node asks the directory, and returns OBJ_EUNAVAILABLE if that does not answer for 8 s. A read-only client
cannot be a member.

The options change the scope for all its members. By default a scope is not lasting, has no quota, and has the grace
period *scope_grace_period_s* of *objd.conf*(5). A quota counts data and metadata, in memory or storage. A put over it
waits, and then returns OBJ_ENOMEM. One that is larger than the quota returns OBJ_ETOOLARGE.

*obj_scope_end*() returns when all connected nodes have freed the objects. The caller need not be a member. The members'
unsealed objects are deleted, and their puts into the scope return OBJ_ENOTOWNER until they open or close it. The next
open starts the scope afresh, with default settings.

; obj.h from obj_scope_options

# LOST OBJECTS

A kept object is lost when no node has had a copy for *node_loss_timeout_s*. Gets, lookups and *obj_describe*()
then give OBJ_ELOST, and listings of the cluster show it with OBJ_STATE_LOST. That lasts until it is put again or deleted,
or its holder returns.

; obj.h from obj_loss

# STREAMS

Each reader of a stream gets every step once and in order, or an error. A stream's name has 1 to 160 bytes. By default a
stream has one rank, one reader and a depth of 4. *obj_stream_close*() does not mark the end of a rank's steps;
*obj_stream_end*() does.

; obj.h from obj_stream

# INSPECTING

With the topic 0, *obj_status*() also reports counters and this node's part in the cluster.

*objctl doctor --peer* explains the result of *obj_test_peer*(). Other calls of this section wait for that test on the
same client. Its JSON text has "error" if the test could not start, and otherwise these fields, which are null where the
test did not get that far:

*address*, *node*, *incarnation*
	The address, and the node that answered there.

*failure*: kind, errno, text
	The step over TCP that failed, or null. kind is "no_tcp", "not_objd", "silent", "no_data_port", "handshake",
	"messages" or "read".

*latency_ns*, *bytes_per_s*
	The median round trip of a message, and the rate of reads of 1 MiB over TCP.

*stream_port*, *stream_up*
	The peer's port for large reads, and whether it could be reached.

*rails*: port, peer_port, up, optional, failure, latency_ns, bytes_per_s
	One entry for each RDMA rail. The list is empty if this node does not use verbs.

*message_lane*: port, latency_ns, failure
	The fastest round trip of a message by RDMA, or why there was none. It is null if this node sends no
	messages by RDMA.

*same_host*
	Whether objd reads this node's objects straight from its memory.

; obj.h from obj_state

; obj.h from OBJ_STATUS_AUDIT

# NAMES

The calls that describe and list objects ask this node, or with OBJ_CLUSTER the directory. Named objects come by
ascending name, and then the unnamed ones. With OBJ_LIST_LOST they come in no order. The cost of a page of names does not depend on
how many other objects there are.

A listing of the cluster has every put that had returned when it began. If a page may lack objects, the call returns
OBJ_EUNAVAILABLE and the cursor stays, so that you can repeat it. *obj_delete_prefix*() deletes what is known, and then
returns the same. With OBJ_LIST_PARTIAL both succeed, and *obj_list_gaps*() tells why objects may be left out.
A folder that may have lost files which no directory can name has the lost entry .objd-gap. Deleting that entry accepts the loss.

This loop lists one level of names. The item of a common prefix has the size 0.

```
struct obj_cursor cursor = {0};
struct obj_item items[16];
size_t count;
while (!cursor.done && obj_list_items(client, "run-7/", "/", 0, &cursor,
                                      items, 16, &count) == OBJ_OK)
        for (size_t i = 0; i < count; i++)
                visit(&items[i]);
```

*obj_delete_prefix*() passes over objects that the user may not delete, and returns OBJ_ENOTOWNER at the end.

; obj.h from obj_entry

# FILES

These calls use names as paths, as *objctl* and Python's objd:// do. This code streams a file of any size, and then gives
it its final name:

```
struct obj_put_options put = OBJ_PUT_OPTIONS_INIT;
struct obj_file *file;
put.name = "run-7/log.tmp";
put.flags = OBJ_PUT_REPLACE;
if (obj_file_create(client, &put, NULL, &file) != OBJ_OK)
        return -1;
if (obj_file_write(file, text, size, 30000) != OBJ_OK ||
    obj_file_close(file, 30000, NULL) != OBJ_OK) {
        obj_file_abort(file);
        return -1;
}
return obj_rename(client, put.name, "run-7/log", 30000, NULL);
```

A read of a file in parts by *obj_read_ranges*() asks for the file's parts each time, and its asynchronous form waits for them when
it is collected. *obj_file_stat*() and *obj_file_read*() ask once.

; obj.h from obj_file_stat

# NON-BLOCKING CALLS

Each request must be collected once, by a call of this section or by *obj_collect*(). See EVENT LOOPS.

; obj.h from obj_put_async

# BATCHES

An empty batch succeeds. After a batch has failed, *obj_last_error*() has the cause of the first failure.

libobj copies the _parts_ of an entry straight into shared memory. A part may be NULL if its length is 0. Lengths whose
sum overflows give OBJ_ETOOLARGE.

A batch may be larger than _requests_max_ and than the arena. It uses at most three quarters of the client's requests.
Its unsealed objects take at most an eighth of the arena, and a larger object goes alone, so objd can spill or evict the
earlier entries for the later ones. _timeout_ms_ covers the whole batch; entries that start after it do not wait for room.

An entry that needs other nodes waits a few seconds for them, whatever the timeout. If it waits in vain and the timeout has
passed, the batch starts no further entry. The entries that it has not started get the same status, and have had no effect.
A batch of deletes has no timeout, so it stops at the first such failure.

In a cluster, the deletes that are in flight share their messages to the directory and their wait for the other nodes.

If an asynchronous batch, lookup or read of ranges makes no step for 10 s after its timeout, or a batch of deletes for 40 s, its open entries get
OBJ_ETIMEOUT, or OBJ_ELIMIT if it could start none. Until its timeout, a multi-get leaves the last 4 of _requests_max_
free, so that the client can put what it waits for. *obj_cancel*() ends a lookup or a read of ranges at once, even if
objd is stopped.

; obj.h from obj_put_entry

# EVENT LOOPS

An event loop passes its requests to *obj_watch*(), and calls *obj_collect*() whenever the descriptor of
*obj_completion_fd*() is readable. *obj_collect*() also starts the next entries of batches. The descriptor takes three
of the process's descriptors.

A program that calls *obj_cancel*() and *obj_collect*() in different threads needs a lock around them. Other threads may
go on with blocking calls and with requests that are not watched.

The descriptor becomes readable in these cases, and now and then without a cause:

- A watched request is complete, also if it needed no message, or another thread has read objd's answer.
- A watched request needs the process for its next step.
- objd has not answered for 10 s after a watched request's timeout. The request ends with OBJ_ETIMEOUT.
- objd is gone. The descriptor stays readable until a call reconnects, and *obj_collect*() returns OBJ_EDISCONNECTED once it has reported all
  requests.

; obj.h from obj_completion

# STATUSES

*enum obj_error* lists all statuses. Some have further causes or details:

- OBJ_ENOTFOUND also ends a call that was told not to wait for a put.
- OBJ_ETIMEOUT means that the object was being created, fetched or restored, that no newer version came, or that the other
  side of a stream is late.
- OBJ_EEXISTS refers to any node, and its message has the size of the existing object.
- OBJ_ELIMIT also stands for the limits in objd's settings.
- OBJ_ETOOLARGE also means that the objects of one *obj_get_many*() do not fit together.
- OBJ_ECANCELLED also comes from _is_cancelled_ of *obj_read_ranges*(), of a stream or of a file.
- OBJ_ENOTOWNER, with *access* = owner (*objd.conf*(5)), also means that the object or scope is another user's, or that the
  call needs an administrator.
- OBJ_EUNAVAILABLE has a message that names the node and the cause.
- OBJ_EDAMAGED implies that no other node has the object. The message has the URL of its record.
- OBJ_ELOST also means that the other side of a stream is gone.

; obj.h from obj_error

# ENVIRONMENT

*OBJD_SOCKET*
	The socket of objd, if *obj_open*() is given no path. By default the library uses the user's own objd:
	$XDG_RUNTIME_DIR/objd/objd.sock, or /tmp/objd-_UID_/objd.sock if XDG_RUNTIME_DIR is not set. If there is
	none, and for root, it uses the machine's: /run/objd/objd.sock. If that is absent too, it tries the user's other
	private path: the one in /tmp, or without XDG_RUNTIME_DIR /run/user/_UID_/objd/objd.sock. While a logout has
	removed $XDG_RUNTIME_DIR, the user's socket in /tmp comes before the machine's.

	An objd that is found by this search must run as root, as the user, or as the owner of /run/objd.
	Otherwise the open fails with OBJ_EREFUSED, because a foreign listener could read and forge objects.

# EXAMPLES

```
#include <obj/obj.h>
#include <stdio.h>

int main(void)
{
	struct obj_client *client;
	struct obj_view view;
	struct obj_id id;
	int status;

	if (obj_open(NULL, NULL, &client) != OBJ_OK)
		goto failed;
	obj_id_from_name("greeting", &id);
	status = obj_put(client, &id, "hello", 5, NULL, 0, 1000);
	/* Objects are immutable. From the second run on, this one already exists. */
	if (status != OBJ_OK && status != OBJ_EEXISTS)
		goto failed;
	if (obj_get(client, &id, 1000, &view) != OBJ_OK)
		goto failed;
	printf("%.*s\\n", (int)view.data_bytes, (const char *)view.data);
	obj_release(client, &view);
	obj_close(client);
	return 0;
failed:
	fprintf(stderr, "%s\\n", obj_last_error());
	return 1;
}
```

# SEE ALSO

*objctl*(1), *objd*(8)
