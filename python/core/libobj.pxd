# SPDX-License-Identifier: Apache-2.0
# python/core/libobj.pxd -- the part of obj.h that the extension uses.
from libc.stdint cimport int32_t, int64_t, uint8_t, uint32_t, uint64_t

cdef extern from "<sys/uio.h>" nogil:
    struct iovec:
        void* iov_base
        size_t iov_len

cdef extern from "obj/obj.h" nogil:
    enum:
        OBJ_ID_BYTES
        OBJ_FOREVER
        OBJ_READ_ONLY, OBJ_COPY_THREADS
        OBJ_NAME_BYTES_MAX
        OBJ_REPLICAS_MAX
        OBJ_PUT_CACHE
        OBJ_PUT_DURABLE
        OBJ_PUT_REPLACE
        OBJ_PUT_MISS_FAST
        OBJ_PUT_IF_VERSION
        OBJ_PUT_NOT_DURABLE
        OBJ_PUT_KEEP_TTL
        OBJ_PUT_FILE, OBJ_FILES
        OBJ_PLACE_NOWHERE
        OBJ_DRAIN_EVICT
        OBJ_CLUSTER, OBJ_LIST_WITH_MISSING, OBJ_LIST_PARTIAL
        OBJ_ALL_NAMES
        OBJ_STATE_PREFIX
        OBJ_GET_IF_EXISTS
        OBJ_TICKET_BYTES
        OBJ_TICKET_TEXT_BYTES
        OBJ_RANGE_NO_WAIT
        OBJ_RANGE_FROM_END
        OBJ_RANGE_CLIP
        OBJ_RANGE_TELL_LOSS
        OBJ_RANGE_MISS_FAST, OBJ_RANGE_METADATA
        OBJ_LOOKUP_MISS_FAST, OBJ_LOOKUP_NO_USE
        OBJ_OK
        OBJ_ENOTFOUND
        OBJ_ETIMEOUT
        OBJ_ELIMIT
        OBJ_EDISCONNECTED
        OBJ_ELOST
        OBJ_EEND

    struct obj_client
    struct obj_request

    struct obj_id:
        uint8_t bytes[16]

    struct obj_ticket:
        uint8_t bytes[32]

    struct obj_presence:
        uint32_t place
        uint64_t data_bytes
        uint64_t metadata_bytes

    struct obj_view:
        const void* data
        const void* metadata
        uint64_t data_bytes
        uint64_t metadata_bytes
        uint64_t private_[2]

    struct obj_buffer:
        void* data
        void* metadata
        uint64_t data_bytes
        uint64_t metadata_bytes

    struct obj_copy_part:
        void* destination
        const void* source
        uint64_t size_bytes

    int obj_copy(const obj_copy_part*, size_t, uint32_t)

    struct obj_info:
        obj_id id
        uint32_t state
        uint64_t data_bytes

    struct obj_entry:
        obj_info info
        uint32_t flags
        uint32_t replicas
        uint32_t copies
        uint64_t ttl_ms
        char scope[256]
        char name[1025]

    struct obj_item:
        obj_entry entry
        uint64_t version
        uint32_t has_owner
        uint32_t owner
        uint64_t part_bytes
        uint32_t mode

    struct obj_cursor:
        uint32_t done
        char after[1025]
    struct obj_loss:
        obj_id id
        uint32_t node
        char* name

    struct obj_open_options:
        uint32_t flags
        uint32_t pins_max

    const obj_open_options default_open_options "(struct obj_open_options)OBJ_OPEN_OPTIONS_INIT"

    struct obj_put_options:
        uint32_t flags
        uint32_t replicas
        uint64_t ttl_ms
        const char* name
        const char* scope
        uint64_t if_version

    const obj_put_options default_put_options "(struct obj_put_options)OBJ_PUT_OPTIONS_INIT"

    struct obj_range:
        obj_id id
        uint64_t offset
        uint64_t size_bytes
        void* buffer
        uint64_t object_bytes
        int32_t status

    struct obj_range_options:
        uint32_t flags
        int (*is_cancelled)(void*) noexcept nogil
        void* context
        const uint64_t* if_versions
        const obj_ticket* tickets

    const obj_range_options default_range_options "(struct obj_range_options)OBJ_RANGE_OPTIONS_INIT"

    struct obj_scope_options:
        int32_t lasting
        int64_t grace_ms
        int64_t quota_bytes

    const obj_scope_options default_scope_options "(struct obj_scope_options)OBJ_SCOPE_OPTIONS_INIT"

    const char* obj_last_error()
    int obj_outcome_unknown()
    int obj_is_connected(obj_client*)
    int obj_entry_outcome_unknown(size_t)
    const char* obj_version()
    void obj_id_random(obj_id*)
    void obj_id_from_name(const char*, obj_id*)

    int obj_open(const char*, const obj_open_options*, obj_client**)
    void obj_close(obj_client*)
    int obj_abort(obj_client*, obj_buffer*)
    int obj_get_many_with(obj_client*, const obj_id*, size_t, int32_t, uint32_t, obj_view*, int*)
    int obj_get_many_by_ticket(obj_client*, const obj_ticket*, size_t, int32_t, uint32_t, obj_view*,
                               int*)
    int obj_lookup_with(obj_client*, const obj_id*, size_t, int32_t, uint32_t, obj_presence*,
                        uint64_t*)
    int obj_lookup_with_async(obj_client*, const obj_id*, size_t, int32_t, uint32_t, obj_presence*,
                              uint64_t*, obj_request**)
    int obj_ticket_ahead(obj_client*, const obj_id*, const obj_ticket*, obj_ticket*)
    int obj_ticket_make(obj_client*, const obj_id*, obj_ticket*)
    int obj_ticket_id(const obj_ticket*, obj_id*)
    void obj_ticket_to_text(const obj_ticket*, char*)
    int obj_ticket_from_text(const char*, obj_ticket*)
    int obj_read_ranges(obj_client*, obj_range*, size_t, int32_t, const obj_range_options*)
    int obj_read_ranges_async(obj_client*, obj_range*, size_t, int32_t, const obj_range_options*,
                              obj_request**)
    uint64_t obj_range_bytes(const obj_range*)
    int obj_release(obj_client*, obj_view*)
    int obj_release_many(obj_client*, obj_view*, size_t)
    int obj_map_private(obj_client*, const obj_view*, void**)
    void obj_unmap_private(void*, uint64_t)
    int obj_inherit(obj_client*, const obj_client*, obj_view*, size_t)
    int obj_alloc(obj_client*, uint64_t, void**)
    int obj_register(obj_client*, void*, uint64_t, int, uint64_t)
    int obj_free(obj_client*, void*)
    int obj_unregister(obj_client*, void*)
    int obj_contains(obj_client*, const obj_id*, int*)
    int obj_wait(obj_client*, const obj_id*, size_t, size_t, int32_t, uint8_t*, size_t*)
    int obj_describe_item(obj_client*, const obj_id*, uint32_t, obj_item*)
    int obj_list_items(obj_client*, const char*, const char*, uint32_t, obj_cursor*, obj_item*,
                       size_t, size_t*)
    int obj_delete_prefix(obj_client*, const char*, uint32_t, obj_cursor*, uint64_t*)
    uint32_t obj_list_gaps(const obj_cursor*)
    const char* obj_gap_text(uint32_t)
    int obj_subscribe_losses(obj_client*, const char*, int*)
    int obj_read_loss(int, obj_loss*)
    int obj_prefetch(obj_client*, const obj_id*, size_t, int32_t)
    int obj_scope_open(obj_client*, const char*, const obj_scope_options*)
    int obj_scope_close(obj_client*, const char*)
    int obj_scope_end(obj_client*, const char*)
    int obj_status(obj_client*, uint32_t, char*, size_t, size_t*)
    int obj_drain_start_with(obj_client*, uint32_t)
    int obj_drain_wait(obj_client*, int32_t)
    int obj_drain_cancel(obj_client*)
    int obj_restart(obj_client*, int32_t)

    int obj_put_with_async(obj_client*, const obj_id*, const void*, uint64_t, const void*, uint64_t,
                           int32_t, const obj_put_options*, obj_request**)
    int obj_create_with_async(obj_client*, const obj_id*, uint64_t, uint64_t, int32_t,
                              const obj_put_options*, obj_buffer*, obj_request**)
    int obj_seal_async(obj_client*, obj_buffer*, obj_request**)
    int obj_get_with_async(obj_client*, const obj_id*, int32_t, uint32_t, obj_view*, obj_request**)
    int obj_get_by_ticket_async(obj_client*, const obj_ticket*, int32_t, uint32_t, obj_view*,
                                obj_request**)
    int obj_view_version_async(obj_client*, const obj_view*, uint64_t*, obj_request**)
    int obj_get_newer_async(obj_client*, const obj_id*, uint64_t, int32_t, obj_view*, uint64_t*,
                            obj_request**)
    int obj_delete_async(obj_client*, const obj_id*, obj_request**)
    int obj_test(obj_client*, obj_request**, int*, int*)
    int obj_wait_all(obj_client*, obj_request**, size_t, int32_t, int*)
    int obj_cancel(obj_client*, obj_request*)

    struct obj_stream

    struct obj_stream_options:
        uint32_t rank
        uint32_t ranks
        uint32_t depth
        uint32_t readers
        int (*is_cancelled)(void*) noexcept nogil
        void* context
        int32_t restart_wait_ms

    const obj_stream_options default_stream_options "(struct obj_stream_options)OBJ_STREAM_OPTIONS_INIT"

    struct obj_step:
        uint64_t number
        uint32_t ranks
        char prefix[256]

    int obj_stream_open_writer(obj_client*, const char*, const obj_stream_options*, int32_t,
                               obj_stream**)
    int obj_stream_open_reader(obj_client*, const char*, const obj_stream_options*, int32_t,
                               obj_stream**)
    int obj_stream_reserve(obj_stream*, int32_t, obj_put_options*)
    int obj_stream_advance(obj_stream*)
    int obj_stream_end(obj_stream*, int32_t)
    int obj_stream_next(obj_stream*, int32_t, obj_step*)
    int obj_stream_prefetch(obj_stream*, uint32_t)
    void obj_stream_close(obj_stream*)
    void obj_stream_abort(obj_stream*)

    struct obj_file

    struct obj_file_options:
        uint64_t size_bytes
        uint64_t part_bytes
        int64_t grace_ms
        int (*is_cancelled)(void*) noexcept nogil
        void* context

    const obj_file_options default_file_options "(struct obj_file_options)OBJ_FILE_OPTIONS_INIT"

    int obj_file_stat(obj_client*, const char*, uint32_t, obj_item*)
    int obj_file_read(obj_client*, const obj_item*, uint64_t, void*, uint64_t, int32_t,
                      const obj_range_options*)
    int obj_file_part(const obj_item*, uint64_t, obj_id*)
    int obj_file_create(obj_client*, const obj_put_options*, const obj_file_options*, obj_file**)
    int obj_file_write(obj_file*, const void*, uint64_t, int32_t)
    uint64_t obj_file_size(const obj_file*)
    int obj_file_set_replicas(obj_file*, uint32_t)
    int obj_file_close(obj_file*, int32_t, uint64_t*)
    void obj_file_abort(obj_file*)
    int obj_rename(obj_client*, const char*, const char*, int32_t, const obj_put_options*)
    int obj_delete_with(obj_client*, const obj_id*, size_t, const void*, int*)

    struct obj_put_entry:
        const obj_id* id
        const iovec* parts
        size_t part_count
        const void* metadata
        uint64_t metadata_bytes
        const obj_put_options* options

    struct obj_completion:
        void* context
        int status

    int obj_put_many_async(obj_client*, const obj_put_entry*, size_t, int32_t, int*, obj_request**)
    int obj_delete_many_async(obj_client*, const obj_id*, size_t, int*, obj_request**)
    int obj_get_many_async(obj_client*, const obj_id*, size_t, int32_t, uint32_t, obj_view*, int*,
                           obj_request**)
    int obj_get_many_by_ticket_async(obj_client*, const obj_ticket*, size_t, int32_t, uint32_t,
                                     obj_view*, int*, obj_request**)
    int obj_wait_object_async(obj_client*, const obj_id*, int32_t, obj_request**)
    int obj_completion_fd(obj_client*, int*)
    int obj_watch(obj_client*, obj_request*, void*)
    int obj_collect(obj_client*, obj_completion*, size_t, size_t*)
    const char* obj_status_name(int)
