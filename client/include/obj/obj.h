/* SPDX-License-Identifier: Apache-2.0 */
/*
 * obj.h -- client API of the object store. C11 and C++; the only header a user includes.
 *
 * Conventions, said once and true of every function below:
 *
 *   Errors      0, or a negative enum obj_error. Out-parameters are written only on 0, unless the
 *               function says otherwise. obj_last_error() has the sentence that names the cause.
 *   Outcomes    A call that changes something and fails has changed nothing, unless
 *               obj_outcome_unknown() says otherwise.
 *   Handles     Opaque. Each open/get/create/..._async has exactly one matching
 *               close/release/seal-or-abort/test-or-wait.
 *   Ownership   Arguments are borrowed for the call. What stays borrowed longer says so. The
 *               library never returns memory that the user must free().
 *   Threads     Every function may be called from any thread at any time, obj_close() excepted:
 *               it must be the last call on its client. Views, buffers and requests may move
 *               between threads; two threads must not use the same one at once. Getting and
 *               releasing an object that is in this node's memory takes no lock.
 *   Restarts    `objctl restart` only makes calls wait. After a stop or a crash of objd, calls return
 *               OBJ_EDISCONNECTED, and the first call that finds a new objd reconnects. Views of the
 *               old one stay readable until they are released; its buffers and requests fail. The
 *               client keeps the old objd's memory until a call has noticed its end and no view or
 *               buffer points into it.
 *   Signals     The library installs no signal handlers. It starts no threads, unless
 *               OBJ_COPY_THREADS asks for them.
 *   fork()      In the child every call on a client opened by the parent returns OBJ_EFORKED and
 *               changes nothing of the parent's; bytes of views that the parent holds stay readable
 *               there while the parent holds them. The child may obj_close() the handle and open
 *               its own.
 *   Units       Sizes and offsets are bytes in uint64_t, named *_bytes. Times are milliseconds in
 *               int32_t, named *_ms; OBJ_FOREVER means no limit, 0 means do not wait, and so
 *               does any other negative time: what is left of a deadline may be passed as it is.
 *   Silence     If objd is there but does not answer (stopped, starved of CPU), a call gives up
 *               with OBJ_ETIMEOUT 10 s after the time that it was given, or after its start if it
 *               takes none; what it asked for may still happen. Calls with OBJ_FOREVER wait on.
 *               A delete and the end of a scope give up after 40 s.
 *   Options     NULL means defaults. Otherwise start from OBJ_*_OPTIONS_INIT, which records the
 *               size your program was compiled with, so that older binaries keep working.
 */
#ifndef OBJ_OBJ_H
#define OBJ_OBJ_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The library is compiled with hidden symbols, and exports what this header declares. */
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

#define OBJ_ID_BYTES 16
#define OBJ_OWNER_BYTES_MAX 31          /* longest owner name, without its NUL */
#define OBJ_NAME_BYTES_MAX 1024         /* longest name that is stored, without its NUL */
#define OBJ_SCOPE_BYTES_MAX 255         /* longest name of a scope, without its NUL */
#define OBJ_REPLICAS_MAX 16
#define OBJ_METADATA_BYTES_MAX 0x7fffffffu
#define OBJ_FOREVER (-1)

/* Values are part of the ABI: append, never renumber. */
enum obj_error {
	OBJ_OK = 0,
	OBJ_ENOTFOUND = -1,     /* no sealed object with that id, and the time given ran out */
	OBJ_ETIMEOUT = -2,      /* the time given ran out while the object was on its way */
	OBJ_ENOMEM = -3,        /* no room in time; obj_last_error() names who holds the memory */
	OBJ_EDISCONNECTED = -4, /* objd is gone; a later call reconnects if it is back */
	OBJ_EINVAL = -5,        /* an argument breaks the contract written at the function */
	OBJ_ESYSTEM = -6,       /* a system call failed; see obj_last_error() */
	OBJ_EEXISTS = -7,       /* the id is taken, also by an unsealed object, or its version differs */
	OBJ_EREADONLY = -8,     /* the client was opened with OBJ_READ_ONLY */
	OBJ_EFORKED = -9,       /* this client belongs to the parent process */
	OBJ_ELIMIT = -10,       /* a limit of obj_open_options is reached: the message names it */
	OBJ_EREFUSED = -11,     /* objd refused the session: version, limits or permission */
	OBJ_ETOOLARGE = -12,    /* can never fit in this node's arena */
	OBJ_ECANCELLED = -13,   /* ended by obj_cancel() */
	OBJ_ENOTOWNER = -14,    /* another user's, not the creator, no such pin, or the scope has ended */
	OBJ_EUNAVAILABLE = -15, /* other nodes or storage are needed and cannot be reached, or failed */
	OBJ_EDAMAGED = -16,     /* it was spilled to storage, and its record there is damaged or gone */
	OBJ_ELOST = -17,        /* the last copy of a kept object is gone; the message names its node */
	OBJ_ERANGE = -18,       /* a byte range does not lie within its object */
	OBJ_EEND = -19,         /* the stream has ended, and all its steps were read */
	OBJ_EISFOLDER = -20,    /* the name of the file is that of a folder */
	OBJ_ENOTFOLDER = -21,   /* a folder in the file's path is a file */
	OBJ_EBUSY = -22,        /* the folder is being put or removed, or a node is silent: try again */
};

struct obj_client;
struct obj_request;

/* Any 16 bytes are a valid id. */
struct obj_id {
	uint8_t bytes[OBJ_ID_BYTES];
};

/* Bytes of one pinned object. Writing to them is a SIGSEGV. Fill in nothing; obj_get() does. */
struct obj_view {
	const void *data;        /* data_bytes, aligned to 64 (4096 from 4 KiB up); never NULL */
	const void *metadata;    /* metadata_bytes bytes, aligned to 8; never NULL */
	uint64_t data_bytes;
	uint64_t metadata_bytes;
	uint64_t private_[2];    /* the library's: the pin */
};

/* Writable bytes of one object under construction. obj_create() fills it in. */
struct obj_buffer {
	void *data;              /* data_bytes bytes, aligned as in obj_view; never NULL */
	void *metadata;          /* metadata_bytes bytes, aligned to 8; never NULL */
	uint64_t data_bytes;
	uint64_t metadata_bytes;
	uint64_t private_[2];    /* the library's: slot and generation */
};

/* ---- messages ------------------------------------------------------------------------------ */

/* The name of a status, e.g. "OBJ_ENOTFOUND". Never NULL; static. */
const char *obj_status_name(int status);

/* A sentence for the last call of this thread that failed: cause and mend. Never NULL; valid until
 * this thread's next call into the library. */
const char *obj_last_error(void);

/*
 * 1 if that call may have taken effect, or may yet; 0 if it has changed nothing. Its status does not
 * tell. For a batch, and for obj_wait_all(), it is 1 if that holds for any entry or request.
 */
int obj_outcome_unknown(void);

/* The same for one failed entry, if that call was obj_put_many() or obj_delete_many(), or collected
 * the request of one and no other failure. After any other call it is obj_outcome_unknown(). */
int obj_entry_outcome_unknown(size_t entry);

/* The library's version, "MAJOR.MINOR.PATCH". */
const char *obj_version(void);

/* ---- ids ----------------------------------------------------------------------------------- */

/* 128 random bits. */
void obj_id_random(struct obj_id *id);

/* The 16 bytes at `bytes`, as they are. */
void obj_id_from_bytes(const void *bytes, struct obj_id *id);

/* XXH3-128 (canonical byte order) of the name's bytes: equal names give equal ids in every process
 * and language. Not cryptographic: do not let strangers choose names that must not collide. */
void obj_id_from_name(const char *name, struct obj_id *id);

/* 32 hex digits and a NUL into `text`. */
void obj_id_to_hex(const struct obj_id *id, char text[2 * OBJ_ID_BYTES + 1]);

/* OBJ_EINVAL unless `text` is exactly 32 hex digits. */
int obj_id_from_hex(const char *text, struct obj_id *id);

/* ---- open and close ------------------------------------------------------------------------ */

/* Descriptors with which this process cannot write the store's memory. It protects that from other
 * users, whatever they do, and from accidents of a process of objd's own user, not from its malice:
 * such a process can open the memory again. */
#define OBJ_READ_ONLY 1u

/* Map all of the store's memory into this process now. Otherwise the first use of each of its pages
 * costs a page fault, or more on virtual machines, and the first large puts and reads of a process
 * are slower than later ones. The call takes longer in return. */
#define OBJ_PREFAULT 2u

/*
 * A put, or a read of ranges in this node's memory, of 8 MiB or more copies on several threads. So
 * does a batch that adds up to as much. The call that copies starts the threads, and they have ended
 * when it returns. They block all signals but those of their own faults, such as SIGBUS.
 *
 * A copy gets a thread for each 4 MiB, the caller's included. With those of the process's other
 * copies they are at most 8, and at most as many as the caller's affinity and the CPU quota allow.
 * If no thread starts, the caller copies alone. A read takes up to a quarter of pins_max meanwhile.
 */
#define OBJ_COPY_THREADS 4u

struct obj_open_options {
	uint32_t struct_bytes;  /* set by OBJ_OPEN_OPTIONS_INIT */
	uint32_t flags;         /* OBJ_READ_ONLY | OBJ_PREFAULT | OBJ_COPY_THREADS, or 0 */
	uint32_t pins_max;      /* views held at once; 0: 16384 */
	uint32_t requests_max;  /* operations in flight at once, a power of two; 0: 4096 */
	int32_t spin_us;        /* how long a call spins before it sleeps; -1: 200, or 0 on one CPU */
	int32_t timeout_ms;     /* for the hello; 0: 5000 */
	const char *name;       /* shown by objctl; NULL: the program's name */
};
#define OBJ_OPEN_OPTIONS_INIT { sizeof(struct obj_open_options), 0, 0, 0, -1, 0, NULL }

