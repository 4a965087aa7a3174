# SPDX-License-Identifier: Apache-2.0
# python/core/put_options.pxi -- turns the keywords of put() and create() into obj_put_options.

TTL_SECONDS_MAX = 100 * 365 * 86400


cdef bytes to_c_text(text, str what):
    if not isinstance(text, str):
        raise TypeError(f"{what} is a str, not {type(text).__name__}")
    if "\0" in text:
        raise ValueError(f"{text!r} cannot be {what}: it contains a NUL character")
    return str.encode(text, "utf-8", "surrogateescape")


cdef bytes to_stored_name(key):
    cdef bytes name = to_c_text(key, "a name")
    if len(name) > OBJ_NAME_BYTES_MAX:
        raise ValueError(f"the name has {len(name)} bytes, and at most {OBJ_NAME_BYTES_MAX} are "
                         "stored: shorten it, or pass objd.Id.from_name(name) to store the object "
                         "without its name")
    return name


cdef uint64_t to_version(version) except? 0:
    version = PyNumber_Index(version)
    if version < 0 or version.bit_length() > 64:
        raise ValueError(f"if_version is {version}: pass the version of a lookup or an entry, or 0")
    return version


@cython.final
@cython.no_gc
cdef class PutOptions:
    cdef obj_put_options value  # borrows the two texts
    cdef bytes name
    cdef bytes scope

    def __cinit__(self, key, keep, bint cache, scope, ttl, bint exclusive, replicas,
                  durable=None, bint replace=False, bint miss_fast=False, if_version=None,
                  bint is_file=False):
        self.value = default_put_options
        if is_file:
            self.value.flags |= OBJ_PUT_FILE
        if keep and cache:
            raise ValueError("keep and cache exclude each other: drop one")
        if exclusive and (replace or if_version is not None):
            raise ValueError("an exclusive put replaces nothing: drop exclusive=True, or replace "
                             "and if_version")
        self.set_retention(cache or not (keep is None or keep), replicas, durable)
        if replace:
            self.value.flags |= OBJ_PUT_REPLACE
        if miss_fast:
            self.value.flags |= OBJ_PUT_MISS_FAST
        if if_version is not None:
            self.value.flags |= OBJ_PUT_IF_VERSION | OBJ_PUT_KEEP_TTL
            self.value.if_version = to_version(if_version)
        if ttl is not None:
            if not 0 < ttl <= TTL_SECONDS_MAX:
                raise ValueError(f"ttl is {ttl}: pass seconds above 0 and up to 100 years, or None")
            self.value.ttl_ms = <uint64_t>ceil(ttl * 1000)
        if scope is not None:
            self.scope = to_c_text(scope, "the name of a scope")
            self.value.scope = self.scope
        if isinstance(key, str):
            self.name = to_stored_name(key)
            self.value.name = self.name

    cdef int set_retention(self, bint cache, replicas, durable) except -1:
        if replicas is not None:
            replicas = PyNumber_Index(replicas)
            if not 1 <= replicas <= OBJ_REPLICAS_MAX:
                raise ValueError(f"replicas is {replicas}, not from 1 to {OBJ_REPLICAS_MAX}")
            if cache and replicas > 1:
                raise ValueError("replicas are kept, which excludes keep=False and cache=True")
            self.value.replicas = replicas
        if cache and durable:
            raise ValueError("a durable object is kept, which excludes keep=False and cache=True")
        if cache:
            self.value.flags |= OBJ_PUT_CACHE
        if durable is not None:
            self.value.flags |= OBJ_PUT_DURABLE if durable else OBJ_PUT_NOT_DURABLE
        return 0
