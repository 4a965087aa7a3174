/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench/python/direct_client.c -- the client whose instructions direct_counts.py counts. Callgrind
 * loses track of a function that ctypes has called.
 *
 * Usage: direct_client SOCKET RANGES_IN_A_CALL
 */
#include <obj/obj.h>
#include <stdio.h>
#include <stdlib.h>

enum { READS = 2000, SIZE = 4096 };

static struct obj_range ranges[2 * READS];

static int read_all(struct obj_client *client, struct obj_range *some, size_t together)
{
	int status = OBJ_OK;

	for (size_t i = 0; i + together <= READS && status == OBJ_OK; i += together)
		status = obj_read_ranges(client, some + i, together, 30000, NULL);
	return status;
}

int counted_reads(struct obj_client *client, size_t together);

__attribute__((noinline)) int counted_reads(struct obj_client *client, size_t together)
{
	return read_all(client, ranges + READS, together);
}

int main(int argc, char **argv)
{
	static char buffers[2 * READS][SIZE];
	struct obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
	struct obj_client *client = NULL;

	if (argc != 3)
		return 2;
	const size_t together = strtoul(argv[2], NULL, 10);

	for (uint32_t i = 0; i < 2 * READS; i++) {
		for (uint32_t byte = 0; byte < OBJ_ID_BYTES; byte++)
			ranges[i].id.bytes[byte] = (uint8_t)((i + 1) >> (byte % 4 * 8));
		ranges[i].size_bytes = SIZE;
		ranges[i].buffer = buffers[i];
	}
	options.spin_us = 0;
	if (obj_open(argv[1], &options, &client) == OBJ_OK && read_all(client, ranges, 1) == OBJ_OK &&
	    read_all(client, ranges, together) == OBJ_OK && counted_reads(client, together) == OBJ_OK)
		return 0;
	(void)fputs(obj_last_error(), stderr);
	return 1;
}