/*
 * obj_open() -- connect to the objd of this node.
 *
 *   socket_path  of objd; NULL: $OBJD_SOCKET, else this user's own ($XDG_RUNTIME_DIR/objd/objd.sock or
 *                /tmp/objd-UID/objd.sock) if there is one, else the machine's, /run/objd/objd.sock
 *   client       out
 *
 * OBJ_EDISCONNECTED if nothing listens there, OBJ_EREFUSED if objd said no or, where nobody named
 * the socket, is another user's, OBJ_ENOMEM (RLIMIT_AS), OBJ_ETIMEOUT, OBJ_ESYSTEM, OBJ_EINVAL.
 */
int obj_open(const char *socket_path, const struct obj_open_options *options,
	     struct obj_client **client);

/*
 * obj_close() -- end the session: releases all views, aborts unsealed objects, cancels requests.
 *
 * All that has happened when it returns, unless objd does not answer for a second. The views,
 * buffers and requests of the client are invalid afterwards, and their bytes unmapped. NULL is
 * allowed. Must not run beside another call on the same client.
 */
void obj_close(struct obj_client *client);

/* 0 if objd has ended or restarted since the last call, else 1. It never waits. After a 0 the next
 * call reconnects, for which even an asynchronous one waits: make it outside of an event loop. */
int obj_is_connected(struct obj_client *client);

/* ---- put ----------------------------------------------------------------------------------- */

/*
 * obj_put() -- store a copy of `data` and `metadata` under `id` and seal it.
 *
 * When it returns 0, objd keeps the object, and every process of the cluster can get it. Of several
 * puts of one id, one succeeds. The object joins the scope $OBJD_SCOPE, if that is set. A failure
 * with a known outcome leaves nothing behind.
 *
 * It waits up to timeout_ms for memory, and for a client of this node that is creating the same id
 * (then OBJ_ETIMEOUT). It waits as long, and at least 5 s, for the cluster's leader and for a silent
 * node that may have the id (then OBJ_EUNAVAILABLE).
 *
 *   data, metadata  may be NULL if their size is 0
 *
 * OBJ_EEXISTS, OBJ_ENOMEM, OBJ_ETOOLARGE, OBJ_EREADONLY, OBJ_EDISCONNECTED, OBJ_EINVAL.
 */
int obj_put(struct obj_client *client, const struct obj_id *id, const void *data,
	    uint64_t data_bytes, const void *metadata, uint64_t metadata_bytes, int32_t timeout_ms);

/*
 * obj_create() -- reserve an object and return its writable bytes, to be filled in place.
 *
 * Nobody sees the object until obj_seal(). The bytes start with undefined content. If this process
 * dies or closes first, the object is gone. Errors as obj_put().
 */
int obj_create(struct obj_client *client, const struct obj_id *id, uint64_t data_bytes,
	       uint64_t metadata_bytes, int32_t timeout_ms, struct obj_buffer *buffer);

/*
 * obj_seal() -- make the object visible. Do not write to the buffer any more: readers would see it.
 *
 * OBJ_EEXISTS if another node has put the id meanwhile, and OBJ_ENOTFOUND if somebody deleted it. It
 * waits for the leader as a put does: 30 s, unless the create had options. OBJ_ELIMIT (requests_max
 * operations are in flight) and OBJ_ENOMEM (of this process) leave the buffer as it was: try again,
 * or the object stays unsealed until obj_close(). So do OBJ_EINVAL and OBJ_EFORKED; in every other
 * case the buffer is used up.
 */
int obj_seal(struct obj_client *client, struct obj_buffer *buffer);

/* Give the memory back unsealed. What becomes of the buffer is as with obj_seal(). */
int obj_abort(struct obj_client *client, struct obj_buffer *buffer);

/* One part of obj_copy(). The pointers may be NULL if the size is 0. */
struct obj_copy_part {
	void *destination;
	const void *source;
	uint64_t size_bytes;
};

/*
 * obj_copy() -- memcpy() of `count` parts, to fill a buffer or to copy out of a view.
 *
 *   parts  no destination may overlap a source. Where destinations overlap, the last part wins.
 *   flags  OBJ_COPY_THREADS, or 0
 *
 * It needs no client. OBJ_EINVAL.
 */
int obj_copy(const struct obj_copy_part *parts, size_t count, uint32_t flags);

#define OBJ_PUT_CACHE 2u        /* objd may drop it to make room; any other object is kept */
#define OBJ_PUT_DURABLE 8u      /* each replica is in storage when the put returns */
#define OBJ_PUT_REPLACE 16u     /* it takes the place of the object with its id, on all nodes */
#define OBJ_PUT_IF_VERSION 64u  /* REPLACE, but only the version `if_version`; else OBJ_EEXISTS */
#define OBJ_PUT_MISS_FAST 128u  /* for caches: fail at once, and wait for no leader or failed node */
#define OBJ_PUT_NOT_DURABLE 256u /* a replace does not inherit OBJ_PUT_DURABLE */
#define OBJ_PUT_KEEP_TTL 512u   /* a replace without `ttl_ms` expires when the old object would */
#define OBJ_PUT_FILE 1024u      /* the name is a path: see obj_file_create() */
/* These three describe every put, and change nothing. Listings mark kept objects with the first. */
#define OBJ_PUT_KEEP 1u
#define OBJ_PUT_EXCLUSIVE 4u
#define OBJ_PUT_VISIBLE 32u

struct obj_put_options {
	uint32_t struct_bytes;  /* set by OBJ_PUT_OPTIONS_INIT */
	uint32_t flags;         /* OBJ_PUT_..., or 0 */
	uint32_t replicas;      /* nodes that hold it when the put returns; 0: 1, or inherited */
	uint32_t reserved;      /* 0 */
	uint64_t ttl_ms;        /* it is freed so long after its seal, at most 100 years; 0: never */
	const char *name;       /* stored with it; the id is obj_id_from_name() of it. NULL: none */
	const char *scope;      /* the scope that owns it; "": none; NULL: $OBJD_SCOPE, if that is set */
	uint64_t if_version;    /* with OBJ_PUT_IF_VERSION; 0: the object must not exist */
	uint64_t mark_version;  /* with OBJ_PUT_FILE: the folder must still have this mark; 0: none */
	uint32_t mode;          /* stored with it: the type and permissions, as in struct stat; 0: none */
	uint32_t reserved_2;    /* 0 */
};
#define OBJ_PUT_OPTIONS_INIT { sizeof(struct obj_put_options), 0, 0, 0, 0, NULL, NULL, 0, 0, 0, 0 }

/*
 * obj_put_with(), obj_create_with() -- obj_put() and obj_create() with options.
 *
 *   id          may be NULL if the options have a name
 *   timeout_ms  also covers the wait for other nodes. obj_seal() of the buffer may wait as long
 *               again, and fails as the put would.
 *   options     copied by the call, also by an asynchronous one
 *
 * OBJ_EINVAL for an unknown flag, OBJ_PUT_CACHE with OBJ_PUT_KEEP, OBJ_PUT_DURABLE or more than one
 * replica, a value above its limit, an empty name, and a name whose id is not `id`.
 *
 * A put with replicas or OBJ_PUT_DURABLE takes effect only when all its copies are confirmed, so
 * nobody sees one that fails. A node without storage refuses a
 * durable put with OBJ_EUNAVAILABLE, and holds no replica of one.
 *
 * During a put with OBJ_PUT_REPLACE, readers on all nodes get the old object or the new one, and
 * after it only the new one. Views of the old one stay valid. Both need memory until the put has
 * its copies, and nobody sees it before. A replace that fails has stored nothing; if its outcome is
 * unknown, it takes effect wholly or not at all. See obj_delete() for the exceptions. It excludes
 * OBJ_PUT_EXCLUSIVE. OBJ_PUT_IF_VERSION fails with OBJ_ELOST if the object is lost.
 *
 * A replace inherits the old object's replicas, durability and scope, unless the options name them:
 * by `replicas` above 0, by OBJ_PUT_DURABLE or OBJ_PUT_NOT_DURABLE, and by a `scope` that is not
 * NULL. $OBJD_SCOPE applies only if the object does not exist.
 */
int obj_put_with(struct obj_client *client, const struct obj_id *id, const void *data,
		 uint64_t data_bytes, const void *metadata, uint64_t metadata_bytes,
		 int32_t timeout_ms, const struct obj_put_options *options);
int obj_create_with(struct obj_client *client, const struct obj_id *id, uint64_t data_bytes,
		    uint64_t metadata_bytes, int32_t timeout_ms,
		    const struct obj_put_options *options, struct obj_buffer *buffer);

/* ---- get ----------------------------------------------------------------------------------- */

/*
 * obj_get() -- pin an object and view its bytes in place, without a copy.
 *
 *   timeout_ms  how long to wait for the object to be sealed, here or on another node, from where
 *               it is then copied here; 0 succeeds only if it is in this node's memory now
 *   view        out. Its bytes neither change nor move until obj_release(), and are not evicted
 *               meanwhile: hold views briefly, or the node runs out of room for others.
 *
 * After the timeout: OBJ_ENOTFOUND if no node had it, OBJ_ETIMEOUT if one has it, if this one makes
 * it, or if that could not be found out. Before: OBJ_EUNAVAILABLE if its last holder died or failed
 * meanwhile, OBJ_ETOOLARGE if this node's arena cannot hold it or it is a file in parts (read that
 * by ranges). OBJ_ELIMIT (pins_max views held),
 * OBJ_EDAMAGED (it was spilled, and cannot be read back), OBJ_EDISCONNECTED, OBJ_EINVAL. After an
 * error nothing is pinned. OBJ_ELOST: it was kept, and died with a node; any other is waited for.
 */
int obj_get(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
	    struct obj_view *view);

