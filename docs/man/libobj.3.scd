libobj(3)
; SPDX-License-Identifier: Apache-2.0

# NAME

libobj - client library of the object store

# SYNOPSIS

*\#include <obj/obj.h>*

cc _FILE_.c $(pkg-config --cflags --libs obj)

# DESCRIPTION

*libobj* puts immutable objects into the store that *objd*(8) runs on this node, and gets them. A process reads
an object in place, without a copy. If the object is local, a get also sends no message to objd.

An object has a 16-byte id, data, and metadata, which is a second range of the user's bytes. It is visible only
when it is complete: from its seal until it is deleted or evicted.

This page is an overview. The header has the full contract of each call. _obj/obj.hh_ wraps the calls for C++17,
and _obj/obj.F90_ is a module for Fortran. In CMake, *find_package(obj)* defines obj::obj, obj::cxx and obj::fortran.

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

*Errors*
	Calls that can fail return 0, or a negative *enum obj_error*. Out-parameters are written only on 0,
	unless the function says otherwise. *obj_last_error*() returns a message with the cause.

*Handles*
	Each open, get, create and async call has exactly one matching close, release, seal or abort, test,
	wait or collect.

*Ownership*
	Arguments are borrowed for the call; those of async calls until the request is complete. The caller
	never frees memory that the library returns.

*Threads*
	Every function may be called from any thread at any time, except that *obj_close*() must be the last
	call on its client. Views, buffers, requests and streams may move between threads; two threads must not use
	the same one at once. Getting and releasing an object that is in this node's memory takes no lock.

*Signals*
	The library starts no threads, installs no signal handlers and calls no callbacks, except _is_cancelled_
	of *obj_read_ranges*() and of streams.

*fork(2)*
	In the child, calls on a client that the parent opened return OBJ_EFORKED and do not affect the
	parent. The child may close the handle and open its own.

*Units*
	Sizes are bytes in uint64_t. Times are milliseconds in int32_t: OBJ_FOREVER means no limit, 0 means
	do not wait.

*Options*
	NULL means defaults. Otherwise start from OBJ_OPEN_OPTIONS_INIT, OBJ_PUT_OPTIONS_INIT,
	OBJ_RANGE_OPTIONS_INIT or OBJ_STREAM_OPTIONS_INIT, so that older binaries keep working.

# MESSAGES

```
const char *obj_status_name(int status);
const char *obj_last_error(void);
int obj_outcome_unknown(void);
int obj_entry_outcome_unknown(size_t entry);
const char *obj_version(void);
```

*obj_status_name*() returns the name of a status, such as "OBJ_ENOTFOUND". *obj_last_error*() returns the error
message of this thread's last failed call; it is valid until the thread's next call into the library.
*obj_version*() returns the library's version.

A call that changes something has three outcomes: it took effect, it changed nothing, or its outcome is unknown. The status
does not separate the last two. *obj_outcome_unknown*() returns 1 if this thread's last failed call may have taken effect or
may yet, and 0 if it changed nothing. An outcome is unknown if objd ends or stays silent after it was asked, or if it could not
learn the result from the other nodes. With an objd older than release 0.3, each OBJ_EUNAVAILABLE, OBJ_ETIMEOUT and
OBJ_ECANCELLED of a put's seal or of another change counts as unknown.

For a request, ask after the call that collects it. After a batch or *obj_wait_all*(), the result is 1 if any entry or request
is unknown. *obj_entry_outcome_unknown*() answers for one failed entry of *obj_put_many*() or *obj_delete_many*(). To tell
several requests apart, collect them with *obj_test*(), *obj_wait_any*() or *obj_collect*().

# IDS

```
void obj_id_random(struct obj_id *id);
void obj_id_from_bytes(const void *bytes, struct obj_id *id);
void obj_id_from_name(const char *name, struct obj_id *id);
void obj_id_to_hex(const struct obj_id *id, char text[2 * OBJ_ID_BYTES + 1]);
int obj_id_from_hex(const char *text, struct obj_id *id);
```

Any 16 bytes are a valid id. *obj_id_random*() draws 128 random bits. *obj_id_from_name*() gives equal
ids for equal names in every process and language; it is not cryptographic, so a user who chooses
names can make two of them collide.

# OPENING AND CLOSING

```
int obj_open(const char *socket_path,
             const struct obj_open_options *options,
             struct obj_client **client);
void obj_close(struct obj_client *client);
int obj_is_connected(struct obj_client *client);
```

*obj_is_connected*() never waits, and returns 0 if objd has ended or restarted since the last call. The next call then
reconnects, for which even an asynchronous one waits, so make that call outside of an event loop.

*obj_open*() connects to this node's objd; ENVIRONMENT describes how it finds the socket. The option *pins_max*
limits the views that the client may hold at once, and *requests_max* its operations in flight. *spin_us* is how long
a call polls before it sleeps, and *name* is the name that *objctl*(1) shows.

With the flag OBJ_READ_ONLY the process cannot write the store's memory. This fully protects the store from a
process of another user. For a process of objd's own user, it prevents only accidents.

With the flag OBJ_PREFAULT, *obj_open*() maps all pages of the store's memory at once. Without it, the first use of
each page causes a page fault, so a process's first large puts and reads are slower than later ones.

A client that is not read-only maps the store's memory twice, for reading and for writing. A limit on address space
(*ulimit -v*) must allow for both mappings. Tools that add up resident pages count memory twice if the process both
wrote and read it.

*obj_close*() releases all views, aborts unsealed objects and cancels requests. The bytes of views are
unmapped.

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

A client keeps the old daemon's memory until a call has noticed its end, and no view or buffer points into it.

# PUTTING

```
int obj_put(struct obj_client *client, const struct obj_id *id,
            const void *data, uint64_t data_bytes,
            const void *metadata, uint64_t metadata_bytes,
            int32_t timeout_ms);
int obj_create(struct obj_client *client, const struct obj_id *id,
               uint64_t data_bytes, uint64_t metadata_bytes,
               int32_t timeout_ms, struct obj_buffer *buffer);
int obj_seal(struct obj_client *client, struct obj_buffer *buffer);
int obj_abort(struct obj_client *client, struct obj_buffer *buffer);
```

*obj_put*() copies the bytes into a new object and seals it. *obj_create*() reserves an object that the caller fills
in place. *obj_seal*() then makes it visible, after which the caller must not write to it; *obj_abort*() discards it.

If there is no room, *obj_put*() and *obj_create*() wait for at most _timeout_ms_. They then fail with OBJ_ENOMEM and a
message that names who holds the memory.

They return OBJ_EEXISTS if the id exists on this node. objd does not ask other nodes. If two nodes put the same id,
each reads its own object, and all other nodes read one of the two.

If _requests_max_ operations are already in flight, a seal or abort returns OBJ_ELIMIT and leaves the buffer
unchanged, so the caller can try again.

