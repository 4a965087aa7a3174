/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/simulation.c -- a simulation that feeds a separately started analysis program.
 *
 *   mpicc simulation.c $(pkg-config --cflags --libs obj) -o simulation
 *   mpirun -n 4 objrun --job heat ./simulation &
 *   objrun --join heat ./analysis
 *
 * Each rank publishes its slab at every step. The simulation runs at most WINDOW steps ahead of
 * the analysis, so the store never holds more than that.
 */
#include "heat.h"

#include <mpi.h>

#include <stdlib.h>

enum { WINDOW = 4 };

/* Ends the whole job if a call into libobj has failed. */
static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

/* Waits until the analysis has read the step. Returns 1 if it found the step right. */
static int await_analysis(struct obj_client *store, int step)
{
	const struct obj_id id = heat_id("seen", step, 0);
	struct obj_view view;

	check(obj_get(store, &id, TIMEOUT_MS, &view), "obj_get (does the analysis run?)");
	const int right = *(const int *)view.data;
	check(obj_release(store, &view), "obj_release");
	return right;
}

/* cells[0] and cells[SLAB_CELLS + 1] are copies of the neighbours' border cells. */
static void advance(int64_t *cells, int rank, int ranks)
{
	const int left = (rank + ranks - 1) % ranks, right = (rank + 1) % ranks;

	MPI_Sendrecv(&cells[1], 1, MPI_INT64_T, left, 0, &cells[SLAB_CELLS + 1], 1, MPI_INT64_T,
		     right, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
	MPI_Sendrecv(&cells[SLAB_CELLS], 1, MPI_INT64_T, right, 1, &cells[0], 1, MPI_INT64_T,
		     left, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
	int64_t before = cells[0];
	for (int i = 1; i <= SLAB_CELLS; i++) {
		const int64_t own = cells[i];

		cells[i] = next_heat(before, own, cells[i + 1]);
		before = own;
	}
}

int main(int argc, char **argv)
{
	static int64_t cells[SLAB_CELLS + 2];
	struct obj_client *store;
	struct obj_id id = heat_id("ranks", 0, 0);
	int rank, ranks, confirmed = 0;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	check(obj_open(NULL, NULL, &store), "obj_open");
	if (rank == 0)
		check(obj_put(store, &id, &ranks, sizeof(ranks), NULL, 0, TIMEOUT_MS), "obj_put");
	for (int i = 0; i < SLAB_CELLS; i++)
		cells[i + 1] = initial_heat((int64_t)rank * SLAB_CELLS + i);

	for (int step = 0; step < STEPS + WINDOW; step++) {
		if (step >= WINDOW)
			confirmed += await_analysis(store, step - WINDOW);
		if (step >= STEPS)
			continue;
		id = heat_id("slab", step, rank);
		check(obj_put(store, &id, &cells[1], SLAB_CELLS * sizeof(int64_t), NULL, 0,
			      TIMEOUT_MS), "obj_put");
		advance(cells, rank, ranks);
	}

	if (rank == 0)
		printf("simulation: the analysis confirmed %d of %d steps\n", confirmed, STEPS);
	obj_close(store);
	MPI_Finalize();
	return confirmed == STEPS ? 0 : 1;
}