/*
 * obj_get_many() -- obj_get() of `count` ids under one timeout, asked for together.
 *
 *   views     out: count entries; entry i is valid where statuses[i] is OBJ_OK, and empty elsewhere
 *   statuses  out: count entries, each as obj_get() would return
 *
 * 0 if all were got; else the first non-zero status, all written: release what was got. They are
 * here at once: what does not fit together is OBJ_ETOOLARGE. Duplicate ids have a view each. The
 * call holds no view while it waits, so calls that each fit into the arena never block each other.
 */
int obj_get_many(struct obj_client *client, const struct obj_id *ids, size_t count,
		 int32_t timeout_ms, struct obj_view *views, int *statuses);

/* One range of obj_read_ranges(). */
struct obj_range {
	struct obj_id id;
	uint64_t offset;       /* in the object's data */
	uint64_t size_bytes;   /* 0 asks only for the object's size */
	void *buffer;          /* takes size_bytes; may be NULL if that is 0 */
	uint64_t object_bytes; /* out, with OBJ_OK and OBJ_ERANGE: the size of the object's data */
	int32_t status;        /* out */
	uint32_t reserved;
};

/* obj_range_options.flags: an object that no node has is OBJ_ENOTFOUND at once. A silent node has
 * its objects until it is lost. */
#define OBJ_RANGE_NO_WAIT 1u
/* An offset that is negative as an int64_t counts from the end of the object. */
#define OBJ_RANGE_FROM_END 2u
/* A range is cut to its object instead of being OBJ_ERANGE: it begins within the object, and stops
 * at its end. obj_range_bytes() tells how much was read. */
#define OBJ_RANGE_CLIP 4u
/* It changes nothing: a lost object is OBJ_ELOST for every read but one with OBJ_RANGE_MISS_FAST. */
#define OBJ_RANGE_TELL_LOSS 8u
/* For caches. It implies OBJ_RANGE_NO_WAIT. A range is also OBJ_ENOTFOUND at once while the
 * directory is away or rebuilds, or if its object is not kept and no holder can be reached. It
 * still waits for a node that has announced a restart. */
#define OBJ_RANGE_MISS_FAST 16u
/* The ranges lie in their objects' metadata, whose size object_bytes then is. They are never read
 * directly. */
#define OBJ_RANGE_METADATA 32u

struct obj_ticket;

struct obj_range_options {
	uint32_t struct_bytes;
	uint32_t flags;
	/* If not NULL, the calling thread runs it about every 50 ms. A result other than 0 ends
	 * the ranges that are not complete with OBJ_ECANCELLED. */
	int (*is_cancelled)(void *context);
	void *context;
	/* If not NULL, one for each range: the version that its object must have, or 0 for any. A
	 * range of another version is OBJ_EEXISTS. It is copied by the call. */
	const uint64_t *if_versions;
	/* If not NULL, one for each range: a ticket of its object, or all zeros. The call then
	 * reads from that node without the directory. Another ticket is OBJ_EINVAL. They are copied. */
	const struct obj_ticket *tickets;
};
#define OBJ_RANGE_OPTIONS_INIT { sizeof(struct obj_range_options), 0, NULL, NULL, NULL, NULL }

/*
 * obj_read_ranges() -- copy byte ranges of objects into the caller's buffers, under one timeout.
 *
 * The objects may be on any node, in memory or in storage. Only the ranges travel, and no copy
 * stays on this node, so neither they nor their objects need to fit into its arena. Ids may repeat:
 * all ranges of one id that a call reads are from one put. A thread that reads from a node again
 * and again gets a connection of its own to it, and then reads without this node's objd.
 *
 *   timeout_ms  for the whole call, which also waits for objects that are not sealed yet; 0 reads
 *               only what is in this node's memory
 *   options     may be NULL
 *
 * Each status is written: OBJ_ERANGE if the range goes beyond the end of its object, OBJ_EINVAL if
 * it lacks a buffer, or else as obj_get() would return. The buffer of a failed range may have been
 * written, but none is after the call. Returns 0 if all were read, or else the first other status.
 */
int obj_read_ranges(struct obj_client *client, struct obj_range *ranges, size_t count,
		    int32_t timeout_ms, const struct obj_range_options *options);

/* The bytes at the start of the range's buffer that a read has filled; 0 if the range has failed. */
uint64_t obj_range_bytes(const struct obj_range *range);

/*
 * obj_alloc() -- a registered buffer: `size_bytes` of zeroed memory, aligned to a page, that objd
 * and its RDMA cards write to directly.
 *
 * obj_read_ranges() of this client copies no byte of a remote range that lies wholly in one such
 * buffer. Two such ranges of one call that overlap are OBJ_EINVAL. The call outlasts its timeout,
 * obj_cancel() and obj_close() until objd has ended its reads, so that nothing is written later.
 * Registering is slow, so keep a few large buffers. A forked child shares the memory.
 * OBJ_ELIMIT if the node's buffers would exceed registered_memory_max.
 */
int obj_alloc(struct obj_client *client, uint64_t size_bytes, void **memory);

/*
 * obj_register() -- the same for memory of the caller's own, whose content stays.
 *
 *   memory  where `size_bytes` of the file are mapped from `offset` on, shared and writable
 *   fd      a memfd, or a file in /dev/shm or hugetlbfs, open for reading and writing; it may be
 *           closed afterwards
 *
 * Keep the mapping until obj_unregister(). Reads into the buffer fail once the file has been shrunk
 * or has had a hole punched. OBJ_EINVAL also if the memory overlaps another registered buffer.
 */
int obj_register(struct obj_client *client, void *memory, uint64_t size_bytes, int fd,
		 uint64_t offset);

/*
 * Free a buffer of obj_alloc(), or unregister one of obj_register(); obj_close() does so for all.
 * OBJ_EINVAL, and no effect, if `memory` is not its start or a read into it has not ended. After any
 * other error the buffer is gone, and objd may count it until obj_close(). Work after objd is gone.
 */
int obj_free(struct obj_client *client, void *memory);
int obj_unregister(struct obj_client *client, void *memory);

/* Unpin. The view is emptied; releasing an emptied view is OBJ_EINVAL. Works after objd is gone. */
int obj_release(struct obj_client *client, struct obj_view *view);

/* Release those of `count` views that are not empty. */
int obj_release_many(struct obj_client *client, struct obj_view *views, size_t count);

/* Map a view's data once more, writable and copy-on-write. Unmap it before the view is released.
 * From 256 KiB on, the mapping extends to the boundaries of 2 MiB around the data.
 * OBJ_EUNAVAILABLE if the view lies in hugetlb pages or in the fallback file: copy it instead. */
int obj_map_private(struct obj_client *client, const struct obj_view *view, void **data);
void obj_unmap_private(void *data, uint64_t data_bytes);

/*
 * obj_inherit() -- in a forked child, pin the parent's views through a client of the child's.
 *
 *   inherited  the client that got the views; it must stay open, for their memory is its mapping
 *   views      the parent must hold them until this returns; empty ones are skipped
 *
 * The views are then released through `client`. OBJ_ELIMIT if that has too few pins or has used
 * some, and OBJ_EDISCONNECTED if the daemon of the views has ended.
 */
int obj_inherit(struct obj_client *client, const struct obj_client *inherited,
		struct obj_view *views, size_t count);

/* 1 into *present if a sealed object with that id is on this node, in memory or storage, else 0.
 * Not a promise for later. */
int obj_contains(struct obj_client *client, const struct obj_id *id, int *present);

/*
 * obj_wait() -- until at least `wanted` of the `count` objects are here, sealed, or time is up.
 *
 * Objects of other nodes are brought here, after those that somebody gets.
 *
 *   ready        out, count bytes: 1 where the object was here. Pins nothing: it may go again.
 *   ready_count  out: how many; never less than `wanted` when 0 is returned
 *
 * Both are also written if fewer than `wanted` came: that is OBJ_ETIMEOUT, or what obj_get() would
 * return for the first that cannot be had. A duplicate id counts once for each time it is named.
 * The list may have any length. If more are missing than requests_max less 4, objd watches a part
 * of them at a time, and an object is noticed later: see libobj(3).
 */
int obj_wait(struct obj_client *client, const struct obj_id *ids, size_t count, size_t wanted,
	     int32_t timeout_ms, uint8_t *ready, size_t *ready_count);

/* ---- other nodes ---------------------------------------------------------------------------- */

/*
 * obj_prefetch() -- have objects of other nodes and of storage in memory before they are read.
 *
 *   timeout_ms  how long they are wanted; they need not exist yet
 *
 * Does not wait for them. They come in this order, and what does not fit when others were read: so
 * all ids of an epoch may be named. OBJ_ELIMIT: 4 million wait, of all clients of the node. A node
 * alone: OBJ_ENOTFOUND for ids not here.
 */
int obj_prefetch(struct obj_client *client, const struct obj_id *ids, size_t count,
		 int32_t timeout_ms);

/*
 * obj_push() -- have the node `node` (as `objctl nodes` lists it) prefetch an object.
 *
 * 0 when that node was asked; it then brings the object as if its own client had called
 * obj_prefetch(). OBJ_EUNAVAILABLE if the node is unknown or does not answer. OBJ_EINVAL if it is 0.
 */
int obj_push(struct obj_client *client, const struct obj_id *id, uint32_t node);

/*
 * obj_drain_start() -- refuse puts on this node, and hand all its objects to other nodes.
 *
 * Returns at once, and the drain outlives the client. Each object keeps its retention, and one that
 * was in storage is in storage afterwards. OBJ_EUNAVAILABLE: the node is alone.
 */
int obj_drain_start(struct obj_client *client);

/* It changes nothing: the other nodes always drop cache objects if they need the room. */
#define OBJ_DRAIN_EVICT 1u

/* obj_drain_start() with OBJ_DRAIN_... flags. OBJ_EINVAL for an unknown flag. */
int obj_drain_start_with(struct obj_client *client, uint32_t flags);

