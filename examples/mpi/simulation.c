/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/simulation.c -- a simulation that streams its field to analysis.py.
 *
 *   mpicc simulation.c $(pkg-config --cflags --libs obj) -o simulation
 *   mpirun -n 4 objrun --job heat ./simulation [STEPS]
 *
 * A hot square drifts and spreads on a periodic grid. Each rank has a band of rows, which is its
 * piece of each step of the stream "field".
 */
#include <mpi.h>
#include <obj/obj.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SIDE = 128, SWEEPS_PER_STEP = 80, TIMEOUT_MS = 120 * 1000 };

/* This rank's rows begin at 1. The rows before and after them are copies from its neighbours. */
static double field[SIDE + 2][SIDE];

/* Ends the whole job if a call into libobj has failed. */
static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static void sweep(int rows, int rank, int ranks)
{
	static double old[SIDE + 2][SIDE];
	const int above = (rank + ranks - 1) % ranks, below = (rank + 1) % ranks;

	MPI_Sendrecv(field[1], SIDE, MPI_DOUBLE, above, 0, field[rows + 1], SIDE, MPI_DOUBLE,
		     below, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
	MPI_Sendrecv(field[rows], SIDE, MPI_DOUBLE, below, 1, field[0], SIDE, MPI_DOUBLE,
		     above, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
	memcpy(old, field, sizeof(old));
	for (int y = 1; y <= rows; y++)
		for (int x = 0; x < SIDE; x++)
			field[y][x] = 0.3 * old[y - 1][x] + 0.2 * old[y + 1][x] + 0.1 * old[y][x] +
				      0.2 * (old[y][(x + SIDE - 1) % SIDE] + old[y][(x + 1) % SIDE]);
}

int main(int argc, char **argv)
{
	struct obj_stream_options options = OBJ_STREAM_OPTIONS_INIT;
	struct obj_client *store;
	struct obj_stream *stream;
	int rank, ranks;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	const long steps = argc > 1 ? strtol(argv[1], NULL, 10) : 8;
	if (steps < 1 || ranks > SIDE) {
		fprintf(stderr, "usage: simulation [STEPS], on at most %d ranks\n", SIDE);
		MPI_Abort(MPI_COMM_WORLD, 2);
	}
	const int first = rank * SIDE / ranks, rows = (rank + 1) * SIDE / ranks - first;
	for (int y = first; y < first + rows; y++)
		for (int x = 44; x < 84; x++)
			field[y - first + 1][x] = y >= 12 && y < 52 ? 1.0 : 0.0;

	options.rank = (uint32_t)rank;
	options.ranks = (uint32_t)ranks;
	check(obj_open(NULL, NULL, &store), "obj_open");
	check(obj_stream_open_writer(store, "field", &options, TIMEOUT_MS, &stream),
	      "obj_stream_open_writer");
	for (long step = 0; step < steps; step++) {
		/* The put waits while the analysis is options.depth steps behind. */
		check(obj_stream_put(stream, &field[1], (size_t)rows * sizeof(field[1]), NULL, 0,
				     TIMEOUT_MS), "obj_stream_put");
		for (int i = 0; i < SWEEPS_PER_STEP; i++)
			sweep(rows, rank, ranks);
	}
	check(obj_stream_end(stream, TIMEOUT_MS), "obj_stream_end");
	obj_stream_close(stream);
	obj_close(store);

	if (rank == 0)
		printf("simulation: %d ranks wrote %ld steps\n", ranks, steps);
	MPI_Finalize();
	return 0;
}
