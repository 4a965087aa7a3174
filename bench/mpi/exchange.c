/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench/mpi/exchange.c -- two ranks on two nodes each put 64 KiB and get the other's, beside
 * MPI_Sendrecv. bench/mpi/exchange.py starts the daemons and runs it.
 */
#include <mpi.h>
#include <obj/obj.h>

#include <stdio.h>
#include <stdlib.h>

enum { BYTES = 64 << 10, WORDS = BYTES / 8, TIMEOUT_MS = 10 * 1000 };
/* The ways take turns, so that a change of the machine's speed affects all. Round 0 warms up. */
enum { ROUNDS = 5, STEPS = 400 };
enum way { BY_MPI, BY_ID, BY_TICKET, WAYS };

static struct obj_client *store;
static uint64_t outgoing[WORDS], incoming[WORDS];
static int rank;

static void check(int is_right, const char *what)
{
	if (is_right)
		return;
	fprintf(stderr, "exchange: %s: %s\n", what, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static uint64_t mark_of(int from, uint64_t step)
{
	return 2 * step + (uint64_t)from;
}

static struct obj_id id_of(int from, uint64_t step)
{
	const uint64_t words[2] = { mark_of(from, step), 0 };
	struct obj_id id;

	obj_id_from_bytes(words, &id);
	return id;
}

static void check_marks(const uint64_t *words, uint64_t step)
{
	const uint64_t mark = mark_of(1 - rank, step);

	check(words[0] == mark && words[WORDS - 1] == mark, "wrong bytes");
}

static void swap(const void *ours, void *theirs, int bytes)
{
	MPI_Sendrecv(ours, bytes, MPI_BYTE, 1 - rank, 0, theirs, bytes, MPI_BYTE, 1 - rank, 0,
		     MPI_COMM_WORLD, MPI_STATUS_IGNORE);
}

/* Nothing is deleted: a full arena evicts the objects of earlier steps. */
static void exchange(enum way way, uint64_t step)
{
	const struct obj_id ours = id_of(rank, step), theirs = id_of(1 - rank, step);
	struct obj_ticket our_ticket, their_ticket;
	struct obj_view view;

	outgoing[0] = outgoing[WORDS - 1] = mark_of(rank, step);
	if (way == BY_MPI) {
		swap(outgoing, incoming, BYTES);
		check_marks(incoming, step);
		return;
	}
	check(obj_put(store, &ours, outgoing, BYTES, NULL, 0, TIMEOUT_MS) == 0, "obj_put");
	if (way == BY_ID) {
		check(obj_get(store, &theirs, TIMEOUT_MS, &view) == 0, "obj_get");
	} else {
		check(obj_ticket_make(store, &ours, &our_ticket) == 0, "obj_ticket_make");
		swap(&our_ticket, &their_ticket, OBJ_TICKET_BYTES);
		check(obj_get_by_ticket(store, &their_ticket, TIMEOUT_MS, 0, &view) == 0,
		      "obj_get_by_ticket");
	}
	check(view.data_bytes == BYTES, "wrong size");
	check_marks(view.data, step);
	obj_release(store, &view);
}

static int compare(const void *left, const void *right)
{
	const double a = *(const double *)left, b = *(const double *)right;

	return (a > b) - (a < b);
}

int main(int argc, char **argv)
{
	static const char *const names[WAYS] = { "MPI_Sendrecv", "by id", "by ticket" };
	double step_us[WAYS][ROUNDS + 1];
	uint64_t step = 0;
	int ranks;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	check(ranks == 2 && argc == 3, "usage: mpirun -n 2 exchange SOCKET_0 SOCKET_1");
	check(obj_open(argv[1 + rank], NULL, &store) == 0, "obj_open");
	for (int round = 0; round <= ROUNDS; round++) {
		for (enum way way = BY_MPI; way < WAYS; way++) {
			MPI_Barrier(MPI_COMM_WORLD);
			const double began = MPI_Wtime();
			for (int i = 0; i < STEPS; i++)
				exchange(way, step++);
			step_us[way][round] = (MPI_Wtime() - began) * 1e6 / STEPS;
		}
	}
	for (enum way way = BY_MPI; way < WAYS && rank == 0; way++) {
		qsort(&step_us[way][1], ROUNDS, sizeof(double), compare);
		const double median = step_us[way][1 + ROUNDS / 2];
		printf("%-12s %7.1f us a step  %5.2f x\n", names[way], median,
		       median / step_us[BY_MPI][1 + ROUNDS / 2]);
	}
	MPI_Barrier(MPI_COMM_WORLD);
	obj_close(store);
	MPI_Finalize();
	return 0;
}
