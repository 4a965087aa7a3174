/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A library for LD_PRELOAD. The program stops itself before each call of libobj that lists, reads or
 * changes a folder, so that a test can choose the order of the steps of several programs. A page of
 * a listing has two names at most.
 */
#include <dlfcn.h>
#include <obj/obj.h>
#include <signal.h>

#define STEP(name, ...)                                   \
	__typeof__(name) *real;                           \
	*(void **)&real = dlsym(RTLD_NEXT, #name);        \
	(void)raise(SIGSTOP);                             \
	return real(__VA_ARGS__)

int obj_list_items(struct obj_client *client, const char *prefix, const char *delimiter,
		   uint32_t flags, struct obj_cursor *cursor, struct obj_item *items, size_t capacity,
		   size_t *count)
{
	STEP(obj_list_items, client, prefix, delimiter, flags, cursor, items,
	     capacity < 2 ? capacity : 2, count);
}

int obj_read_ranges(struct obj_client *client, struct obj_range *ranges, size_t count,
		    int32_t timeout_ms, const struct obj_range_options *options)
{
	STEP(obj_read_ranges, client, ranges, count, timeout_ms, options);
}

int obj_put_many_versions_async(struct obj_client *client, const struct obj_put_entry *entries,
				size_t count, int32_t timeout_ms, int *statuses, uint64_t *versions,
				struct obj_request **request)
{
	STEP(obj_put_many_versions_async, client, entries, count, timeout_ms, statuses, versions,
	     request);
}

int obj_file_create(struct obj_client *client, const struct obj_put_options *put,
		    const struct obj_file_options *options, struct obj_file **file)
{
	STEP(obj_file_create, client, put, options, file);
}

int obj_delete_with(struct obj_client *client, const struct obj_id *ids, size_t count,
		    const struct obj_delete_options *options, int *statuses)
{
	STEP(obj_delete_with, client, ids, count, options, statuses);
}

int obj_delete_prefix(struct obj_client *client, const char *prefix, uint32_t flags,
		      struct obj_cursor *cursor, uint64_t *deleted)
{
	STEP(obj_delete_prefix, client, prefix, flags, cursor, deleted);
}