# PUT OPTIONS

```
int obj_put_with(struct obj_client *client, const struct obj_id *id,
                 const void *data, uint64_t data_bytes,
                 const void *metadata, uint64_t metadata_bytes,
                 int32_t timeout_ms, const struct obj_put_options *options);
int obj_create_with(struct obj_client *client, const struct obj_id *id,
                    uint64_t data_bytes, uint64_t metadata_bytes,
                    int32_t timeout_ms, const struct obj_put_options *options,
                    struct obj_buffer *buffer);
```

These calls work like *obj_put*() and *obj_create*(), and copy the options before they return. _timeout_ms_ also covers
the wait for other nodes; *obj_seal*() of the buffer may wait as long again. The fields of *struct obj_put_options* are:

*flags*
	With OBJ_PUT_KEEP, the object is never dropped to make room, though it may be spilled or moved. With
	OBJ_PUT_CACHE, it is dropped before other objects, and also from storage when that is full. Of several puts of one
	id with OBJ_PUT_EXCLUSIVE in the cluster, one succeeds. With OBJ_PUT_DURABLE, which implies OBJ_PUT_KEEP, the put
	returns when each replica is in storage; a node without storage refuses it with OBJ_EUNAVAILABLE.

	With OBJ_PUT_REPLACE, the put takes the place of the object with its id. Readers on all nodes get the old object or
	the new one, and only the new one once the put has returned. Views of the old one stay valid, and both need memory
	until the put has its copies. Nobody sees it before. A replace that fails has changed nothing; if its outcome is
	unknown, it takes effect wholly or not at all. With
	OBJ_PUT_VISIBLE, the put returns when a lookup on any node finds it, as replacing, exclusive and replicated puts do.
	It fails with OBJ_EEXISTS if lookups find another put of the id instead, unless it has OBJ_PUT_CACHE.

*if_version*
	With the flag OBJ_PUT_IF_VERSION, the put replaces only this version (see *obj_get_versioned*()), and 0 asks that
	there is no object. Otherwise the put or its seal fails with OBJ_EEXISTS.

*replicas*
	The put returns when this many nodes keep the object, up to OBJ_REPLICAS_MAX. More than 1 implies OBJ_PUT_KEEP.
	The put waits for missing nodes and for room until its timeout. Copies that are under way get at least 6 s.

*ttl_ms*
	The object is freed this long after its seal. 0 means never.

*name*
	Up to 1024 bytes that are stored with the object. _id_ must be NULL or *obj_id_from_name*() of the name.

*scope*
	The name of the scope that owns the object, up to 255 bytes. The object is freed when the scope ends.
	NULL means $OBJD_SCOPE, and an empty name means none.

A scope or a TTL does not imply OBJ_PUT_KEEP. The calls return OBJ_EINVAL for an unknown flag, a value above its limit,
an empty name, and OBJ_PUT_CACHE together with OBJ_PUT_KEEP, OBJ_PUT_DURABLE or more than one replica.

# GETTING

```
int obj_get(struct obj_client *client, const struct obj_id *id,
            int32_t timeout_ms, struct obj_view *view);
int obj_get_many(struct obj_client *client, const struct obj_id *ids,
                 size_t count, int32_t timeout_ms,
                 struct obj_view *views, int *statuses);
int obj_release(struct obj_client *client, struct obj_view *view);
int obj_release_many(struct obj_client *client, struct obj_view *views,
                     size_t count);
int obj_map_private(struct obj_client *client,
                    const struct obj_view *view, void **data);
void obj_unmap_private(void *data, uint64_t data_bytes);
int obj_inherit(struct obj_client *client,
                const struct obj_client *inherited,
                struct obj_view *views, size_t count);
int obj_contains(struct obj_client *client, const struct obj_id *id,
                 int *present);
int obj_wait(struct obj_client *client, const struct obj_id *ids,
             size_t count, size_t wanted, int32_t timeout_ms,
             uint8_t *ready, size_t *ready_count);
```

*obj_get*() pins an object and returns a view of its bytes, which neither change nor move until *obj_release*().
A view is read-only: a write to it raises SIGSEGV, and a system call that would write to it fails with EFAULT. Release
views soon, because a viewed object cannot be evicted.

*obj_map_private*() maps a view's data once more, writable and copy-on-write: a write changes neither the object nor
another mapping. Call *obj_unmap_private*() before you release the view. For a view in hugetlb pages or in the fallback
file the result is OBJ_EUNAVAILABLE; copy it instead.

A forked child can read the views of its parent, but only the parent pins them. *obj_inherit*() pins them through a
_client_ that the child has just opened, with at least as many pins. The parent must hold the views until the call has
returned. The child releases them through _client_, and closes _inherited_, the client that got them, only afterwards.

*obj_get_many*() gets several objects under one timeout. Even if it returns an error, the caller must release the views
that it did get. The list may have any length up to _pins_max_. The call holds no view while it waits, and objd loads
its objects when all of them fit. Calls that each fit into the arena therefore all finish, provided that clients release
their views. If a call does not fit beside what is viewed or pinned, its timeout names the holders.

*obj_wait*() waits until at least _wanted_ of the objects are on this node, and pins nothing.

*obj_wait*() takes a list of any length. If more ids are missing than _requests_max_ less 4, objd watches up
to 2048 of them at a time, for 25 ms each, while the calling thread scans the object table for all of them. A
put on this node is then noticed after about 25 ms. An object in storage or on another node is noticed when its
turn comes, within about 1.5 s for 100,000 ids. objd is asked about each id at least once, so a call with a very long list
can outlast a short timeout.

In a cluster, *obj_wait*() fetches objects from other nodes, and so does *obj_get*() unless its timeout is 0. At the
deadline, OBJ_ENOTFOUND means that no node had the object. OBJ_ETIMEOUT means that the object was still in transit, or
that the directory could not answer. If every node that has the object dies or fails, the call returns OBJ_EUNAVAILABLE
before the deadline.

# BYTE RANGES

```
struct obj_range {
	struct obj_id id;
	uint64_t offset, size_bytes;
	void *buffer;
	uint64_t object_bytes;  /* out */
	int32_t status;         /* out */
	uint32_t reserved;
};
int obj_read_ranges(struct obj_client *client, struct obj_range *ranges,
                    size_t count, int32_t timeout_ms,
                    const struct obj_range_options *options);
uint64_t obj_range_bytes(const struct obj_range *range);
```

*obj_read_ranges*() copies ranges of objects' data into the caller's buffers, from the memory or storage of any node.
Only the ranges travel, and no copy stays on this node. The call works when the arena is full or smaller than the ranges,
and for a read-only client. A range of an object in this node's arena needs no message.