/*
 * obj_drain_wait() -- wait until this node can be stopped without loss.
 *
 * OBJ_ETIMEOUT: the drain goes on. After OBJ_ENOMEM (the other nodes lack room), OBJ_EUNAVAILABLE
 * and OBJ_ECANCELLED, nothing is lost, the node takes puts again, and the others give back what it
 * had handed to them. So too after OBJ_EEXISTS: they have other bytes under the id in the message.
 */
int obj_drain_wait(struct obj_client *client, int32_t timeout_ms);

/* End a drain, also a complete one: the node takes puts again. 0 if there is none. */
int obj_drain_cancel(struct obj_client *client);

/*
 * obj_forget_node() -- remove a dead node from the cluster, so that nothing is stored for it.
 *
 * If it returns, it withholds the objects that no other node has. OBJ_EUNAVAILABLE: that node is
 * alive or no member, this node is alone, or no leader answers; the message says which.
 *
 * A directory that has lost its decisions waits for the nodes of its earlier cluster. Pass
 * OBJ_UNKNOWN_NODES to say that all of them have joined.
 */
#define OBJ_UNKNOWN_NODES 0xffffffffu
int obj_forget_node(struct obj_client *client, uint32_t node);

/*
 * obj_restart() -- replace objd by the installed program, which takes over objects and clients.
 *
 * OBJ_EUNAVAILABLE or OBJ_ENOTOWNER: objd goes on as it was, and the message says why.
 * OBJ_EDISCONNECTED: the handover failed, which is like a crash. After OBJ_ETIMEOUT it goes on.
 */
int obj_restart(struct obj_client *client, int32_t timeout_ms);

/* ---- lookups and tickets -------------------------------------------------------------------- */

/* Where the nearest copy of an object is. */
enum obj_place {
	OBJ_PLACE_UNKNOWN = 0,  /* it is not on this node, and the directory did not say in time */
	OBJ_PLACE_NOWHERE = 1,
	OBJ_PLACE_CREATING = 2, /* this node has it unsealed, and no other node has it */
	OBJ_PLACE_LOCAL_MEMORY = 3,
	OBJ_PLACE_LOCAL_STORAGE = 4,
	OBJ_PLACE_REMOTE_MEMORY = 5,
	OBJ_PLACE_REMOTE_STORAGE = 6,
	OBJ_PLACE_SHARED_STORAGE = 7, /* only on storage that several nodes reach */
	OBJ_PLACE_LOST = 8,           /* its last copy went with a node that is lost */
};

struct obj_presence {
	int32_t status;          /* OBJ_OK: it exists. OBJ_ENOTFOUND; OBJ_ELOST. Else: unknown */
	uint32_t place;          /* enum obj_place */
	uint64_t data_bytes;     /* these two are 0 if the place is UNKNOWN, NOWHERE or LOST */
	uint64_t metadata_bytes;
};

/*
 * obj_lookup() -- whether objects exist in the cluster, and their sizes. Moves and pins nothing.
 *
 *   timeout_ms  how long the directory may take; 0 asks only this node. It waits for no put
 *   found       out: count entries, all written also after a failure
 *
 * 0 if each object was found to exist or not to exist. Otherwise the first other status, such as
 * OBJ_ETIMEOUT while the directory is unreachable or rebuilds, or while an object's only holder is
 * silent and not lost yet, and OBJ_ELOST after that.
 */
int obj_lookup(struct obj_client *client, const struct obj_id *ids, size_t count,
	       int32_t timeout_ms, struct obj_presence *found);

/*
 * obj_lookup_versions() -- obj_lookup(), and each object's version. It always asks objd.
 *
 *   versions  out: count entries; 0 unless the object exists
 *
 * A version names one put of an id, and is the same on all nodes. A replace has a higher one.
 */
int obj_lookup_versions(struct obj_client *client, const struct obj_id *ids, size_t count,
			int32_t timeout_ms, struct obj_presence *found, uint64_t *versions);

/* For caches: an object is OBJ_ENOTFOUND at once, where OBJ_RANGE_MISS_FAST would say so. */
#define OBJ_LOOKUP_MISS_FAST 1u
/* For checks: it puts off no eviction, and contacts no holder. */
#define OBJ_LOOKUP_NO_USE 2u

/* obj_lookup() with OBJ_LOOKUP_ flags, or 0. With `versions`, obj_lookup_versions(). */
int obj_lookup_with(struct obj_client *client, const struct obj_id *ids, size_t count,
		    int32_t timeout_ms, uint32_t flags, struct obj_presence *found,
		    uint64_t *versions);

/*
 * Return OBJ_ENOTFOUND as soon as the directory says that no node has the object, instead of waiting
 * for a put. The timeout still covers the directory's answer and the transfer. An object whose
 * holder is silent still exists until that node is lost, and is OBJ_ELOST after that.
 */
#define OBJ_GET_IF_EXISTS 1u

/*
 * For a get by ticket: the ticket's node is about to put the object. objd then asks the directory
 * only after 20 ms, which saves its messages. An object that lies elsewhere comes that much later.
 */
#define OBJ_GET_EXPECTED 4u

/* obj_get(), obj_get_many() and obj_get_async() with flags: one of those above, or 0. */
int obj_get_with(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
		 uint32_t flags, struct obj_view *view);
int obj_get_many_with(struct obj_client *client, const struct obj_id *ids, size_t count,
		      int32_t timeout_ms, uint32_t flags, struct obj_view *views, int *statuses);
int obj_get_with_async(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
		       uint32_t flags, struct obj_view *view, struct obj_request **request);

/*
 * obj_get_versioned() -- obj_get_with(), and the version of exactly these bytes, also if the object
 * is replaced meanwhile. It always asks objd.
 */
int obj_get_versioned(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
		      uint32_t flags, struct obj_view *view, uint64_t *version);

/* The same version, for a view of any get. Hold the view until the request is complete. */
int obj_view_version_async(struct obj_client *client, const struct obj_view *view,
			   uint64_t *version, struct obj_request **request);

/*
 * obj_get_newer() -- wait until the object has a version above `after`, and get it.
 *
 *   after    the version that the caller has; 0 waits for the first
 *   view     out, as for obj_get(). If it is NULL, the call fetches nothing
 *   version  out: of exactly these bytes
 *
 * It may skip versions, and never misses the last. A delete leaves it waiting for the next put.
 * While it waits, it holds no memory and sends no message. A timeout of 0 asks only this node.
 * OBJ_ETIMEOUT: no such version came. The other errors are those of obj_get(), such as OBJ_ELOST.
 */
int obj_get_newer(struct obj_client *client, const struct obj_id *id, uint64_t after,
		  int32_t timeout_ms, struct obj_view *view, uint64_t *version);
int obj_get_newer_async(struct obj_client *client, const struct obj_id *id, uint64_t after,
			int32_t timeout_ms, struct obj_view *view, uint64_t *version,
			struct obj_request **request);

#define OBJ_TICKET_BYTES 32
#define OBJ_TICKET_TEXT_BYTES 72 /* "ticket:", 64 hex digits and a NUL */

/* Names an object and a node that holds it. Send it as plain bytes, to any host of the cluster. It
 * pins nothing and grants nothing. */
struct obj_ticket {
	uint8_t bytes[OBJ_TICKET_BYTES];
};

/* A ticket for a sealed object of this node. Sends no message if the object is in memory.
 * OBJ_ENOTFOUND: it is neither in memory nor in storage here. */
int obj_ticket_make(struct obj_client *client, const struct obj_id *id, struct obj_ticket *ticket);

/*
 * obj_ticket_ahead() -- a ticket for an object that need not exist yet. It sends no message.
 *
 *   beside  NULL: this node will put it. Else the node of that ticket will, whatever its id
 *
 * A get by ticket waits at that node, which sends the object as soon as it is sealed.
 */
int obj_ticket_ahead(struct obj_client *client, const struct obj_id *id,
		     const struct obj_ticket *beside, struct obj_ticket *ticket);

/* The id that a ticket names. OBJ_EINVAL: the bytes are no ticket, or its id is damaged. */
int obj_ticket_id(const struct obj_ticket *ticket, struct obj_id *id);

void obj_ticket_to_text(const struct obj_ticket *ticket, char text[OBJ_TICKET_TEXT_BYTES]);
/* OBJ_EINVAL unless `text` is that of a ticket which obj_ticket_id() accepts. */
int obj_ticket_from_text(const char *text, struct obj_ticket *ticket);

/*
 * obj_get_by_ticket() -- obj_get_with() of the ticket's id, from the node that the ticket names.
 *
 * objd asks the directory only if that node lacks the object, or if the object has not arrived after
 * 20 ms. A stale ticket therefore gives what a get of its id gives. A ticket that obj_ticket_id()
 * refuses has the status OBJ_EINVAL, and the others of the call are still got.
 */
int obj_get_by_ticket(struct obj_client *client, const struct obj_ticket *ticket,
		      int32_t timeout_ms, uint32_t flags, struct obj_view *view);
int obj_get_many_by_ticket(struct obj_client *client, const struct obj_ticket *tickets,
			   size_t count, int32_t timeout_ms, uint32_t flags, struct obj_view *views,
			   int *statuses);
int obj_get_by_ticket_async(struct obj_client *client, const struct obj_ticket *ticket,
			    int32_t timeout_ms, uint32_t flags, struct obj_view *view,
			    struct obj_request **request);

/* ---- storage -------------------------------------------------------------------------------- */

/*
 * obj_spill() -- write an object to this node's storage now; objd does so by itself as memory runs
 * short.
 *
 * 0 when it is durable, however long that takes: it survives a crash of objd, and may leave memory
 * whenever room is wanted. An object whose primary copy is another node's is left to that node.
 * OBJ_ENOTFOUND: it is not here. OBJ_EUNAVAILABLE: there is no spill_directory, or storage fails.
 */
int obj_spill(struct obj_client *client, const struct obj_id *id);

/*
 * obj_restore() -- have an object that is in this node's storage back in memory.
 *
 * 0 when it is there, though it may leave again. OBJ_ENOTFOUND if it is neither in memory nor in
 * storage here, OBJ_ETIMEOUT (no room in time), OBJ_EDAMAGED, OBJ_EUNAVAILABLE (storage fails).
 */
