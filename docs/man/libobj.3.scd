libobj(3)
; SPDX-License-Identifier: Apache-2.0

# NAME

libobj - client library of the object store

# SYNOPSIS

*\#include <obj/obj.h>*

cc _FILE_.c $(pkg-config --cflags --libs obj)

# DESCRIPTION

*libobj* puts immutable objects into the store that *objd*(8) keeps on this node, and gets them out
again: a process that gets an object reads its bytes where they lie, without a copy, and if the object
is there also without a message to objd.

An object has an id of 16 bytes, data, and metadata, which is the user's own bytes beside the data. It
is visible only whole: from the moment it is sealed until it is deleted or evicted.

The header says everything that a call promises. This page is an overview.

# CONVENTIONS

*Errors*
	Calls that can fail return 0, or a negative *enum obj_error*. Out-parameters are written only on 0,
	unless the function says otherwise. *obj_last_error*() has the sentence that names the cause.

*Handles*
	Each open, get, create and async call has exactly one matching close, release, seal or abort, test
	or wait.

*Ownership*
	Arguments are borrowed for the call; those of async calls until the request is complete. Nothing that
	the library returns is to be freed.

*Threads*
	Every function may be called from any thread at any time, except that *obj_close*() must be the last
	call on its client. Views, buffers and requests may move between threads; two threads must not use
	the same one at once. Getting and releasing an object that is in this node's memory takes no lock.

*Signals*
	The library starts no threads, installs no signal handlers and calls no callbacks.

*fork(2)*
	In the child, calls on a client that the parent opened return OBJ_EFORKED and change nothing of the
	parent's. The child may close the handle and open its own.

*Units*
	Sizes are bytes in uint64_t. Times are milliseconds in int32_t: OBJ_FOREVER means no limit, 0 means
	do not wait.

*Options*
	NULL means defaults. Otherwise start from OBJ_OPEN_OPTIONS_INIT, so that older binaries keep
	working.

# MESSAGES

```
const char *obj_status_name(int status);
const char *obj_last_error(void);
const char *obj_version(void);
```

*obj_status_name*() is the name of a status, such as "OBJ_ENOTFOUND". *obj_last_error*() is a sentence
for the last call of this thread that failed, valid until its next call into the library.
*obj_version*() is the library's version.

# IDS

```
void obj_id_random(struct obj_id *id);
void obj_id_from_bytes(const void *bytes, struct obj_id *id);
void obj_id_from_name(const char *name, struct obj_id *id);
void obj_id_to_hex(const struct obj_id *id, char text[2 * OBJ_ID_BYTES + 1]);
int obj_id_from_hex(const char *text, struct obj_id *id);
```

Any 16 bytes are a valid id. *obj_id_random*() draws 128 random bits. *obj_id_from_name*() gives equal
ids for equal names in every process and language; it is not cryptographic, so strangers must not choose
names that must not collide.

# OPENING AND CLOSING

```
int obj_open(const char *socket_path,
             const struct obj_open_options *options,
             struct obj_client **client);
void obj_close(struct obj_client *client);
```

*obj_open*() connects to the objd of this node; see ENVIRONMENT for where. With the flag OBJ_READ_ONLY
the process cannot write the store's memory. That protects it from other users, whatever they do, and
from accidents of a process of objd's own user, but not from its malice. *pins_max* limits the views that it may hold at once,
*requests_max* the operations in flight, *spin_us* is how long a call spins before it sleeps, *name* is
what *objctl*(1) shows.

With the flag OBJ_PREFAULT all of the store's memory is mapped into the process at once. Without it the
first use of each of its pages costs a page fault, so that the first large puts and reads of a process are
slower than later ones.

Unless it is read-only, a client has the store's memory mapped twice, for reading and for writing. A limit on
address space (*ulimit -v*) must leave room for both, and tools that add up resident pages count twice what the process
both wrote and read.

*obj_close*() releases all views, aborts unsealed objects and cancels requests. The bytes of views are
unmapped.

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