Each range gets a _status_, and the call returns the first that is not 0. A range that goes beyond the end of its
object is OBJ_ERANGE. With OBJ_OK and OBJ_ERANGE, _object_bytes_ is the object's size, so an empty range asks for the size alone.
A range of some bytes with a NULL _buffer_ is OBJ_EINVAL. The timeout and the other statuses are those of *obj_get*(). The
buffer of a failed range may have been written, but no buffer is written after the call.

The option _if_versions_ has one entry for each range: the version that its object must have, or 0 for any. A range of
another version is OBJ_EEXISTS. objd reads such a range also if its object is in this node's arena.

A process that reads from a node again and again gets a connection of its own to it. A blocking call then reads straight
from that node's memory into _buffer_, in one round trip, and falls back to objd if that does not succeed. The library
finds the node from the hints of its objd. The option _tickets_ names it, also for an asynchronous call: one entry for each range, with a ticket of
its object or all zeros. A ticket of another object is OBJ_EINVAL. See *direct_reads* in *objd.conf*(5).

The bytes are verified as those of a get are. All ranges of one id that a call reads are from one put: if the object is
deleted and put again meanwhile, the call reads them all again. So read a header and its body in one call. Bytes from other
nodes count against *pull_bandwidth* and *pull_bandwidth_get* of *objd.conf*(5).

A range of a spilled object of 128 KiB or more, or of 1 MiB or more in a bucket, makes its holder read the range's blocks
of 4 KiB and their checksums. A smaller or compressed object is read whole. So is one that release 0.1 has written, for its
first range; further ranges within a minute cost the pieces of 1 MiB that they touch.

_options_ is NULL, or starts from *OBJ_RANGE_OPTIONS_INIT*. With *OBJ_RANGE_NO_WAIT* in _flags_, an object that no node has
is OBJ_ENOTFOUND at once, in all its ranges. With *OBJ_RANGE_TELL_LOSS* as well, it is OBJ_ELOST if it was kept and its last
copy is gone. If _is_cancelled_ is set, the calling thread runs it with _context_ about every
50 ms; a result other than 0 ends the open ranges with OBJ_ECANCELLED.

*OBJ_RANGE_MISS_FAST* is for caches, and implies *OBJ_RANGE_NO_WAIT*. A range is then also OBJ_ENOTFOUND at once while the
directory is away or rebuilds, or if its object is not kept and no holder can be reached. It still waits for a node that has
announced a restart. An objd before release 0.3 waits in all these cases.

With *OBJ_RANGE_METADATA*, the ranges lie in the objects' metadata instead of their data, and _object_bytes_ is its size.
Use _if_versions_ to read both parts from one put. With an objd before release 0.4, only objects in this node's memory can be
read that way, and without _if_versions_; the others are OBJ_EREFUSED.

With *OBJ_RANGE_FROM_END*, an _offset_ that is negative as an _int64_t_ counts from the end of the object. With
*OBJ_RANGE_CLIP*, a range begins at the start of its object at the earliest and stops at its end, instead of being
OBJ_ERANGE. *obj_range_bytes*() returns how many bytes a range has read. Either kind of range may take a second round trip.

# REGISTERED BUFFERS

```
int obj_alloc(struct obj_client *client, uint64_t size_bytes, void **memory);
int obj_free(struct obj_client *client, void *memory);
int obj_register(struct obj_client *client, void *memory,
                 uint64_t size_bytes, int fd, uint64_t offset);
int obj_unregister(struct obj_client *client, void *memory);
```

A registered buffer is shared memory that objd maps and registers with its RDMA ports. If the _buffer_ of a range lies wholly
in one, bytes from other nodes arrive there without a copy. libobj finds the buffer by its address. Registering takes time in
proportion to the size, so keep a few large buffers. A buffer belongs to one client, which may be read-only.

*obj_alloc*() allocates a buffer of zeros that is aligned to a page. A forked child shares it with its parent. From 2 MiB
on, it is rounded up to whole huge pages: from the kernel's pool if the arena is too and the pool has room, and else
transparent ones, as far as the kernel gives them.

*obj_register*() registers _size_bytes_ of the file _fd_, from _offset_ on. The file is a memfd or lies in /dev/shm or
hugetlbfs, and is open for reading and writing. The caller has that part mapped at _memory_, shared and writable, and must keep
the mapping until it has unregistered the buffer. The call allocates all pages and keeps their content; _fd_ may be closed
afterwards. Anything else is OBJ_EINVAL, and so is memory that overlaps another buffer. Do not shrink the file or punch a hole
anywhere in it: reads into the buffer then fail until it is registered again.

Both calls return OBJ_ELIMIT if the node's buffers would exceed *registered_memory_max* (*objd.conf*(5)) or number more than
16384, OBJ_ENOMEM if the pages cannot be had, and OBJ_EREFUSED if objd is of release 0.1.

*obj_free*() and *obj_unregister*() take the start of a buffer, and return when objd and its ports have let go of it. They
return OBJ_EINVAL and change nothing while a read into the buffer has not ended. After any other error the buffer is gone, but
objd may count it until the client closes. They work after objd is gone. *obj_close*() frees and unregisters all buffers.

# OTHER NODES

```
int obj_prefetch(struct obj_client *client, const struct obj_id *ids,
                 size_t count, int32_t timeout_ms);
int obj_push(struct obj_client *client, const struct obj_id *id,
             uint32_t node);
int obj_drain_start(struct obj_client *client);
int obj_drain_start_with(struct obj_client *client, uint32_t flags);
int obj_drain_wait(struct obj_client *client, int32_t timeout_ms);
int obj_drain_cancel(struct obj_client *client);
int obj_forget_node(struct obj_client *client, uint32_t node);
int obj_restart(struct obj_client *client, int32_t timeout_ms);
```

*obj_prefetch*() fetches objects from other nodes or from this node's storage in the background, at a lower priority
than gets and waits. The request lasts _timeout_ms_, and the objects need not exist yet.

Objects arrive in the order of the ids. Those that do not fit arrive as earlier ones are read. A training run can
therefore name all ids of an epoch in one call, and the next epoch before the current one has ended. If no object of a
prefetch is read for 2 minutes, its objects can be evicted for other prefetches. A put or get that needs memory can evict
them at any time. Up to four million ids may wait on one node, over all clients.

*obj_push*() makes another node prefetch an object. It returns 0 when that node has been asked, and OBJ_EUNAVAILABLE if the
node is unknown or does not answer. *objctl nodes* lists the node numbers.

*obj_drain_start*() makes this node refuse puts with OBJ_EUNAVAILABLE and hand its objects to other nodes, as *objctl drain*
does. It returns at once, with OBJ_EUNAVAILABLE if the node is not in a cluster. The drain does not end with the client.
*obj_drain_wait*() returns 0 when the node can be stopped without loss, and OBJ_ETIMEOUT while the drain continues. After
OBJ_ENOMEM (the other nodes lack room), OBJ_EEXISTS (they have other bytes under an id), OBJ_EDAMAGED, OBJ_EUNAVAILABLE or
OBJ_ECANCELLED, nothing is lost, the other nodes release their new copies, and the node takes puts again.
*obj_drain_start_with*() with the flag OBJ_DRAIN_EVICT lets the other nodes drop objects that are not kept, to make room.
*obj_drain_cancel*() ends a drain, also a complete one, and returns 0 if there is none.