int obj_restore(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms);

/* ---- delete, pin --------------------------------------------------------------------------- */

/*
 * obj_delete() -- free an object.
 *
 * When it returns 0 the delete is final, also if objd is killed or nodes restart: nobody gets the
 * object, on any node of the cluster, and its id can be created again. It waits for the nodes that
 * have the object, up to 11 s for a silent one, and for the disk if the object was in storage.
 * OBJ_EUNAVAILABLE: the cluster or the disk did not answer in time. Repeat the delete.
 *
 * objd frees a kept object only for a delete or a replace, at the end of its TTL, or with its
 * scope, and one of several exclusive puts succeeds. These promises have five exceptions:
 *  1. With `stale_reads = allow`, a node that is cut off from the leader serves what it holds.
 *  2. So does a virtual machine after a pause in which its clocks have stood still.
 *  3. A job loses its scope if its nodes are all silent for the loss timeout and its grace period,
 *     in a cluster that is otherwise healthy.
 *  4. An exclusive or conditional put may supersede a put whose holders are all lost. The old one
 *     gives way if they return.
 *  5. Storage that loses its record of a removal may bring the object back, as when a sole
 *     directory loses its disk while a node is absent. docs/lifetimes.md lists the cases.
 *
 * Views that are held stay valid; the memory comes back when the last one is released. An object
 * under construction goes when its creator seals or aborts it. Deleting an object that does not
 * exist is a success. Pins by owner name do not protect from obj_delete().
 */
int obj_delete(struct obj_client *client, const struct obj_id *id);

/*
 * obj_pin() -- keep an object in memory on behalf of `owner`, beyond the life of this client.
 *
 *   owner  1..OBJ_OWNER_BYTES_MAX bytes; a second pin by the same owner changes nothing
 *
 * Ends with obj_unpin() by the same owner name, obj_delete(), or objd. An object that is in this
 * node's storage is brought back first, and pinned as it arrives: that may take 10 s, and fails
 * as obj_restore() does. OBJ_ENOTFOUND if it is not on this node: get it, and pin it while you view
 * it. OBJ_ELIMIT if 64 owners have pinned it, or 65,536 owners something. While nobody views a
 * pinned object, objd may move it: only a view keeps an address valid.
 */
int obj_pin(struct obj_client *client, const struct obj_id *id, const char *owner);

/* OBJ_ENOTFOUND if the object is not here, OBJ_ENOTOWNER if `owner` has no pin on it. */
int obj_unpin(struct obj_client *client, const struct obj_id *id, const char *owner);

/* ---- scopes -------------------------------------------------------------------------------- */

/* A field of -1 leaves that setting of the scope as it is. */
struct obj_scope_options {
	uint32_t struct_bytes;  /* set by OBJ_SCOPE_OPTIONS_INIT */
	int32_t lasting;        /* 1: it stays until obj_scope_end(); 0: until its members are gone */
	int64_t grace_ms;       /* how long it outlives its last member; at most 365 days */
	int64_t quota_bytes;    /* for its primary and unsealed objects on each node; 0: no limit */
};
#define OBJ_SCOPE_OPTIONS_INIT { sizeof(struct obj_scope_options), -1, -1, -1 }

/*
 * obj_scope_open() -- make this client a member of a scope, and start the scope if there is none.
 *
 * The scope's objects are freed on all nodes when its last member has been gone for the grace
 * period. A put into the scope opens it too. Opening it twice makes one membership.
 *
 *   name  1..OBJ_SCOPE_BYTES_MAX bytes
 *
 * OBJ_EUNAVAILABLE if the directory does not answer, OBJ_ELIMIT, OBJ_EREADONLY, OBJ_EINVAL.
 */
int obj_scope_open(struct obj_client *client, const char *name,
		   const struct obj_scope_options *options);

/* Ends the membership, as obj_close() and the process's end do. Succeeds also for a non-member. */
int obj_scope_close(struct obj_client *client, const char *name);

/*
 * obj_scope_end() -- free the objects of a scope now, on all nodes, whoever is a member.
 *
 *   name  of the scope, or its "id" in OBJ_STATUS_SCOPES. One that does not exist is no error.
 *
 * Members' puts into it return OBJ_ENOTOWNER until they open it again, which starts it afresh.
 * Errors as obj_scope_open(); after OBJ_EUNAVAILABLE the scope may still end.
 */
int obj_scope_end(struct obj_client *client, const char *name);

/* ---- lost objects -------------------------------------------------------------------------- */

struct obj_loss {
	struct obj_id id;
	uint32_t node;                     /* its last holder, as `objctl nodes` lists it */
	char name[OBJ_NAME_BYTES_MAX + 1]; /* empty if it has none */
};

/*
 * obj_subscribe_losses() -- hear of each kept object of a scope whose last copy is gone.
 *
 *   scope  its name; "": the objects without a scope; NULL: $OBJD_SCOPE, if that is set
 *   fd     out: readable for poll() while an event waits; close() it to unsubscribe
 *
 * While any process of the cluster subscribes, gets of such an object wait for a new put of its id
 * instead of failing with OBJ_ELOST. The events begin with what is lost already, and one may come
 * twice. The subscription ends with the client. OBJ_ELIMIT: objd has no descriptor left for it.
 */
int obj_subscribe_losses(struct obj_client *client, const char *scope, int *fd);

/* The next event, without waiting. OBJ_ENOTFOUND: none waits. OBJ_EDISCONNECTED: none will come. */
int obj_read_loss(int fd, struct obj_loss *loss);

/* ---- streams ------------------------------------------------------------------------------- */

/*
 * A stream carries steps from the ranks of a writer to its readers, in order and whole. A step has
 * one piece from each rank, and a piece is an ordinary kept object. Either side may start first.
 * One thread at a time may use a handle. A call that has failed can be repeated.
 */
struct obj_stream;

#define OBJ_STREAM_NAME_BYTES_MAX 160 /* without its NUL */

/* A reader uses only is_cancelled and context. All ranks pass the same ranks, depth and readers. */
struct obj_stream_options {
	uint32_t struct_bytes;  /* set by OBJ_STREAM_OPTIONS_INIT */
	uint32_t rank;          /* below ranks */
	uint32_t ranks;         /* 1..1,048,576 */
	uint32_t depth;         /* steps that a rank may be ahead of the slowest reader; at least 1 */
	uint32_t readers;       /* 1..1,024; each gets all steps */
	uint32_t reserved;      /* 0 */
	/* If not NULL, a call that waits for the other side runs it about every 100 ms. A result
	 * other than 0 ends the call with OBJ_ECANCELLED. Both stay borrowed until the close. */
	int (*is_cancelled)(void *context);
	void *context;
	/* How long a rank waits for a successor of a reader that is gone, before it drops that
	 * reader or fails its end. 0 by default; may be OBJ_FOREVER. */
	int32_t restart_wait_ms;
	uint32_t reserved_2;    /* 0 */
};

#define OBJ_STREAM_OPTIONS_INIT { sizeof(struct obj_stream_options), 0, 1, 4, 1, 0, NULL, NULL, 0, 0 }

/* Plain bytes: a reader may send it to the other ranks of its job, which then read the pieces. */
struct obj_step {
	uint64_t number;  /* from 0 */
	uint32_t ranks;   /* of the writer */
	uint32_t reserved;
	char prefix[256]; /* the name of a piece is this, followed by its rank in decimal */
};

/*
 * obj_stream_open_writer(), obj_stream_open_reader() -- join the run of a stream, or begin one.
 *
 *   timeout_ms  for the cluster's answers, and at least 1 s. Neither waits for the other side
 *
 * A run is over when its writers are gone, and the next run shows none of its steps. Until then:
 * OBJ_EEXISTS if the rank is taken or the run has all its readers, and OBJ_EINVAL if it has other
 * options. Close a stream before its client.
 *
 * A process that has ended a rank, and opens it again with the same options, waits until the other
 * ranks have left that run. A reader that finds all places taken takes that of a reader that is
 * gone, after up to 2 s. It begins with the step that the other one had not passed.
 */
int obj_stream_open_writer(struct obj_client *client, const char *name,
			   const struct obj_stream_options *options, int32_t timeout_ms,
			   struct obj_stream **stream);
int obj_stream_open_reader(struct obj_client *client, const char *name,
			   const struct obj_stream_options *options, int32_t timeout_ms,
			   struct obj_stream **stream);

/*
 * obj_stream_put() -- put this rank's piece of the next step.
 *
 * Step n waits until all readers have passed step n - depth; OBJ_ETIMEOUT names the slowest. A
 * reader that has died or closed is dropped when a rank would have to wait for it. OBJ_ELOST: no
 * reader is left, or an unread piece is gone. OBJ_ENOMEM, after 10 s at most: the node has no room
 * beside the unread pieces.
 */
int obj_stream_put(struct obj_stream *stream, const void *data, uint64_t data_bytes,
		   const void *metadata, uint64_t metadata_bytes, int32_t timeout_ms);

/* The same for a piece that is filled in place. After obj_abort(), the step can be put again. */
int obj_stream_create(struct obj_stream *stream, uint64_t data_bytes, uint64_t metadata_bytes,
		      int32_t timeout_ms, struct obj_buffer *buffer);
int obj_stream_seal(struct obj_stream *stream, struct obj_buffer *buffer);

/*
 * The two halves of obj_stream_put(), for a piece that another call puts, such as obj_put_many().
 * obj_stream_reserve() waits for the readers, and sets the name and the scope in `options`, which
 * must not ask for a cache object. The two are valid until obj_stream_advance(), which must follow
 * the successful put.
 * While that put waits for room, repeat obj_stream_reserve(): it frees the pieces that were read.
 */
int obj_stream_reserve(struct obj_stream *stream, int32_t timeout_ms,
		       struct obj_put_options *options);
