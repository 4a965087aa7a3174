/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/shuffle.c -- an all-to-all exchange of more data than the store's memory holds.
 *
 *   mpicc shuffle.c $(pkg-config --cflags --libs obj) -o shuffle
 *   mpirun -n 4 objrun --memory 64M --spill /var/tmp ./shuffle [MIB_FOR_EACH_PAIR]
 *
 * Every rank writes blocks for every rank before any block is read. What does not fit goes to the
 * spill folder, and comes back when its receiver asks for it. Without --spill the puts fail.
 * The ranks exchange a ticket for each block, so a receiver asks the sender's node directly.
 */
#include <mpi.h>
#include <obj/obj.h>

#include <stdio.h>
#include <stdlib.h>

enum { BLOCK_BYTES = 1 << 20, BLOCK_WORDS = BLOCK_BYTES / 8, TIMEOUT_MS = 60 * 1000 };

/* Ends the whole job if a call into libobj has failed. */
static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static struct obj_id block_id(int from, int to, int block)
{
	struct obj_id id;
	char name[64];

	snprintf(name, sizeof(name), "shuffle/%d/%d/%d", from, to, block);
	obj_id_from_name(name, &id);
	return id;
}

static uint64_t word(int from, int to, int block, uint64_t index)
{
	const uint64_t origin = (uint64_t)from << 42 | (uint64_t)to << 21 | (uint64_t)block;

	return origin * 0x9e3779b97f4a7c15u + index * 0xbf58476d1ce4e5b9u;
}

static struct obj_ticket send_block(struct obj_client *store, int from, int to, int block)
{
	const struct obj_id id = block_id(from, to, block);
	struct obj_buffer buffer;
	struct obj_ticket ticket;

	check(obj_create(store, &id, BLOCK_BYTES, 0, TIMEOUT_MS, &buffer),
	      "obj_create (was --spill given?)");
	uint64_t *words = buffer.data;
	for (uint64_t i = 0; i < BLOCK_WORDS; i++)
		words[i] = word(from, to, block, i);
	check(obj_seal(store, &buffer), "obj_seal");
	check(obj_ticket_make(store, &id, &ticket), "obj_ticket_make");
	return ticket;
}

/* Returns 1 if the block is right. Each rank views one block at a time, so memory never fills. */
static int receive_block(struct obj_client *store, const struct obj_ticket *ticket, int from,
			 int to, int block)
{
	const struct obj_id id = block_id(from, to, block);
	struct obj_view view;

	check(obj_get_by_ticket(store, ticket, TIMEOUT_MS, OBJ_GET_IF_EXISTS, &view),
	      "obj_get_by_ticket");
	const uint64_t *words = view.data;
	int right = view.data_bytes == BLOCK_BYTES;
	for (uint64_t i = 0; right && i < BLOCK_WORDS; i++)
		right = words[i] == word(from, to, block, i);
	check(obj_release(store, &view), "obj_release");
	check(obj_delete(store, &id), "obj_delete");
	return right;
}

int main(int argc, char **argv)
{
	const long blocks = argc > 1 ? strtol(argv[1], NULL, 10) : 16;
	struct obj_client *store;
	long right = 0, all_right;
	int rank, ranks;

	if (blocks < 1 || blocks > 1 << 20) {
		fprintf(stderr, "usage: shuffle [MIB_FOR_EACH_PAIR]\n");
		return 2;
	}
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	check(obj_open(NULL, NULL, &store), "obj_open");

	struct obj_ticket *tickets = calloc((size_t)(ranks * blocks), sizeof(*tickets));
	if (tickets == NULL) {
		perror("calloc");
		MPI_Abort(MPI_COMM_WORLD, 1);
		return 1;
	}
	for (int block = 0; block < blocks; block++) {
		for (int to = 0; to < ranks; to++)
			tickets[to * blocks + block] = send_block(store, rank, to, block);
	}
	MPI_Alltoall(MPI_IN_PLACE, 0, MPI_DATATYPE_NULL, tickets, (int)blocks * OBJ_TICKET_BYTES,
		     MPI_BYTE, MPI_COMM_WORLD);
	for (int block = 0; block < blocks; block++) {
		/* Each rank begins with another sender, which spreads the load. */
		for (int i = 0; i < ranks; i++) {
			const int from = (rank + i) % ranks;

			right += receive_block(store, &tickets[from * blocks + block], from, rank, block);
		}
	}
	free(tickets);

	const long all = blocks * ranks * ranks;
	MPI_Allreduce(&right, &all_right, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
	if (rank == 0)
		printf("shuffle: %ld of %ld blocks of 1 MiB are right\n", all_right, all);
	obj_close(store);
	MPI_Finalize();
	return all_right == all ? 0 : 1;
}