*obj_forget_node*() removes a dead node from the cluster, as *objctl forget* does. It returns OBJ_EUNAVAILABLE if that node
is alive or no member, or if no leader answers.

*obj_restart*() replaces objd by the installed program, as *objctl restart* does. After OBJ_EUNAVAILABLE or OBJ_ENOTOWNER
objd goes on as it was, and the message says why. OBJ_EDISCONNECTED means that the handover has failed, which is like a
crash. After OBJ_ETIMEOUT the restart goes on.

# LOOKUPS

```
int obj_lookup(struct obj_client *client, const struct obj_id *ids,
               size_t count, int32_t timeout_ms, struct obj_presence *found);
int obj_lookup_versions(struct obj_client *client, const struct obj_id *ids,
                        size_t count, int32_t timeout_ms,
                        struct obj_presence *found, uint64_t *versions);
int obj_lookup_with(struct obj_client *client, const struct obj_id *ids,
                    size_t count, int32_t timeout_ms, uint32_t flags,
                    struct obj_presence *found, uint64_t *versions);
int obj_get_with(struct obj_client *client, const struct obj_id *id,
                 int32_t timeout_ms, uint32_t flags, struct obj_view *view);
int obj_get_many_with(struct obj_client *client, const struct obj_id *ids,
                      size_t count, int32_t timeout_ms, uint32_t flags,
                      struct obj_view *views, int *statuses);
int obj_get_with_async(struct obj_client *client, const struct obj_id *id,
                       int32_t timeout_ms, uint32_t flags,
                       struct obj_view *view, struct obj_request **request);
int obj_get_versioned(struct obj_client *client, const struct obj_id *id,
                      int32_t timeout_ms, uint32_t flags,
                      struct obj_view *view, uint64_t *version);
int obj_view_version_async(struct obj_client *client,
                           const struct obj_view *view, uint64_t *version,
                           struct obj_request **request);
```

*obj_lookup*() says whether objects exist anywhere in the cluster, and how large they are. It moves and pins nothing, and
waits for no put. An object that it finds counts as used, so it is not the next to be evicted.
The list may have any length and may repeat ids. Up to 2,048 ids take one round trip to the directory,
or a few if their names have more than about 400 bytes.

*obj_lookup_versions*() also writes each object's version, or 0 unless it exists. A version names one put, is the same on all
nodes, and is higher after a replace. This call asks objd also for the objects in local memory.

*obj_lookup_with*() is *obj_lookup*() with _flags_, or *obj_lookup_versions*() if _versions_ is not NULL. With
*OBJ_LOOKUP_MISS_FAST*, an object is OBJ_ENOTFOUND at once while the directory is away or rebuilds, or if it is not kept and its
holder is silent, unless that node has announced a restart.

*obj_get_versioned*() is *obj_get_with*(), and also writes the version of exactly the bytes in _view_, even if the object is
replaced meanwhile. Pass it as _if_version_ of a put to compare and set. *obj_view_version_async*() asks for the version of a
view from any get; hold the view until the request is complete. Both take one round trip to objd, and return OBJ_EREFUSED if
objd is older than release 0.3.

Each entry of _found_ has the sizes, the _place_ of the nearest copy, and a _status_:

- OBJ_OK: the object exists. Its place is OBJ_PLACE_LOCAL_MEMORY, OBJ_PLACE_LOCAL_STORAGE, OBJ_PLACE_REMOTE_MEMORY,
  OBJ_PLACE_REMOTE_STORAGE or OBJ_PLACE_SHARED_STORAGE.
- OBJ_ENOTFOUND: it does not exist. The place is OBJ_PLACE_NOWHERE, or OBJ_PLACE_CREATING if this node has it unsealed.
- OBJ_ETIMEOUT, with OBJ_PLACE_UNKNOWN: the object is not on this node, and the directory was unreachable or rebuilding
  until the deadline. In a cluster, a timeout of 0 gives this status to all objects of other nodes and to absent ones.

The call returns 0 if every status is OBJ_OK or OBJ_ENOTFOUND, and otherwise the first other status.

The three other calls are gets with _flags_. With OBJ_GET_IF_EXISTS, a get returns OBJ_ENOTFOUND as soon as the directory
says that no node has the object. A node that is alone says so at once. The get waits neither for a put nor for the seal of
an unsealed object, but it does wait for the transfer of an object that exists. If the directory does not answer, the get
ends with OBJ_ETIMEOUT. A timeout of 0 asks only this node, as for *obj_get*().

For both a lookup and such a get, OBJ_ENOTFOUND means that this node lacked the object, and that the directory knew of no
copy at some moment during the call. An object can exist although the directory does not know of it yet, because a put
returns before its report has arrived. That usually takes less than a millisecond, but has no upper bound. A consumer that
must find a new object gets it by ticket or without OBJ_GET_IF_EXISTS. A put with OBJ_PUT_VISIBLE, and a replacing,
exclusive or replicated one, returns only when the directory knows of it.

The objects of a silent node are not absent until that node is lost (*node_loss_timeout_s*). Meanwhile lookups, gets and
reads of ranges wait, or fail with OBJ_ETIMEOUT or OBJ_EUNAVAILABLE, and the message names the node.

# NEWER VERSIONS

```
int obj_get_newer(struct obj_client *client, const struct obj_id *id,
                  uint64_t after, int32_t timeout_ms, struct obj_view *view,
                  uint64_t *version);
int obj_get_newer_async(struct obj_client *client, const struct obj_id *id,
                        uint64_t after, int32_t timeout_ms,
                        struct obj_view *view, uint64_t *version,
                        struct obj_request **request);
```

*obj_get_newer*() waits until the object has a version above _after_, and returns a view and the version of its bytes.
Pass 0 to wait for the first version, and then the last _version_ to follow an object that is replaced. If _view_ is NULL,
the call fetches nothing and returns only the version.

The call may skip versions, but never misses the last one. To see every value, use STREAMS. A delete leaves the call
waiting for the next put. While it waits, it holds no memory and sends no message. A timeout of 0 asks only this node.

The call returns OBJ_ETIMEOUT if no such version came, and OBJ_EREFUSED if objd is older than release 0.4. Its other
errors are those of *obj_get*(), such as OBJ_ELOST.

# TICKETS