int obj_stream_advance(struct obj_stream *stream);

/* Mark the end of this rank's steps, and wait until all readers have joined: else OBJ_ETIMEOUT.
 * OBJ_ELOST: all readers have died, with steps unread beyond the one that they held. */
int obj_stream_end(struct obj_stream *stream, int32_t timeout_ms);

/*
 * obj_stream_next() -- pass the last step, and wait until all pieces of the next one exist.
 *
 * The pieces stay until the next call, and views of them until they are released. OBJ_EEND: all
 * ranks have ended. OBJ_ELOST: the step will never be whole, since a writer has died or closed
 * without an end, or a piece is lost. OBJ_ETIMEOUT names a rank that is late.
 */
int obj_stream_next(struct obj_stream *stream, int32_t timeout_ms, struct obj_step *step);

/* obj_get() of a piece of the reader's step, and obj_stream_prefetch(). */
int obj_stream_get(struct obj_stream *stream, uint32_t rank, int32_t timeout_ms,
		   struct obj_view *view);

/* Say that this node views the rank's piece. If it does so in each step, they are fetched ahead. */
int obj_stream_prefetch(struct obj_stream *stream, uint32_t rank);

/* The id of a piece, for obj_get() or obj_read_ranges() on any node. OBJ_EINVAL: no such rank. */
int obj_step_id(const struct obj_step *step, uint32_t rank, struct obj_id *id);

/* Leave the run, and free the handle. Its objects go when both sides have left. NULL is allowed. */
void obj_stream_close(struct obj_stream *stream);

/* The same after a failure of the program: a reader then counts as one that has died. */
void obj_stream_abort(struct obj_stream *stream);

/* ---- looking around ------------------------------------------------------------------------ */

enum obj_state {
	OBJ_STATE_CREATING = 1, /* not sealed yet */
	OBJ_STATE_SEALED = 2,
	OBJ_STATE_EVICTING = 3, /* being evicted, this very moment */
	OBJ_STATE_SPILLED = 4,  /* sealed, in storage and not in memory: see obj_list_stored() */
	OBJ_STATE_LOST = 5,     /* kept, and its last copy is gone: only with OBJ_CLUSTER */
	OBJ_STATE_PREFIX = 6,   /* no object, but a common prefix: only from obj_list_items() */
	OBJ_STATE_MISSING = 7,  /* kept, and its last node is silent: only with OBJ_LIST_WITH_MISSING */
};

struct obj_info {
	struct obj_id id;
	uint32_t state;          /* enum obj_state */
	uint32_t owner_pins;     /* owners by name; 0 in obj_list() */
	uint64_t data_bytes;
	uint64_t metadata_bytes;
	uint64_t generation;     /* of the slot; changes for a new object, and when objd moves it */
	uint32_t views;          /* held by clients, all processes; 0 in obj_list() */
	int32_t creator_pid;     /* while CREATING; else, and in obj_list(), 0 */
};

/* OBJ_ENOTFOUND if no object of that id is here in any state. */
int obj_stat(struct obj_client *client, const struct obj_id *id, struct obj_info *info);

/*
 * obj_list() -- the objects in memory here, some at a time, without a message to objd.
 *
 *   cursor    in/out; start with 0. Set to 0 when the end is reached.
 *   infos     out: up to `capacity` entries;  count: out
 *
 * Objects that come or go meanwhile may or may not be listed; each is listed at most once unless
 * its slot is reused between two calls. Deleted ones are not listed, whoever still views them.
 */
int obj_list(struct obj_client *client, uint64_t *cursor, struct obj_info *infos, size_t capacity,
	     size_t *count);

/*
 * obj_list_stored() -- the objects that are in this node's storage and not in memory, likewise.
 *
 * A call may bring none before the end is reached. Objects that come or go meanwhile may or may not
 * be listed.
 */
int obj_list_stored(struct obj_client *client, uint64_t *cursor, struct obj_info *infos,
		    size_t capacity, size_t *count);

/* An object with the options of its put. */
struct obj_entry {
	struct obj_info info;   /* as in obj_list(); in the cluster, SEALED means in some node's memory */
	uint32_t flags;         /* OBJ_PUT_... */
	uint32_t replicas;      /* that were asked for; at least 1 */
	uint32_t copies;        /* nodes that have it; 1 without OBJ_CLUSTER */
	union {
		uint32_t reserved;
		uint32_t last_node; /* of a LOST or MISSING object: the node of its last copy; else 0 */
	};
	uint64_t ttl_ms;        /* what is left of it, at least 1; 0: it has none */
	char scope[OBJ_SCOPE_BYTES_MAX + 1]; /* empty: none */
	char name[OBJ_NAME_BYTES_MAX + 1];   /* empty: none. Any bytes: escape it before you show it */
};

/* How far a listing has come. Start from all zeros. */
struct obj_cursor {
	uint32_t done;          /* out: 1 after the last page */
	uint32_t ordered;       /* out: 1 if named objects come first, by ascending bytes of the name */
	uint64_t private_[2];
	char after[OBJ_NAME_BYTES_MAX + 1]; /* may be set at the start: only greater names are listed */
};

/* Ask the directory, and not only this node. A node that is alone answers for itself. */
#define OBJ_CLUSTER 1u
/* obj_delete_prefix(): the prefix may be empty. */
#define OBJ_ALL_NAMES 2u
/* obj_list_entries(), one of them with OBJ_CLUSTER: the lost objects instead of the others; only the
 * objects that fewer nodes keep than their puts asked for. */
#define OBJ_LIST_LOST 4u
#define OBJ_LIST_UNDER_REPLICATED 8u
/* With OBJ_CLUSTER alone: the named objects whose last node is silent too, as missing. */
#define OBJ_LIST_WITH_MISSING 16u
/* Listings and obj_delete_prefix(): go on though objects may be left out. See obj_list_gaps(). */
#define OBJ_LIST_PARTIAL 32u
/* Listings and obj_delete_prefix(): the prefix stands for a folder of the cluster, which a reader
 * must see whole or not at all. See "files and folders" below. */
#define OBJ_FILES 64u

/*
 * obj_describe() -- the name and options of an object.
 *
 *   flags  OBJ_CLUSTER, or 0
 *
 * OBJ_ENOTFOUND; OBJ_EUNAVAILABLE if the directory, or the object's only holder, does not answer.
 */
int obj_describe(struct obj_client *client, const struct obj_id *id, uint32_t flags,
		 struct obj_entry *entry);

/*
 * obj_list_entries() -- one page of the objects in memory and storage, with names and options.
 *
 *   prefix   only objects whose name begins with it; NULL: all, the unnamed ones too
 *   flags    OBJ_CLUSTER, also with the OBJ_LIST_ flags; or 0
 *   cursor   in/out; call again with the same prefix and flags until cursor->done
 *   entries  out: up to `capacity` entries, which is at least 1;  count: out, may be 0 in any page
 *
 * An object that exists all the while is listed; twice only if it has no name and this node spills
 * it meanwhile. Others may or may not be. OBJ_EUNAVAILABLE if the directory does not answer or is
 * still rebuilding after 8 s, or was replaced among the unnamed objects; only then must the listing
 * start again. OBJ_EUNAVAILABLE also for a page that may lack objects, unless OBJ_LIST_PARTIAL is set.
 */
int obj_list_entries(struct obj_client *client, const char *prefix, uint32_t flags,
		     struct obj_cursor *cursor, struct obj_entry *entries, size_t capacity,
		     size_t *count);

/* An entry with the version and the owner of its put. */
struct obj_item {
	struct obj_entry entry;
	uint64_t version;       /* 0 for a common prefix, and for a put that is not sealed yet */
	uint32_t has_owner;     /* 0: the object records none */
	uint32_t owner;         /* the id of the user who made the put */
	uint64_t part_bytes;    /* of a file in parts; else 0 */
	uint32_t mode;          /* as in obj_put_options */
	uint32_t reserved;      /* zero */
};

/* obj_describe() with the version and the owner. */
int obj_describe_item(struct obj_client *client, const struct obj_id *id, uint32_t flags,
		      struct obj_item *item);

/*
 * obj_list_items() -- obj_list_entries() with versions and a delimiter.
 *
 *   delimiter  NULL: none. Else not empty, and not with OBJ_LIST_LOST; only named objects are listed
 *
 * Names that have the delimiter behind `prefix` are listed as their common prefix, which ends with
 * that delimiter: one item in the order of the names, with the state OBJ_STATE_PREFIX. A common
 * prefix that is not greater than cursor->after is left out.
 */
int obj_list_items(struct obj_client *client, const char *prefix, const char *delimiter,
		   uint32_t flags, struct obj_cursor *cursor, struct obj_item *items, size_t capacity,
		   size_t *count);

/*
 * obj_delete_prefix() -- obj_delete() of each object in the cluster whose name begins with `prefix`.
 *
 *   flags    OBJ_ALL_NAMES, which an empty prefix needs, OBJ_FILES and OBJ_LIST_PARTIAL; or 0
 *   cursor   NULL: all of them. Else in/out: one page for each call, until cursor->done
 *   deleted  out, also after a failure: how many objects this call deleted
 *
 * It also deletes the objects that are missing or lost. It is not atomic: an object that is put
 * meanwhile may stay. Errors as obj_list_entries() and obj_delete(), but a gap fails only the last
 * page, when all known objects are deleted.
 */
int obj_delete_prefix(struct obj_client *client, const char *prefix, uint32_t flags,
		      struct obj_cursor *cursor, uint64_t *deleted);

#define OBJ_GAP_MISSING 1u   /* it omits a kept object of its range, whose node is silent */
#define OBJ_GAP_UNKNOWN 2u   /* the directory cannot tell: it does not lead, or misses too much */
#define OBJ_GAP_UNFLUSHED 4u /* a node was slow, so it may lack its newest puts */
/* The other three need OBJ_FILES. The folder may lack files that no directory can name, since a
 * node is away or has lost them. */