*obj_put*() stores a copy and seals it in one call. *obj_create*() reserves an object whose bytes the
caller fills in place; *obj_seal*() makes it visible, after which nothing may be written there, *obj_abort*() gives it up. When there is no room,
both wait for at most _timeout_ms_, and then fail with OBJ_ENOMEM and a message that names who holds the
memory. An object of that id that exists on this node is OBJ_EEXISTS. Other nodes are not asked: if two put
one id, each reads its own object, all others that of one of the two, and a delete may miss one that was just put. A seal or abort that finds _requests_max_
operations in flight is OBJ_ELIMIT and leaves the buffer as it was, to be tried again.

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
int obj_contains(struct obj_client *client, const struct obj_id *id,
                 int *present);
int obj_wait(struct obj_client *client, const struct obj_id *ids,
             size_t count, size_t wanted, int32_t timeout_ms,
             uint8_t *ready, size_t *ready_count);
```

*obj_get*() pins an object and views its bytes, which neither change nor move until *obj_release*().
They can only be read: a program that writes to them ends with SIGSEGV, and a system call that would fails with EFAULT.
Hold views briefly: what is viewed is not evicted. *obj_get_many*() asks for several together, under one
timeout; what could be got is pinned and must be released even if it returns an error. If more of them
are missing than _requests_max_, they take turns: what exists is found wherever it stands among the ids,
and one that had no turn before the time was up is *OBJ_ETIMEOUT*, not *OBJ_ENOTFOUND*. *obj_wait*()
waits until at least _wanted_ of the objects are here, and pins nothing.

*obj_wait*() takes a list of any length. If more ids are missing than _requests_max_ less 4, objd watches up
to 2048 of them at a time, for 25 ms each, while the calling thread scans the object table for all of them. A
put on this node is then noticed after about 25 ms. An object in storage or on another node is noticed when its
turn comes, within about 1.5 s for 100,000 ids. objd is asked about each id at least once, so a call with a very long list
can outlast a short timeout.

In a cluster, objects that are on other nodes are brought here by *obj_get*(), unless its timeout is 0, and
by *obj_wait*(). When the time is over, OBJ_ENOTFOUND means that no node had the object, OBJ_ETIMEOUT that
it was on its way, or that nobody could tell. OBJ_EUNAVAILABLE comes before, if every node that has it
died or failed.

# OTHER NODES

```
int obj_prefetch(struct obj_client *client, const struct obj_id *ids,
                 size_t count, int32_t timeout_ms);
int obj_push(struct obj_client *client, const struct obj_id *id,
             uint32_t node);
```

*obj_prefetch*() has objects of other nodes, and of this node's storage, in memory before they are read, after
whatever somebody waits for, and does not wait for them. They are wanted for _timeout_ms_, and need not exist yet.
They come in the order of the ids. What does not fit comes when others of them were read, so a training run may name
all ids of an epoch, in its order, in one call, and the next epoch before this one has ended. What nobody reads any
of for 2 minutes makes way for others, as it does whenever a put or a get needs the room. Four million ids may wait in
a node, of all its clients together.
*obj_push*() has another node do that: 0 means that the node was asked,
OBJ_EUNAVAILABLE that it is unknown or does not answer. Numbers of nodes are those of *objctl nodes*.

# STORAGE

```
int obj_spill(struct obj_client *client, const struct obj_id *id);
int obj_restore(struct obj_client *client, const struct obj_id *id,
                int32_t timeout_ms);
```

Where objd has a spill_directory, objects leave memory for it as room is wanted, and *obj_get*() waits until
they are back. *obj_spill*() writes one now: 0 means that it is durable, and survives a crash of objd.
*obj_restore*() has one back in memory before somebody gets it. Where there are many, start them together
with *obj_spill_async*() and *obj_restore_async*(). *obj_contains*(), *obj_stat*() and
*obj_wait*() count an object in storage as being here.

# DELETING AND PINNING

```
int obj_delete(struct obj_client *client, const struct obj_id *id);
int obj_pin(struct obj_client *client, const struct obj_id *id,
            const char *owner);
int obj_unpin(struct obj_client *client, const struct obj_id *id,
              const char *owner);