```
int obj_ticket_make(struct obj_client *client, const struct obj_id *id,
                    struct obj_ticket *ticket);
int obj_ticket_id(const struct obj_ticket *ticket, struct obj_id *id);
void obj_ticket_to_text(const struct obj_ticket *ticket,
                        char text[OBJ_TICKET_TEXT_BYTES]);
int obj_ticket_from_text(const char *text, struct obj_ticket *ticket);
int obj_get_by_ticket(struct obj_client *client,
                      const struct obj_ticket *ticket, int32_t timeout_ms,
                      uint32_t flags, struct obj_view *view);
int obj_get_many_by_ticket(struct obj_client *client,
                           const struct obj_ticket *tickets, size_t count,
                           int32_t timeout_ms, uint32_t flags,
                           struct obj_view *views, int *statuses);
int obj_get_by_ticket_async(struct obj_client *client,
                            const struct obj_ticket *ticket,
                            int32_t timeout_ms, uint32_t flags,
                            struct obj_view *view,
                            struct obj_request **request);
```

A ticket names an object and a node that holds it. It has OBJ_TICKET_BYTES (32) bytes, which mean the same on every host,
so a producer can send it in any message. It pins nothing and grants no access. *obj_ticket_make*() makes one for a sealed
object of this node, without a message to objd if the object is in memory. *objctl*(1) takes the text of a ticket.

A get by ticket asks that node for the object, and not the directory. It finds a put as soon as the put has returned, also
with OBJ_GET_IF_EXISTS. It works while the directory is down or frozen if this node knows the holder's address. Unless
*warm_connections* is 0, a node learns a sample of the addresses within seconds: those of 64 nodes, or of
*warm_connections* nodes if that is more. It asks the directory for any other when it needs it.

If the node lacks the object or cannot be reached, objd asks the directory at once. It also does so if the object has not
arrived after 20 ms. A stale or forged ticket therefore gives what a get of its id gives: after a delete nothing, and after
a new put of the id the new object. Bytes that are no ticket, or whose id is damaged, give OBJ_EINVAL; in
*obj_get_many_by_ticket*() only their own entry fails.

# BROADCAST

When several nodes get one object of 4 MiB or more at the same time, they pass it on to each other while they receive it.
Its holder therefore sends it about once. This needs no call or flag. If a reader dies, stops or is slow, the directory gives
the readers behind it another sender.

# STORAGE

```
int obj_spill(struct obj_client *client, const struct obj_id *id);
int obj_restore(struct obj_client *client, const struct obj_id *id,
                int32_t timeout_ms);
```

If objd has a spill_directory, it moves objects there when it needs memory, and *obj_get*() waits until they are restored.
*obj_spill*() writes an object at once; when it returns 0, the object is durable and survives a crash of objd.
*obj_restore*() reads an object back into memory ahead of a get. For many objects, use *obj_spill_async*() and
*obj_restore_async*(). *obj_contains*(), *obj_stat*() and *obj_wait*() treat an object in this node's storage as present.

# DELETING AND PINNING

```
int obj_delete(struct obj_client *client, const struct obj_id *id);
int obj_pin(struct obj_client *client, const struct obj_id *id,
            const char *owner);
int obj_unpin(struct obj_client *client, const struct obj_id *id,
              const char *owner);
```

After *obj_delete*(), no get finds the object, and its id can be created again. Existing views stay valid, and the memory is
freed when the last one is released. Deleting an object that does not exist succeeds. In a cluster, this holds on every node
when the call returns. The delete is then final, also if objd is killed or nodes restart. *obj.h* and the page
"Object lifetimes" of the manual name the five exceptions. A put that follows the call is kept, also if this
node makes it without waiting for *obj_delete_async*(). OBJ_EUNAVAILABLE means that the object is gone on this node, but
no leading directory could be reached or the delete could not be made durable.

*obj_pin*() protects an object from eviction on behalf of a named owner. The pin outlives the client and lasts until
*obj_unpin*() with the same name, or *obj_delete*(). An object in this node's storage is restored first, which may take 10 s.
For an object that only other nodes have, the call returns OBJ_ENOTFOUND; get the object, and pin it while you hold the view.

# SCOPES

```
int obj_scope_open(struct obj_client *client, const char *name,
                   const struct obj_scope_options *options);
int obj_scope_close(struct obj_client *client, const char *name);
int obj_scope_end(struct obj_client *client, const char *name);
```

A scope owns the objects that are put with its name. They are freed on every node and in storage when the scope is ended, or
when its last member has been gone for its grace period. Existing views stay valid. A name has 1 to 255 bytes.

*obj_scope_open*() makes the client a member, and starts the scope if there is none. A put into a scope does the same. The client
stays a member until *obj_scope_close*(), *obj_close*() or the end of its process, however often it has opened the scope. The first
open of a scope on a node asks the directory, and returns OBJ_EUNAVAILABLE if that does not answer for 8 s. A read-only client
cannot be a member.

_options_ start from *OBJ_SCOPE_OPTIONS_INIT*, and change the scope for all its members. A field of -1 changes nothing.

*lasting*
	1: the scope stays until *obj_scope_end*(). Default: 0.

*grace_ms*
	The grace period, at most 365 days. Default: *scope_grace_period_s* of *objd.conf*(5).

*quota_bytes*
	A limit on each node for the data and metadata of the scope's primary copies and unsealed objects, in memory or storage.
	A put over it waits, and then returns OBJ_ENOMEM. One that is larger than the quota returns OBJ_ETOOLARGE. Default: 0, no limit.

*obj_scope_end*() frees the objects, and returns when all connected nodes have done so. The caller need not be a member, and ending
a scope that does not exist succeeds. The members' unsealed objects are deleted, and their puts into the scope return
OBJ_ENOTOWNER until they open or close it. The next open starts the scope afresh, with default settings.

# LOST OBJECTS

```
int obj_subscribe_losses(struct obj_client *client, const char *scope,
                         int *fd);
int obj_read_loss(int fd, struct obj_loss *loss);
```

A kept object is lost when no node has had a copy for *node_loss_timeout_s*. Gets of it then fail with OBJ_ELOST, until
it is put again or deleted, or its holder returns.

*obj_subscribe_losses*() subscribes to the losses of a scope. An empty name stands for the objects without a scope, and
NULL for *OBJD_SCOPE*. While any process of the cluster subscribes, gets of the scope's lost objects wait for a new put
instead of failing. The descriptor is readable while an event waits. The subscription ends when the caller closes the
descriptor or the client.

*obj_read_loss*() returns the next event without waiting: the object's id, its name, and its last node. It returns
OBJ_ENOTFOUND if no event waits, and OBJ_EDISCONNECTED if the subscription has ended. The events begin with what is lost
already, and one may come twice.

# STREAMS

```
int obj_stream_open_writer(struct obj_client *client, const char *name,
                           const struct obj_stream_options *options,
                           int32_t timeout_ms, struct obj_stream **stream);
int obj_stream_open_reader(struct obj_client *client, const char *name,
                           const struct obj_stream_options *options,
                           int32_t timeout_ms, struct obj_stream **stream);
void obj_stream_close(struct obj_stream *stream);
```

