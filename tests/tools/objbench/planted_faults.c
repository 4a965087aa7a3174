// SPDX-License-Identifier: Apache-2.0
/*
 * planted_faults.c -- preloaded into a rank of `objbench accept`, to give it something to find.
 *
 *   FLIP_AT_SEAL=N  the Nth sealed object has one wrong byte
 *   DIE_AT_SEAL=N   the process is killed there instead
 *   DEAD_RAIL=1     each test of a peer has a rail that does not work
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
