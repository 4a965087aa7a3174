/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench/python/piped_reader.c -- the client of unhinted_counts.py. For each id on its input, it
 * makes one blocking read of 64 bytes and writes the bytes to its output.
 *
 * Usage: piped_reader SOCKET
 */
#include <obj/obj.h>
#include <stdio.h>
#include <unistd.h>

enum { SIZE = 64, TIMEOUT_MS = 30000 };

int main(int argc, char **argv)
{
	static char buffer[SIZE];
	struct obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
	struct obj_client *client = NULL;

	if (argc != 2)
		return 2;
	options.spin_us = 0;
	int status = obj_open(argv[1], &options, &client);

	while (status == OBJ_OK) {
		struct obj_range range = {.size_bytes = SIZE, .buffer = buffer};

		if (read(STDIN_FILENO, &range.id, OBJ_ID_BYTES) != OBJ_ID_BYTES)
			return 0;
		status = obj_read_ranges(client, &range, 1, TIMEOUT_MS, NULL);
		if (status == OBJ_OK && write(STDOUT_FILENO, buffer, SIZE) != SIZE)
			return 1;
	}
	(void)fputs(obj_last_error(), stderr);
	return 1;
}