A stream carries _steps_ from the ranks of a writer to its readers. A step has one _piece_ from each rank, and a piece is
an ordinary kept object. Each reader gets every step once and in order, or an error. A call that has failed can be repeated.

Either side may start first, and neither open waits for the other side. Their timeout is for the cluster's answers, and is
at least 1 s. _name_ has 1 to 160 bytes. The fields of *struct obj_stream_options* are:

*rank*, *ranks*
	This writer's number from 0, and the number of ranks: 1 by default, and up to 1,048,576.

*depth*
	How many steps a rank may be ahead of the slowest reader; 4 by default.

*readers*
	The number of readers: 1 by default, and up to 1,024.

*is_cancelled*, *context*
	If the function is not NULL, a call that waits for the other side runs it about every 100 ms. A result other than 0
	ends the call with OBJ_ECANCELLED. Both stay borrowed until the close. A reader uses only these two fields.

An open joins the current _run_ of the name, or begins one. A run is over when its writers are gone, and the next run shows
none of its steps. Until then, an open returns OBJ_EEXISTS if the rank is taken or the run has all its readers, and
OBJ_EINVAL if the run has other _ranks_, _depth_ or _readers_. It returns OBJ_EREFUSED if objd is older than release 0.4.

*obj_stream_close*() leaves the run and frees the handle; call it before *obj_close*(). The objects of a run are freed when
both sides have left.

## Writing

```
int obj_stream_put(struct obj_stream *stream, const void *data,
                   uint64_t data_bytes, const void *metadata,
                   uint64_t metadata_bytes, int32_t timeout_ms);
int obj_stream_create(struct obj_stream *stream, uint64_t data_bytes,
                      uint64_t metadata_bytes, int32_t timeout_ms,
                      struct obj_buffer *buffer);
int obj_stream_seal(struct obj_stream *stream, struct obj_buffer *buffer);
int obj_stream_reserve(struct obj_stream *stream, int32_t timeout_ms,
                       struct obj_put_options *options);
int obj_stream_advance(struct obj_stream *stream);
int obj_stream_end(struct obj_stream *stream, int32_t timeout_ms);
```

*obj_stream_put*() puts this rank's piece of the next step. Step _n_ waits until all readers have passed step _n_ - _depth_,
and OBJ_ETIMEOUT names the slowest. The writer drops a reader that dies or closes. OBJ_ELOST means that no reader is left, or
that an unread piece is gone. If the node has no room, the call returns OBJ_ENOMEM after at most 10 s.

*obj_stream_create*() and *obj_stream_seal*() do the same for a piece that the caller fills in place. After *obj_abort*(),
the step can be put again.

*obj_stream_reserve*() is for a piece that another call puts, such as *obj_put_many*(). It waits for the readers, and sets
the name, the scope and OBJ_PUT_KEEP in _options_. These are valid until *obj_stream_advance*(), which must follow the
successful put.

*obj_stream_end*() marks the end of this rank's steps, and waits until all readers have joined. A close puts no such mark.

## Reading

```
int obj_stream_next(struct obj_stream *stream, int32_t timeout_ms,
                    struct obj_step *step);
int obj_stream_get(struct obj_stream *stream, uint32_t rank,
                   int32_t timeout_ms, struct obj_view *view);
int obj_stream_prefetch(struct obj_stream *stream, uint32_t rank);
int obj_step_id(const struct obj_step *step, uint32_t rank,
                struct obj_id *id);
```

*obj_stream_next*() passes the last step, and waits until all pieces of the next one exist. _step_ has its _number_, from 0,
and the writer's _ranks_. The call returns OBJ_EEND when all ranks have ended, and OBJ_ETIMEOUT names a rank that is late.
OBJ_ELOST means that the step will never be whole: a rank has died or closed without an end, or a piece is lost.

*obj_stream_get*() views a piece of that step. The pieces stay until the next *obj_stream_next*(), and their views until
*obj_release*(). If a reader gets a rank's piece in each step, libobj fetches the later ones ahead.
*obj_stream_prefetch*() has that effect for a piece that this node views by another call.

*obj_step_id*() returns the id of a piece, for *obj_get*() or *obj_read_ranges*() on any node. A *struct obj_step* is plain
bytes, so one process of a parallel job can be the reader, and send each step to the others.

# INSPECTING

```
int obj_stat(struct obj_client *client, const struct obj_id *id,
             struct obj_info *info);
int obj_list(struct obj_client *client, uint64_t *cursor,
             struct obj_info *infos, size_t capacity, size_t *count);
int obj_list_stored(struct obj_client *client, uint64_t *cursor,
             struct obj_info *infos, size_t capacity, size_t *count);
int obj_status(struct obj_client *client, uint32_t topic,
               char *text, size_t capacity, size_t *needed_bytes);
int obj_locate(struct obj_client *client, const struct obj_id *id,
               char *text, size_t capacity, size_t *needed_bytes);
int obj_record_url(struct obj_client *client, const struct obj_id *id,
                   char *text, size_t capacity, size_t *needed_bytes);
int obj_test_peer(struct obj_client *client, const char *address,
                  char *text, size_t capacity, size_t *needed_bytes);
```

*obj_list*() lists the objects in memory in batches, without a message to objd. Start with a cursor of 0, and stop when it is 0
again. *obj_list_stored*() asks objd for the objects that are only in this node's storage, in the same way.

*obj_status*() returns the daemon's state as JSON text; *objctl*(1) describes the fields. _topic_ is one of:

*0*
	Arena, ledger, sessions, counters, configuration, and this node's part in the cluster.

*OBJ_STATUS_AUDIT*
	The same, with the ledger recomputed from the objects. This is slow.

*OBJ_STATUS_TRANSFERS*
	The objects that this node is fetching: progress, sources, and what they wait for.

*OBJ_STATUS_NODES*
	The nodes of the cluster, as the directory knows them.

*OBJ_STATUS_SCOPES*
	The scopes of the cluster, with their members, objects and bytes.

*obj_locate*() returns, also as JSON, the nodes that have an object. If the directory does not answer, the text has an "error".
*obj_record_url*() returns the URL of an object's record in this node's storage, or an empty string.

*obj_test_peer*() has objd test its path to the node that listens on _address_, a numeric HOST:PORT.
*objctl doctor --peer* explains the result. Each call runs a new test, which takes about a second on a good path, and at most 21 s plus 3 s
for each rail. Other calls of this section wait for it on the same client. The JSON text has "error" if the test could not
start, and otherwise these fields, which are null where the test did not get that far:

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

*same_host*
	Whether objd reads this node's objects straight from its memory.

# NAMES