```

After *obj_delete*() nobody gets the object, and its id can be created again; views that are held stay
valid, and the memory comes back when the last is released. Deleting what does not exist is a success.
In a cluster all of this holds on every node, when the call returns; OBJ_EUNAVAILABLE means that the directory could not be told,
and the object is gone on this node only.
*obj_pin*() keeps an object from eviction on behalf of a named owner, beyond the life of the client,
until *obj_unpin*() by the same name, or *obj_delete*(). One that is in this node's storage is brought back
for it, which may take 10 s; one that only other nodes have is OBJ_ENOTFOUND: get it, and pin it while you
view it.

# LOOKING AROUND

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

*obj_list*() walks over the objects in memory, some at a time, without a message to objd; start with a
cursor of 0 and stop when it is 0 again. *obj_list_stored*() does the same for those that are only in this
node's storage, and asks objd for them. *obj_status*() is the daemon's state as JSON text, whose fields are
described in *objctl*(1), on a _topic_:

*0*
	Arena, ledger, sessions, counters, configuration, and this node's part in the cluster.

*OBJ_STATUS_AUDIT*
	The same, with the ledger of the memory counted anew; slow.

*OBJ_STATUS_TRANSFERS*
	The objects that are on their way here: progress, sources, what they wait for.

*OBJ_STATUS_NODES*
	The nodes of the cluster, as the directory knows them.

*obj_locate*() tells in the same way which nodes have an object. What the directory would have to say and
did not is an "error" in the text. *obj_record_url*() is where an object lies in this node's storage, as a URL,
or empty text.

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

*rails*: port, peer_port, up, failure, latency_ns, bytes_per_s
	One entry for each RDMA rail. The list is empty if this node does not use verbs.

*same_host*
	Whether objd reads this node's objects straight from its memory.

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
it to NULL. *obj_cancel*() asks for an early end; the request still completes and must be collected.

# STATUSES

*OBJ_OK*
	Success; its value is 0.

*OBJ_ENOTFOUND*
	No sealed object has that id, and the time given ran out.

*OBJ_ETIMEOUT*
	The time given ran out while the object was on its way.

*OBJ_ENOMEM*
	No room in time; the message names who holds the memory.

*OBJ_EDISCONNECTED*
	objd is gone, or was not there. Only release and close are useful now.

*OBJ_EINVAL*
	An argument breaks the contract written at the function.

*OBJ_ESYSTEM*
	A system call failed; see the message.

*OBJ_EEXISTS*
	An object of that id exists on this node, sealed or being created.

*OBJ_EREADONLY*
	The client was opened with OBJ_READ_ONLY.

*OBJ_EFORKED*
	The client belongs to the parent process.

*OBJ_ELIMIT*
	A limit of the client's options is reached; the message names it.

*OBJ_EREFUSED*
	objd refused the session: version, limits or permission.

*OBJ_ETOOLARGE*
	The object can never fit into this node's arena, or those of one *obj_get_many*() cannot together.

*OBJ_ECANCELLED*
	Ended by *obj_cancel*().

*OBJ_ENOTOWNER*
	Not the creator, or no pin by that owner.

*OBJ_EUNAVAILABLE*
	Other nodes or storage are needed and cannot be reached, or failed; the message names node and cause.

*OBJ_EDAMAGED*
	The object was spilled, its record in storage is damaged or gone, and no other node has it; the message has its URL.

# ENVIRONMENT

*OBJD_SOCKET*
	Where objd listens, if *obj_open*() is given no path. Without it that is the socket of an objd that this
	user runs: $XDG_RUNTIME_DIR/objd/objd.sock, or /tmp/objd-_UID_/objd.sock where XDG_RUNTIME_DIR is not set;
	and if there is none, or for root, that of the machine: /run/objd/objd.sock. An objd that is found there,
	and not named, must be root's or the user's own, or belong to whom root gave the folder /run/objd.
	Otherwise the open fails with OBJ_EREFUSED: whoever listens could read and forge objects.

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
	/* An object never changes. From the second run on, this one is here already. */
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