#define OBJ_GAP_AWAY 8u
#define OBJ_GAP_CRASH 16u
#define OBJ_GAP_OLD 32u      /* never set */
#define OBJ_GAP_UNFINISHED 64u /* a put or removal of the folder has not finished */

/* Why the pages up to this cursor, listed with OBJ_LIST_PARTIAL, are incomplete: OBJ_GAP_ bits, or
 * 0. It also takes the cursor of obj_delete_prefix(). */
uint32_t obj_list_gaps(const struct obj_cursor *cursor);

/* A sentence with the cause and the mend of the gravest of these gaps. Never NULL; static. */
const char *obj_gap_text(uint32_t gaps);

/* Accept what OBJ_GAP_AWAY and OBJ_GAP_CRASH stand for as lost, in the whole cluster. Errors as
 * obj_forget_node(). */
int obj_forget_gaps(struct obj_client *client);

/* ---- files and folders --------------------------------------------------------------------- */

/*
 * obj_file_stat() -- whether a name is a file or a folder, in one request.
 *
 *   flags  OBJ_LIST_PARTIAL, or 0
 *   item   out. The state of a folder is OBJ_STATE_PREFIX, and that of a lost file OBJ_STATE_LOST
 *
 * OBJ_ENOTFOUND: it is neither. Where a listing with OBJ_FILES would fail, an absent name is
 * OBJ_EBUSY or OBJ_ELOST instead.
 *
 * A file is an object whose name is a path, and a folder is all names below a prefix that ends in a
 * slash. A large file is stored in parts. Range reads, lookups, listings, deletes and replaces treat
 * it as one object. Gets, pins, pushes, spills and restores fail with OBJ_ETOOLARGE.
 *
 * A listing with OBJ_FILES asks the cluster, and needs a prefix. It fails with OBJ_ELOST if the
 * folder may have lost files that it cannot name. It fails with OBJ_EBUSY, and empties the cursor,
 * while the folder is being put or removed, or a silent node has files of it: drop the earlier pages,
 * pause, and begin again. With OBJ_LIST_PARTIAL it does neither.
 *
 * obj_delete_prefix() with OBJ_FILES needs a prefix that ends in a slash. Such listings fail until
 * it has finished, also if the process dies. After OBJ_EBUSY another put or removal has the folder:
 * pause, and repeat the call with the same cursor.
 */
int obj_file_stat(struct obj_client *client, const char *name, uint32_t flags,
		  struct obj_item *item);

/*
 * obj_file_read() -- read bytes of exactly the version that obj_file_stat() or a listing has given.
 *
 *   options  may be NULL; only is_cancelled and context count
 *
 * OBJ_EEXISTS: the file has been replaced or removed. Other errors as obj_read_ranges().
 */
int obj_file_read(struct obj_client *client, const struct obj_item *file, uint64_t offset,
		  void *buffer, uint64_t size_bytes, int32_t timeout_ms,
		  const struct obj_range_options *options);

/* The id of the ordinary object that has the file's bytes from index * part_bytes on, for gets and
 * pushes. OBJ_EINVAL: the file is one object, or is shorter. */
int obj_file_part(const struct obj_item *file, uint64_t index, struct obj_id *id);

/* A file that is being written. One thread at a time may use it, until its client is closed. */
struct obj_file;

#define OBJ_SIZE_UNKNOWN UINT64_MAX

struct obj_file_options {
	uint32_t struct_bytes;  /* set by OBJ_FILE_OPTIONS_INIT */
	uint32_t reserved;      /* 0 */
	uint64_t size_bytes;    /* of the whole file, or OBJ_SIZE_UNKNOWN */
	uint64_t part_bytes;    /* a larger file is stored in parts of this size; 0: libobj chooses */
	int64_t grace_ms;       /* how long the parts outlive a writer that has died; -1: as a scope */
	const void *metadata;   /* copied by the call */
	uint64_t metadata_bytes;
	/* As in obj_range_options, but both stay borrowed until the file is closed. */
	int (*is_cancelled)(void *context);
	void *context;
};
#define OBJ_FILE_OPTIONS_INIT { sizeof(struct obj_file_options), 0, OBJ_SIZE_UNKNOWN, 0, -1, NULL, 0, NULL, NULL }

/*
 * obj_file_create() -- begin a file. Nobody sees it before obj_file_close().
 *
 *   put      as for obj_put_with(), with a name. OBJ_PUT_FILE is implied
 *   options  may be NULL
 *
 * A file of known size is one object up to half of the arena, and one of unknown size up to 8 MiB.
 * A larger one is stored in parts, and can have no TTL, scope or OBJ_PUT_CACHE: OBJ_ETOOLARGE.
 *
 * A put with OBJ_PUT_FILE fails with OBJ_EISFOLDER if its name is new and is that of a folder, and
 * with OBJ_ENOTFOLDER if it lies below a file.
 */
int obj_file_create(struct obj_client *client, const struct obj_put_options *put,
		    const struct obj_file_options *options, struct obj_file **file);

/*
 * obj_file_write() -- add bytes to the file.
 *
 *   timeout_ms  for each put that the call makes
 *
 * Errors as obj_put_with(). After one, obj_file_size() tells how far the file has come, and a file
 * of unknown size can go on from there.
 */
int obj_file_write(struct obj_file *file, const void *data, uint64_t size_bytes,
		   int32_t timeout_ms);

/* The same without a copy: it adds at most `wanted_bytes`, and at least one if that is not 0. Fill
 * `room` with them before the next call. */
int obj_file_extend(struct obj_file *file, uint64_t wanted_bytes, int32_t timeout_ms,
		    struct iovec *room);

/* The bytes that the file has got so far. */
uint64_t obj_file_size(const struct obj_file *file);

/* Change the replicas of what is not stored yet, as after the loss of a node. */
int obj_file_set_replicas(struct obj_file *file, uint32_t replicas);

/*
 * obj_file_close() -- make the file visible, and free the handle.
 *
 *   version  out, may be NULL
 *
 * After a failure the handle stays: repeat the call, or call obj_file_abort().
 */
int obj_file_close(struct obj_file *file, int32_t timeout_ms, uint64_t *version);

/* Discard the file, and free the handle. NULL is allowed. */
void obj_file_abort(struct obj_file *file);

/*
 * obj_rename() -- put `target` with the bytes and options of the file `source`, and delete that.
 *
 *   options  may be NULL. What they name overrides the source's. The target is replaced, unless
 *            they have OBJ_PUT_EXCLUSIVE or OBJ_PUT_IF_VERSION
 *
 * The parts of a large file stay where they are. If the process dies in between, both names are
 * whole files. OBJ_ENOTFOUND, OBJ_EISFOLDER, OBJ_EBUSY (the source's node is silent), and the errors
 * of obj_put_with().
 */
int obj_rename(struct obj_client *client, const char *source, const char *target,
	       int32_t timeout_ms, const struct obj_put_options *options);

struct obj_delete_options {
	uint32_t struct_bytes;       /* set by OBJ_DELETE_OPTIONS_INIT */
	uint32_t reserved;           /* 0 */
	const uint64_t *if_versions; /* NULL, or for each id the version that it must have; 0: any */
	uint64_t mark_version;       /* as in obj_put_options */
};
#define OBJ_DELETE_OPTIONS_INIT { sizeof(struct obj_delete_options), 0, NULL, 0 }

/*
 * obj_delete_with() -- obj_delete_many() with conditions. `options` may be NULL.
 *
 * A status is OBJ_ENOTFOUND if there is no such object, OBJ_EEXISTS if it has another version, and
 * OBJ_EBUSY if its folder has lost the mark.
 */
int obj_delete_with(struct obj_client *client, const struct obj_id *ids, size_t count,
		    const struct obj_delete_options *options, int *statuses);

/* ---- the daemon's state -------------------------------------------------------------------- */

#define OBJ_STATUS_AUDIT 1u     /* the same, with a recount of the ledger; slow */
#define OBJ_STATUS_TRANSFERS 2u /* the pulls that run: source, rate, progress, what they wait for */
#define OBJ_STATUS_NODES 3u     /* the nodes of the cluster, as the directory knows them */
#define OBJ_STATUS_SCOPES 13u   /* the scopes of the cluster: members, objects and bytes */

/*
 * obj_status() -- the daemon's state as JSON text: arena, ledger, sessions, configuration.
 *
 *   topic          0, or one of OBJ_STATUS_...; the fields are listed in objctl(1)
 *   text           out: up to capacity bytes, always NUL-terminated; may be NULL if capacity is 0
 *   needed_bytes   out: bytes of the whole text with its NUL; more than capacity: it was cut
 *
 * What the directory would have to say and did not is an "error" in the text.
 */
int obj_status(struct obj_client *client, uint32_t topic, char *text, size_t capacity,
	       size_t *needed_bytes);

/* obj_locate() -- where the copies of an object are, as JSON text like obj_status()'s. */
int obj_locate(struct obj_client *client, const struct obj_id *id, char *text, size_t capacity,
	       size_t *needed_bytes);

/*
 * obj_record_url() -- where an object lies in this node's storage, as a URL like
 * file:///DIRECTORY/SEGMENT?offset=N&size=M. Text as obj_status()'s; empty: it has no record there.
 */
int obj_record_url(struct obj_client *client, const struct obj_id *id, char *text, size_t capacity,
		   size_t *needed_bytes);

/*
 * obj_test_peer() -- have objd test its path to another node: messages, a short read over TCP, and
 * each RDMA rail. The result is JSON text like obj_status()'s; libobj(3) lists the fields.
 *
 *   address  the other node's `listen`, as numeric HOST:PORT; the node need not have joined
 *
 * Returns 0 also when a step of the test fails. Each call runs a new test, so pass a buffer of
 * 64 KiB at once. A good path takes about a second, a broken one up to 21 s and 3 s a rail.
 */
int obj_test_peer(struct obj_client *client, const char *address, char *text, size_t capacity,
		  size_t *needed_bytes);