```
int obj_describe(struct obj_client *client, const struct obj_id *id,
                 uint32_t flags, struct obj_entry *entry);
int obj_list_entries(struct obj_client *client, const char *prefix,
                     uint32_t flags, struct obj_cursor *cursor,
                     struct obj_entry *entries, size_t capacity,
                     size_t *count);
int obj_describe_item(struct obj_client *client, const struct obj_id *id,
                      uint32_t flags, struct obj_item *item);
int obj_list_items(struct obj_client *client, const char *prefix,
                   const char *delimiter, uint32_t flags,
                   struct obj_cursor *cursor, struct obj_item *items,
                   size_t capacity, size_t *count);
int obj_delete_prefix(struct obj_client *client, const char *prefix,
                      uint32_t flags, struct obj_cursor *cursor,
                      uint64_t *deleted);
```

A *struct obj_entry* has an object's *struct obj_info*, its name, and the options of its put, with the TTL that is left.
A name may have any bytes but NUL, so escape it before you show it. The first four calls ask this node. With the flag
OBJ_CLUSTER they ask the directory, unless the node is alone.

*obj_describe*() returns one object. *obj_list_entries*() returns a page of the objects whose name begins with _prefix_;
if that is NULL, it also lists unnamed objects. Start with a cursor of all zeros, and call again until its field _done_
is set. Any page may be empty.

With OBJ_CLUSTER, the flag OBJ_LIST_LOST lists the kept objects that have no copy left, in no order. Their state is
OBJ_STATE_LOST, and _last_node_ is the node of their last copy. OBJ_LIST_UNDER_REPLICATED lists only the objects that
fewer nodes keep than their puts asked for.

Named objects come by ascending name, and then the unnamed ones; the cursor's field _ordered_ is then set. The cost of a
page of names does not depend on how many other objects there are. A node may repeat an unnamed object that it spills
meanwhile. To skip all names up to one, copy that name into the cursor's field _after_ before the first call. A listing
waits up to 8 s for a directory that is rebuilding or does not answer, and then fails with OBJ_EUNAVAILABLE.

*obj_describe_item*() and *obj_list_items*() return a *struct obj_item*, which has an _entry_ and the _version_ of its
put. If _has_owner_ is 1, _owner_ is the id of the user who made the put.
With a _delimiter_ that is not NULL, the names that have it behind _prefix_ are listed as their common prefix, which
ends with that delimiter. Such an item stands in the order of the names, and has the state OBJ_STATE_PREFIX and size 0. It
is left out unless it is greater than _after_. A delimiter excludes unnamed objects and OBJ_LIST_LOST.

```
struct obj_cursor cursor = {0};
struct obj_item items[16];
size_t count;
while (!cursor.done && obj_list_items(client, "run-7/", "/", 0, &cursor,
                                      items, 16, &count) == OBJ_OK)
        for (size_t i = 0; i < count; i++)
                visit(&items[i]);
```

*obj_delete_prefix*() deletes the objects of the whole cluster whose name begins with _prefix_, and counts them in
_deleted_. With a cursor, each call deletes one page. An empty prefix needs the flag OBJ_ALL_NAMES. The call is not
atomic, so an object that is put meanwhile may stay. It passes over objects that the user may not delete, and returns
OBJ_ENOTOWNER at the end.

# NON-BLOCKING CALLS

```
int obj_put_async(struct obj_client *client, const struct obj_id *id,
                  const void *data, uint64_t data_bytes,
                  const void *metadata, uint64_t metadata_bytes,
                  int32_t timeout_ms, struct obj_request **request);
int obj_create_async(struct obj_client *client, const struct obj_id *id,
                     uint64_t data_bytes, uint64_t metadata_bytes,
                     int32_t timeout_ms, struct obj_buffer *buffer,
                     struct obj_request **request);
int obj_put_with_async(struct obj_client *client, const struct obj_id *id,
                       const void *data, uint64_t data_bytes,
                       const void *metadata, uint64_t metadata_bytes,
                       int32_t timeout_ms,
                       const struct obj_put_options *options,
                       struct obj_request **request);
int obj_create_with_async(struct obj_client *client, const struct obj_id *id,
                          uint64_t data_bytes, uint64_t metadata_bytes,
                          int32_t timeout_ms,
                          const struct obj_put_options *options,
                          struct obj_buffer *buffer,
                          struct obj_request **request);
int obj_seal_async(struct obj_client *client, struct obj_buffer *buffer,
                   struct obj_request **request);
int obj_get_async(struct obj_client *client, const struct obj_id *id,
                  int32_t timeout_ms, struct obj_view *view,
                  struct obj_request **request);
int obj_delete_async(struct obj_client *client, const struct obj_id *id,
                     struct obj_request **request);
int obj_spill_async(struct obj_client *client, const struct obj_id *id,
                    struct obj_request **request);
int obj_restore_async(struct obj_client *client, const struct obj_id *id,
                      int32_t timeout_ms, struct obj_request **request);
int obj_test(struct obj_client *client, struct obj_request **request,
             int *done, int *status);
int obj_wait_all(struct obj_client *client, struct obj_request **requests,
                 size_t count, int32_t timeout_ms, int *statuses);
int obj_wait_any(struct obj_client *client, struct obj_request **requests,
                 size_t count, int32_t timeout_ms, size_t *index, int *status);
int obj_cancel(struct obj_client *client, struct obj_request *request);
```

An async call starts an operation and returns a request. Its arguments, out-parameters included, stay
borrowed until the request is complete. Requests progress only inside calls into the library on the same
client, from any thread. *obj_test*(), *obj_wait_all*() or *obj_wait_any*() reports a request complete, frees it, and sets
it to NULL. *obj_cancel*() asks objd to end a request early; the request still completes and must be collected.

# BATCHES

```
struct obj_put_entry {
    const struct obj_id *id;
    const struct iovec *parts;
    size_t part_count;
    const void *metadata;
    uint64_t metadata_bytes;
    const struct obj_put_options *options;
};
int obj_put_many(struct obj_client *client,
                 const struct obj_put_entry *entries, size_t count,
                 int32_t timeout_ms, int *statuses);
int obj_delete_many(struct obj_client *client, const struct obj_id *ids,
                    size_t count, int *statuses);
int obj_put_many_async(struct obj_client *client,
                       const struct obj_put_entry *entries, size_t count,
                       int32_t timeout_ms, int *statuses,
                       struct obj_request **request);
int obj_delete_many_async(struct obj_client *client, const struct obj_id *ids,
                          size_t count, int *statuses,
                          struct obj_request **request);
int obj_get_many_async(struct obj_client *client, const struct obj_id *ids,
                       size_t count, int32_t timeout_ms, uint32_t flags,
                       struct obj_view *views, int *statuses,
                       struct obj_request **request);
int obj_get_many_by_ticket_async(struct obj_client *client,
                                 const struct obj_ticket *tickets,
                                 size_t count, int32_t timeout_ms,
                                 uint32_t flags, struct obj_view *views,
                                 int *statuses, struct obj_request **request);
int obj_lookup_async(struct obj_client *client, const struct obj_id *ids,
                     size_t count, int32_t timeout_ms,
                     struct obj_presence *found, struct obj_request **request);
int obj_lookup_versions_async(struct obj_client *client,
                              const struct obj_id *ids, size_t count,
                              int32_t timeout_ms, struct obj_presence *found,
                              uint64_t *versions, struct obj_request **request);
int obj_lookup_with_async(struct obj_client *client, const struct obj_id *ids,
                          size_t count, int32_t timeout_ms, uint32_t flags,
                          struct obj_presence *found, uint64_t *versions,
                          struct obj_request **request);
int obj_read_ranges_async(struct obj_client *client, struct obj_range *ranges,
                          size_t count, int32_t timeout_ms,
                          const struct obj_range_options *options,
                          struct obj_request **request);
int obj_wait_object_async(struct obj_client *client, const struct obj_id *id,
                          int32_t timeout_ms, struct obj_request **request);
```

