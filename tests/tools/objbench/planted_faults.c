// SPDX-License-Identifier: Apache-2.0
/*
 * planted_faults.c -- preloaded into a rank of `objbench accept`, to give it something to find.
 *
 *   FLIP_AT_SEAL=N  the Nth sealed object has one wrong byte
 *   DIE_AT_SEAL=N   the process is killed there instead
 *   DEAD_RAIL=1     each test of a peer has a rail that does not work
 *   FLIP_AT_PUT=N   the Nth put into a daemon that the test has started has one wrong byte
 *   KILL_AT_PUT=N   that daemon is killed before it
 *   STOP_AT_PUT=N   or frozen
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <obj/obj.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static long number_in(const char *variable)
{
	const char *text = getenv(variable);

	return text ? strtol(text, NULL, 10) : 0;
}

int obj_seal(struct obj_client *client, struct obj_buffer *buffer)
{
	static long seals;
	int (*real)(struct obj_client *, struct obj_buffer *);

	*(void **)&real = dlsym(RTLD_NEXT, "obj_seal");
	seals++;
	if (seals == number_in("DIE_AT_SEAL"))
		raise(SIGKILL);
	if (seals == number_in("FLIP_AT_SEAL"))
		((unsigned char *)buffer->data)[1234567] ^= 1;
	return real(client, buffer);
}

static pid_t last_child;

pid_t fork(void)
{
	pid_t (*real)(void);

	*(void **)&real = dlsym(RTLD_NEXT, "fork");
	last_child = real();
	return last_child;
}

int obj_put_with(struct obj_client *client, const struct obj_id *id, const void *data,
		 uint64_t data_bytes, const void *metadata, uint64_t metadata_bytes,
		 int32_t timeout_ms, const struct obj_put_options *options)
{
	static long count;
	__typeof__(obj_put_with) *real;

	*(void **)&real = dlsym(RTLD_NEXT, "obj_put_with");
	/* Only those puts set a scope, to stay out of the job's. */
	if (options && options->scope && last_child > 0) {
		count++;
		if (count == number_in("FLIP_AT_PUT"))
			((unsigned char *)data)[123456] ^= 1;
		if (count == number_in("KILL_AT_PUT"))
			kill(last_child, SIGKILL);
		if (count == number_in("STOP_AT_PUT"))
			kill(last_child, SIGSTOP);
	}
	return real(client, id, data, data_bytes, metadata, metadata_bytes, timeout_ms, options);
}

int obj_test_peer(struct obj_client *client, const char *address, char *text, size_t capacity,
		  size_t *needed_bytes)
{
	int (*real)(struct obj_client *, const char *, char *, size_t, size_t *);
	char *rails;
	int status;

	*(void **)&real = dlsym(RTLD_NEXT, "obj_test_peer");
	status = real(client, address, text, capacity, needed_bytes);
	rails = status == OBJ_OK ? strstr(text, "\"rails\"") : NULL;
	if (!rails || !number_in("DEAD_RAIL"))
		return status;
	/* NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling) */
	snprintf(rails, capacity - (size_t)(rails - text),
		 "\"rails\":[{\"port\":\"card:1\",\"peer_port\":\"card:2\",\"up\":false,"
		 "\"failure\":\"no answer\"}]}");
	*needed_bytes = strlen(text) + 1;
	return status;
}
