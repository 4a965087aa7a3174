/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/batches.c -- put records from an event loop, look them up, and read a part of each.
 *
 *   cc batches.c $(pkg-config --cflags --libs obj) -o batches && ./batches
 *
 * It needs a running objd: on the usual socket, or on the one named by $OBJD_SOCKET.
 */
#include <obj/obj.h>

#include <errno.h>
#include <poll.h>
#include <stdio.h>

enum { RECORDS = 100, TIMEOUT_MS = 10000 };

static char header[] = "record: ";

/* A real loop would poll its sockets together with the client's descriptor. */
static int finish(struct obj_client *client, struct obj_request *request)
{
	struct pollfd watched = {.events = POLLIN};
	struct obj_completion completion = {0};
	size_t count = 0;
	int status = obj_completion_fd(client, &watched.fd);

	if (status == OBJ_OK)
		status = obj_watch(client, request, NULL);
	/* The descriptor may be readable before the request is complete. */
	while (status == OBJ_OK && count == 0) {
		if (poll(&watched, 1, -1) < 0 && errno != EINTR) {
			perror("poll");
			return OBJ_ESYSTEM;
		}
		status = obj_collect(client, &completion, 1, &count);
	}
	return status == OBJ_OK ? completion.status : status;
}

/* Each record is gathered from two buffers: the header and the record's number. */
static int put_records(struct obj_client *client, const struct obj_id *ids)
{
	/* The request borrows these until it is collected or the client is closed. */
	static int numbers[RECORDS], statuses[RECORDS];
	static struct iovec parts[RECORDS][2];
	static struct obj_put_entry entries[RECORDS];
	struct obj_request *request;

	for (int i = 0; i < RECORDS; i++) {
		numbers[i] = i;
		parts[i][0] = (struct iovec){header, sizeof header};
		parts[i][1] = (struct iovec){&numbers[i], sizeof numbers[i]};
		entries[i] = (struct obj_put_entry){.id = &ids[i], .parts = parts[i], .part_count = 2};
	}
	int status = obj_put_many_async(client, entries, RECORDS, TIMEOUT_MS, statuses, &request);
	return status == OBJ_OK ? finish(client, request) : status;
}

/* Neither call copies an object to this node, so both suit records on any node or disk. */
static int read_numbers(struct obj_client *client, const struct obj_id *ids)
{
	struct obj_presence found[RECORDS];
	struct obj_range ranges[RECORDS];
	int numbers[RECORDS], present = 0, sum = 0;
	int status = obj_lookup(client, ids, RECORDS, TIMEOUT_MS, found);

	if (status != OBJ_OK)
		return status;
	for (int i = 0; i < RECORDS; i++) {
		if (found[i].status != OBJ_OK)
			continue;
		ranges[present] = (struct obj_range){.id = ids[i],
						     .offset = sizeof header,
						     .size_bytes = sizeof numbers[0],
						     .buffer = &numbers[present]};
		present++;
	}
	status = obj_read_ranges(client, ranges, (size_t)present, TIMEOUT_MS, NULL);
	if (status != OBJ_OK)
		return status;
	for (int i = 0; i < present; i++)
		sum += numbers[i];
	printf("%d of %d records exist, and their numbers add up to %d\n", present, RECORDS, sum);
	return OBJ_OK;
}

int main(void)
{
	struct obj_client *client = NULL;
	struct obj_id ids[RECORDS];
	int statuses[RECORDS];
	int status = obj_open(NULL, NULL, &client);

	for (int i = 0; i < RECORDS; i++)
		obj_id_random(&ids[i]);
	if (status == OBJ_OK)
		status = put_records(client, ids);
	if (status == OBJ_OK)
		status = read_numbers(client, ids);
	if (status == OBJ_OK)
		status = obj_delete_many(client, ids, RECORDS, statuses);
	if (status != OBJ_OK) {
		fputs(obj_last_error(), stderr);
		fputc('\n', stderr);
	}
	obj_close(client);
	return status == OBJ_OK ? 0 : 1;
}