*obj_put_many*() does *obj_put_with*() for each entry, and *obj_delete_many*() does *obj_delete*() for each id. Both write
a status for each entry. They return 0, or the first failure, whose cause is then in *obj_last_error*(). A batch is not
atomic: a bad entry fails alone, and objects appear in any order. An empty batch succeeds.

An object's data is the concatenation of its _parts_, of which there may be any number. libobj copies them straight into
shared memory. A part may be NULL if its length is 0. Lengths whose sum overflows give OBJ_ETOOLARGE. Of several entries
with one id, the first valid one is put. The others get OBJ_EEXISTS, or its status if it fails.

A batch may be larger than _requests_max_ and than the arena. It uses at most three quarters of the client's requests.
Its unsealed objects take at most an eighth of the arena, and a larger object goes alone, so objd can spill or evict the
earlier entries for the later ones. _timeout_ms_ covers the whole batch; entries that start after it do not wait for room.

In a cluster, the deletes that are in flight share their messages to the directory and their wait for the other nodes.

The async forms of these two, of *obj_get_many_with*() and of *obj_get_many_by_ticket*() make one request of the batch.
Its status is what the blocking call returns. _statuses_ and _views_ are valid once the request is collected, also if it failed or was cancelled, so release the views
in every case. These requests wait for their turn when _requests_max_ operations are in flight. If a batch makes no step for
10 s after its timeout, its open entries get OBJ_ETIMEOUT, or OBJ_ELIMIT if it could start none. Until its timeout, a
multi-get leaves the last 4 of _requests_max_ free, so that the client can put what it waits for.

The asynchronous lookups and *obj_read_ranges_async*() follow the same rules,
and *obj_cancel*() ends them at once, even if objd
is stopped. Ranges of objects in this node's memory are copied before the call returns, and _is_cancelled_ must be NULL.

*obj_wait_object_async*() is *obj_wait*() for one object. It pins nothing, and fails as *obj_get*() would.

# EVENT LOOPS

```
struct obj_completion {
    void *context;
    int status;
};
int obj_completion_fd(struct obj_client *client, int *fd);
int obj_watch(struct obj_client *client, struct obj_request *request,
              void *context);
int obj_collect(struct obj_client *client, struct obj_completion *completions,
                size_t capacity, size_t *count);
```

*obj_completion_fd*() returns the client's descriptor for *poll*(2), *select*(2) and *epoll*(7). Do not read or close it;
*obj_close*() closes it. It takes three of the process's descriptors.

*obj_watch*() leaves a request to *obj_collect*(). Afterwards only *obj_cancel*() takes the request, until *obj_collect*()
has reported it; a program that calls these two in different threads needs a lock around them. Other threads may go on
with blocking calls and with requests that are not watched.

Call *obj_collect*() whenever the descriptor is readable. It never waits. It copies the bytes of large puts, starts the
next entries of batches, frees the watched requests that are complete, and writes the _context_ and status of each. The
list ends with the first failure, whose cause is in *obj_last_error*(). The descriptor stays readable while more are left;
with EPOLLET, call until _count_ is 0.

The descriptor becomes readable in these cases, and now and then without a cause:

- A watched request is complete, also if it needed no message, or another thread has read objd's answer.
- A watched request needs the process for its next step.
- objd has not answered for 10 s after a watched request's timeout. The request ends with OBJ_ETIMEOUT.
- objd is gone. The descriptor stays readable until a call reconnects, and *obj_collect*() returns OBJ_EDISCONNECTED once it has reported all
  requests.

# STATUSES

*OBJ_OK*
	Success; its value is 0.

*OBJ_ENOTFOUND*
	No sealed object has that id, and the timeout has expired or the call was told not to wait for a put.

*OBJ_ETIMEOUT*
	The timeout expired while the object was being created, fetched or restored. Or no newer version came, or the
	other side of a stream is late.

*OBJ_ENOMEM*
	No memory became free before the timeout; the message names who holds the memory.

*OBJ_EDISCONNECTED*
	objd has ended or was not running. A later call reconnects if it is back; see RESTARTS.

*OBJ_EINVAL*
	An argument violates the function's contract.

*OBJ_ESYSTEM*
	A system call failed; see the message.

*OBJ_EEXISTS*
	An object of that id exists on this node, sealed or being created, or for an exclusive put on any node. Or the
	object has another version than the call names.

*OBJ_EREADONLY*
	The client was opened with OBJ_READ_ONLY.

*OBJ_EFORKED*
	The client belongs to the parent process.

*OBJ_ELIMIT*
	A limit of the client's options or of objd's settings is reached; the message names it.

*OBJ_EREFUSED*
	objd refused the session: version, limits or permission. Or objd is too old for the call.

*OBJ_ETOOLARGE*
	The object can never fit into this node's arena, or the objects of one *obj_get_many*() do not fit together.

*OBJ_ECANCELLED*
	Ended by *obj_cancel*(), or by _is_cancelled_ of *obj_read_ranges*() or of a stream.

*OBJ_ENOTOWNER*
	The client did not create the object, that owner has no pin on it, or the put's scope has ended while
	the client was a member. With *access* = owner (*objd.conf*(5)) also: the object or scope is another user's,
	or the call needs an administrator.

*OBJ_EUNAVAILABLE*
	Other nodes or storage are needed and cannot be reached, or failed; the message names node and cause.

*OBJ_EDAMAGED*
	The object was spilled, its record in storage is damaged or gone, and no other node has it; the message has its URL.

*OBJ_ELOST*
	The last copy of a kept object is gone. The message names its node. Or the other side of a stream is gone.

*OBJ_ERANGE*
	A byte range does not lie within its object.

*OBJ_EEND*
	The stream has ended, and all its steps were read.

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
