/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/broadcast.c -- one rank publishes a large array, and all ranks read it in place.
 *
 *   mpicc broadcast.c $(pkg-config --cflags --libs obj) -o broadcast
 *   mpirun -n 4 objrun ./broadcast [MIB]
 *
 * MPI_Bcast would leave a copy in every rank. Here each host has one, which its ranks share.
 */
#include <mpi.h>
#include <obj/obj.h>

#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 120 * 1000 };

/* Ends the whole job if a call into libobj has failed. */
static void check(int status, const char *call)
{
	if (status == OBJ_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, obj_last_error());
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static uint64_t element(uint64_t index)
{
	return index * 0x9e3779b97f4a7c15u;
}

/* Fills the array in the store's memory, so that it is never copied on this host. */
static void publish(struct obj_client *store, const struct obj_id *id, uint64_t count)
{
	struct obj_buffer buffer;

	check(obj_create(store, id, count * sizeof(uint64_t), 0, TIMEOUT_MS, &buffer), "obj_create");
	uint64_t *array = buffer.data;
	for (uint64_t i = 0; i < count; i++)
		array[i] = element(i);
	check(obj_seal(store, &buffer), "obj_seal");
}

/* obj_get() waits until the array is sealed, so the ranks need no barrier. */
static int is_right(struct obj_client *store, const struct obj_id *id, uint64_t count)
{
	struct obj_view view;

	check(obj_get(store, id, TIMEOUT_MS, &view), "obj_get");
	const uint64_t *array = view.data;
	int right = view.data_bytes == count * sizeof(uint64_t);
	for (uint64_t i = 0; right && i < count; i++)
		right = array[i] == element(i);
	check(obj_release(store, &view), "obj_release");
	return right;
}

int main(int argc, char **argv)
{
	const long mib = argc > 1 ? strtol(argv[1], NULL, 10) : 128;
	struct obj_client *store;
	struct obj_id id;
	int rank, ranks, readers;

	if (mib < 1 || mib > 1 << 24) {
		fprintf(stderr, "usage: broadcast [MIB]\n");
		return 2;
	}
	const uint64_t count = ((uint64_t)mib << 20) / sizeof(uint64_t);
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	check(obj_open(NULL, NULL, &store), "obj_open");
	obj_id_from_name("broadcast/array", &id);

	if (rank == 0)
		publish(store, &id, count);
	const int right = is_right(store, &id, count);
	MPI_Allreduce(&right, &readers, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
	if (rank == 0) {
		check(obj_delete(store, &id), "obj_delete");
		printf("broadcast: %d of %d ranks read the right %ld MiB\n", readers, ranks, mib);
	}
	obj_close(store);
	MPI_Finalize();
	return readers == ranks ? 0 : 1;
}
