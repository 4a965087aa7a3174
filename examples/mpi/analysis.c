/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/analysis.c -- reads each step of simulation.c while that runs. It needs no MPI.
 *
 *   cc analysis.c $(pkg-config --cflags --libs obj) -o analysis
 *   objrun --join heat ./analysis
 *
 * A step is right if it has all of the initial heat, and if the heat has spread since the last one.
 */
#include "heat.h"

#include <stdlib.h>

struct summary {
	int64_t total;
	int64_t squares; /* falls as the heat spreads */
};

static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	exit(1);
}

/* Reads one slab in place, and frees it. */
static void add_slab(struct obj_client *store, int step, int rank, struct summary *sum)
{
	const struct obj_id id = heat_id("slab", step, rank);
	struct obj_view view;

	check(obj_get(store, &id, TIMEOUT_MS, &view), "obj_get");
	const int64_t *cells = view.data;
	for (uint64_t i = 0; i < view.data_bytes / sizeof(int64_t); i++) {
		sum->total += cells[i];
		sum->squares += cells[i] * cells[i] / 1024;
	}
	check(obj_release(store, &view), "obj_release");
	check(obj_delete(store, &id), "obj_delete");
}

int main(void)
{
	struct summary last = { 0, INT64_MAX };
	struct obj_id id = heat_id("ranks", 0, 0);
	struct obj_client *store;
	struct obj_view view;
	int64_t initial = 0;
	int right_steps = 0;

	check(obj_open(NULL, NULL, &store), "obj_open");
	check(obj_get(store, &id, TIMEOUT_MS, &view), "obj_get");
	const int ranks = *(const int *)view.data;
	check(obj_release(store, &view), "obj_release");
	for (int64_t cell = 0; cell < (int64_t)ranks * SLAB_CELLS; cell++)
		initial += initial_heat(cell);

	for (int step = 0; step < STEPS; step++) {
		struct summary sum = { 0, 0 };

		for (int rank = 0; rank < ranks; rank++)
			add_slab(store, step, rank, &sum);
		const int right = sum.total == initial && sum.squares < last.squares;
		id = heat_id("seen", step, 0);
		check(obj_put(store, &id, &right, sizeof(right), NULL, 0, TIMEOUT_MS), "obj_put");
		right_steps += right;
		last = sum;
	}

	printf("analysis: %d of %d steps of %d ranks are right\n", right_steps, STEPS, ranks);
	obj_close(store);
	return right_steps == STEPS ? 0 : 1;
}
