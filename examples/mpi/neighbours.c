/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/neighbours.c -- ranks in a ring exchange an edge with both neighbours in each step.
 *
 *   mpicc neighbours.c $(pkg-config --cflags --libs obj) -o neighbours
 *   mpirun -n 4 objrun ./neighbours [STEPS]
 *
 * The ranks exchange one ticket at the start. Each later get waits at the neighbour's node, which
 * sends the edge as soon as it is sealed. A rank creates its next edge before it waits, so the
 * round trip for the name overlaps the travel of the edges.
 */
#include <mpi.h>
#include <obj/obj.h>

#include <stdio.h>
#include <stdlib.h>

enum { EDGE_WORDS = 512, STEPS_PER_DELETE = 64, TIMEOUT_MS = 60 * 1000 };

/* Ends the whole job if a call into libobj has failed. */
static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static struct obj_id edge_id(int rank, long step)
{
	struct obj_id id;
	char name[64];

	snprintf(name, sizeof(name), "edge/%d/%ld", rank, step);
	obj_id_from_name(name, &id);
	return id;
}

/* A create asks the cluster for the name, so its seal needs no message if it follows soon. */
static void create_edge(struct obj_client *store, int rank, long step, struct obj_buffer *edge)
{
	const struct obj_id id = edge_id(rank, step);

	check(obj_create(store, &id, EDGE_WORDS * sizeof(long), 0, TIMEOUT_MS, edge), "obj_create");
}

static void send_edge(struct obj_client *store, int rank, long step, struct obj_buffer *edge)
{
	long *words = edge->data;

	for (int i = 0; i < EDGE_WORDS; i++)
		words[i] = 1000 * step + rank;
	check(obj_seal(store, edge), "obj_seal");
}

/* Deletes the edges of the last steps before `step`. A batch shares its messages. */
static void delete_edges(struct obj_client *store, int rank, long step)
{
	struct obj_id ids[STEPS_PER_DELETE];
	int statuses[STEPS_PER_DELETE];

	for (int i = 0; i < STEPS_PER_DELETE; i++)
		ids[i] = edge_id(rank, step - 1 - i);
	check(obj_delete_many(store, ids, STEPS_PER_DELETE, statuses), "obj_delete_many");
}

/* Returns how many of the two edges are right. `homes` has a ticket of each rank's node. */
static int get_edges(struct obj_client *store, const struct obj_ticket *homes, const int from[2],
		     long step)
{
	struct obj_ticket tickets[2];
	struct obj_view views[2];
	int statuses[2], right = 0;

	for (int i = 0; i < 2; i++) {
		const struct obj_id id = edge_id(from[i], step);

		check(obj_ticket_ahead(store, &id, &homes[from[i]], &tickets[i]), "obj_ticket_ahead");
	}
	check(obj_get_many_by_ticket(store, tickets, 2, TIMEOUT_MS, OBJ_GET_EXPECTED, views, statuses),
	      "obj_get_many_by_ticket");
	for (int i = 0; i < 2; i++)
		right += ((const long *)views[i].data)[EDGE_WORDS - 1] == 1000 * step + from[i];
	check(obj_release_many(store, views, 2), "obj_release_many");
	return right;
}

int main(int argc, char **argv)
{
	const long steps = argc > 1 ? strtol(argv[1], NULL, 10) : 100;
	struct obj_client *store;
	struct obj_ticket home;
	struct obj_buffer edge;
	long right = 0, all_right;
	int rank, ranks;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	check(obj_open(NULL, NULL, &store), "obj_open");

	const struct obj_id first = edge_id(rank, 0);
	struct obj_ticket *homes = calloc((size_t)ranks, sizeof(*homes));
	if (homes == NULL) {
		perror("calloc");
		MPI_Abort(MPI_COMM_WORLD, 1);
		return 1;
	}
	check(obj_ticket_ahead(store, &first, NULL, &home), "obj_ticket_ahead");
	MPI_Allgather(&home, OBJ_TICKET_BYTES, MPI_BYTE, homes, OBJ_TICKET_BYTES, MPI_BYTE,
		      MPI_COMM_WORLD);

	const int neighbours[2] = { (rank + ranks - 1) % ranks, (rank + 1) % ranks };
	for (long step = 0; step < steps; step++) {
		if (step == 0)
			create_edge(store, rank, step, &edge);
		send_edge(store, rank, step, &edge);
		if (step + 1 < steps)
			create_edge(store, rank, step + 1, &edge);
		right += get_edges(store, homes, neighbours, step);
		/* Both neighbours have sent this step's edge, so they have read all earlier ones. */
		if (step > 0 && step % STEPS_PER_DELETE == 0)
			delete_edges(store, rank, step);
	}
	free(homes);

	const long all = 2 * steps * ranks;
	MPI_Allreduce(&right, &all_right, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
	if (rank == 0)
		printf("neighbours: %ld of %ld edges are right\n", all_right, all);
	obj_close(store);
	MPI_Finalize();
	return all_right == all ? 0 : 1;
}
