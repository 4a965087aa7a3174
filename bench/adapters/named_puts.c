/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench/adapters/named_puts.c -- the baseline of a small put from Python. For each byte of its input
 * it makes kept puts of 4 KiB named "small/0" and so on, and prints their seconds.
 */
#include <obj/obj.h>

#include <stdio.h>
#include <time.h>

enum { BYTES = 4096, COUNT = 2000, NAME_BYTES = 32, TIMEOUT_MS = 10 * 1000 };

static char names[COUNT][NAME_BYTES];
static char data[BYTES];

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static int put_all(struct obj_client *store)
{
	struct obj_put_options options = OBJ_PUT_OPTIONS_INIT;
	const double start = now();

	options.flags = OBJ_PUT_KEEP;
	for (int i = 0; i < COUNT; i++) {
		options.name = names[i];
		if (obj_put_with(store, NULL, data, BYTES, NULL, 0, TIMEOUT_MS, &options) != OBJ_OK)
			return 1;
	}
	printf("%.9f\n", now() - start);
	return fflush(stdout);
}

int main(void)
{
	struct obj_client *store = NULL;
	int failed = obj_open(NULL, NULL, &store) != OBJ_OK;

	for (int i = 0; i < COUNT; i++)
		snprintf(names[i], NAME_BYTES, "small/%d", i);
	while (!failed && getchar() != EOF)
		failed = put_all(store);
	if (failed)
		fprintf(stderr, "named_puts: %s\n", obj_last_error());
	obj_close(store);
	return failed != 0;
}