/* ---- non-blocking calls, in MPI's shape ------------------------------------------------------ */

/*
 * An obj_..._async() call starts an operation and returns a request; its arguments, out-parameters
 * included, stay borrowed until the request is complete. Requests progress only inside calls into
 * the library on the same client, from any thread. A request ends by obj_test(), obj_wait_all() or
 * obj_wait_any() reporting it complete, which frees it and sets it to NULL. Starting more than
 * requests_max at once is OBJ_ELIMIT. A call that fails has started nothing and leaves its
 * arguments as they were. The bytes of a large put are copied inside one of these, or inside any
 * other call that waits for some milliseconds. When objd is gone, requests are still collected,
 * with OBJ_EDISCONNECTED if they did not complete before.
 */
int obj_put_async(struct obj_client *client, const struct obj_id *id, const void *data,
		  uint64_t data_bytes, const void *metadata, uint64_t metadata_bytes,
		  int32_t timeout_ms, struct obj_request **request);
int obj_create_async(struct obj_client *client, const struct obj_id *id, uint64_t data_bytes,
		     uint64_t metadata_bytes, int32_t timeout_ms, struct obj_buffer *buffer,
		     struct obj_request **request);
int obj_put_with_async(struct obj_client *client, const struct obj_id *id, const void *data,
		       uint64_t data_bytes, const void *metadata, uint64_t metadata_bytes,
		       int32_t timeout_ms, const struct obj_put_options *options,
		       struct obj_request **request);
int obj_create_with_async(struct obj_client *client, const struct obj_id *id, uint64_t data_bytes,
			  uint64_t metadata_bytes, int32_t timeout_ms,
			  const struct obj_put_options *options, struct obj_buffer *buffer,
			  struct obj_request **request);
int obj_seal_async(struct obj_client *client, struct obj_buffer *buffer,
		   struct obj_request **request);
int obj_get_async(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
		  struct obj_view *view, struct obj_request **request);
int obj_delete_async(struct obj_client *client, const struct obj_id *id,
		     struct obj_request **request);
int obj_spill_async(struct obj_client *client, const struct obj_id *id,
		    struct obj_request **request);
int obj_restore_async(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
		      struct obj_request **request);

/*
 * obj_test() -- make progress; if *request is complete, free it, set it to NULL and say so.
 *
 *   done    out: 1 if complete (also if *request is NULL), else 0
 *   status  out, may be NULL: the operation's result; written only when done
 */
int obj_test(struct obj_client *client, struct obj_request **request, int *done, int *status);

/*
 * obj_wait_all() -- until all are complete or time is up. NULL entries count as complete.
 *
 *   statuses  out, may be NULL: count entries, written for the requests that completed in this call
 *
 * 0 if all succeeded; the first failed operation's status otherwise; OBJ_ETIMEOUT if some are not
 * complete: those stay valid and are not NULL. Without `statuses` so do those that failed, or that
 * may do so yet, for a later call to say so. A failed operation's status may be OBJ_ETIMEOUT, too:
 * then all are NULL.
 */
int obj_wait_all(struct obj_client *client, struct obj_request **requests, size_t count,
		 int32_t timeout_ms, int *statuses);

/*
 * obj_wait_any() -- until one is complete: frees it and sets it to NULL, as obj_test() does.
 *
 *   index   out, also on OBJ_ETIMEOUT: which one it was; `count` if there was none, or all are NULL
 *   status  out, may be NULL: the operation's result; written only for a request that completed
 *
 * OBJ_ETIMEOUT if none is complete in time.
 */
int obj_wait_any(struct obj_client *client, struct obj_request **requests, size_t count,
		 int32_t timeout_ms, size_t *index, int *status);

/* Ask an operation to end early. It still completes, with OBJ_ECANCELLED or with its result, and
 * must be collected. */
int obj_cancel(struct obj_client *client, struct obj_request *request);

/* ---- batches ------------------------------------------------------------------------------- */

struct obj_put_entry {
	const struct obj_id *id;               /* may be NULL if the options have a name */
	const struct iovec *parts;             /* the object's data is their concatenation */
	size_t part_count;                     /* any number; `parts` may be NULL if it is 0 */
	const void *metadata;                  /* may be NULL if metadata_bytes is 0 */
	uint64_t metadata_bytes;
	const struct obj_put_options *options; /* as for obj_put_with(); may be NULL */
};

/*
 * obj_put_many() -- obj_put_with() of `count` entries under one timeout, sent together.
 *
 *   statuses  out: count entries, each as obj_put_with() would return
 *
 * 0 if all were put; else the first non-zero status, all written. It is not atomic: each object
 * appears as it is sealed, in any order, and a bad entry fails alone. A batch may be larger than
 * requests_max and than the arena. Of several entries with one id the first valid one is put, and
 * the others get OBJ_EEXISTS, or its status if it fails. If all of them have OBJ_PUT_REPLACE and no
 * condition, the last one is put, and all get its status.
 */
int obj_put_many(struct obj_client *client, const struct obj_put_entry *entries, size_t count,
		 int32_t timeout_ms, int *statuses);

/*
 * obj_delete_many() -- obj_delete() of `count` ids, which share their messages to other nodes.
 *
 *   statuses  out: count entries, each as obj_delete() would return
 *
 * 0 if all were deleted; else the first non-zero status, all written. Ids may repeat.
 */
int obj_delete_many(struct obj_client *client, const struct obj_id *ids, size_t count,
		    int *statuses);

/*
 * The same, obj_get_many_with() and obj_get_many_by_ticket(), as one request each. Its status is
 * what the blocking call returns.
 * `statuses` and `views` are valid once the request is collected, also if it failed or was
 * cancelled: release the views then. These requests wait for their turn if requests_max operations
 * are in flight, and they end by themselves if objd is silent.
 */
int obj_put_many_async(struct obj_client *client, const struct obj_put_entry *entries, size_t count,
		       int32_t timeout_ms, int *statuses, struct obj_request **request);
int obj_delete_many_async(struct obj_client *client, const struct obj_id *ids, size_t count,
			  int *statuses, struct obj_request **request);
int obj_get_many_async(struct obj_client *client, const struct obj_id *ids, size_t count,
		       int32_t timeout_ms, uint32_t flags, struct obj_view *views, int *statuses,
		       struct obj_request **request);
int obj_get_many_by_ticket_async(struct obj_client *client, const struct obj_ticket *tickets,
				 size_t count, int32_t timeout_ms, uint32_t flags,
				 struct obj_view *views, int *statuses, struct obj_request **request);

/*
 * obj_put_many_async() and obj_seal_async(), which also give the version of each put that
 * succeeds.
 */
int obj_put_many_versions_async(struct obj_client *client, const struct obj_put_entry *entries,
				size_t count, int32_t timeout_ms, int *statuses, uint64_t *versions,
				struct obj_request **request);
int obj_seal_version_async(struct obj_client *client, struct obj_buffer *buffer, uint64_t *version,
			   struct obj_request **request);

/*
 * obj_lookup() and obj_read_ranges() as one request each, under the same rules. obj_cancel() ends
 * them at once. Ranges of objects in this node's memory are copied before the call returns, and
 * options->is_cancelled must be NULL.
 */
int obj_lookup_async(struct obj_client *client, const struct obj_id *ids, size_t count,
		     int32_t timeout_ms, struct obj_presence *found, struct obj_request **request);
int obj_lookup_versions_async(struct obj_client *client, const struct obj_id *ids, size_t count,
			      int32_t timeout_ms, struct obj_presence *found, uint64_t *versions,
			      struct obj_request **request);
int obj_lookup_with_async(struct obj_client *client, const struct obj_id *ids, size_t count,
			  int32_t timeout_ms, uint32_t flags, struct obj_presence *found,
			  uint64_t *versions, struct obj_request **request);
int obj_read_ranges_async(struct obj_client *client, struct obj_range *ranges, size_t count,
			  int32_t timeout_ms, const struct obj_range_options *options,
			  struct obj_request **request);

/* obj_wait() for one object. The request fails as obj_get() would, and pins nothing. */
int obj_wait_object_async(struct obj_client *client, const struct obj_id *id, int32_t timeout_ms,
			  struct obj_request **request);

/* ---- event loops --------------------------------------------------------------------------- */

struct obj_completion {
	void *context; /* as given to obj_watch() */
	int status;    /* the request's result */
};

/*
 * obj_completion_fd() -- a descriptor for poll(), select() and epoll: while it is readable, call
 * obj_collect().
 *
 * It is readable when a watched request is complete or needs this process for its next step, now
 * and then without a cause, and from objd's end until a call reconnects. Each call returns the same
 * descriptor. Do not read or close it: obj_close() closes it. OBJ_ESYSTEM: too few descriptors.
 */
int obj_completion_fd(struct obj_client *client, int *fd);

/*
 * obj_watch() -- leave a request to obj_collect(), also one that is complete already.
 *
 * Afterwards only obj_cancel() takes the request, until obj_collect() has reported it. If objd is
 * silent, the request ends with OBJ_ETIMEOUT as a blocking call does. After a failure (OBJ_EINVAL,
 * OBJ_ESYSTEM, OBJ_ENOMEM) the request is as it was.
 */
int obj_watch(struct obj_client *client, struct obj_request *request, void *context);

/*
 * obj_collect() -- make progress without waiting, and free watched requests that are complete.
 *
 *   completions  out: up to `capacity` entries, which is at least 1;  count: out, may be 0
 *
 * The list ends with the first request that failed, and obj_last_error() then has its cause. The
 * descriptor stays readable while more are left; with EPOLLET, call until count is 0. The call
 * copies the bytes of large puts. OBJ_EDISCONNECTED: objd is gone, and all requests were reported.
 */
int obj_collect(struct obj_client *client, struct obj_completion *completions, size_t capacity,
		size_t *count);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif

#ifdef __cplusplus
}
#endif

#endif /* OBJ_OBJ_H */
