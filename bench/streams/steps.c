/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench/streams/steps.c -- one round in which rank 0 sends steps to rank 1. It prints the seconds
 * of a step: the median of the hand-offs, or else the mean.
 *
 * Usage: mpirun -n 2 stream_steps WAY put|fill|hand-off BYTES STEPS WRITER_SOCKET READER_SOCKET
 *
 * WAY is stream, newer, socket or mpi. measure.py adds sst by compiling this file with WITH_SST.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <fcntl.h>
#include <mpi.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <obj/obj.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#ifdef WITH_SST
#include <adios2_c.h>
#endif

enum { DEPTH = 8, WARM_UP_STEPS = 2 * DEPTH, PAGE_BYTES = 4096, TIMEOUT_MS = 30000 };

struct side {
	bool is_writer, is_filled, is_hand_off;
	size_t size_bytes;
	uint64_t step;
	char *block;    /* what the writer sends, and what the reader expects */
	char *received; /* for the ways that have no views */
	char name[32];
	int fifo, socket;
	char *slots; /* DEPTH steps, for the socket */
	struct obj_client *client;
	struct obj_stream *stream;
	struct obj_id id;
	uint64_t version;
#ifdef WITH_SST
	adios2_adios *adios;
	adios2_io *io;
	adios2_engine *engine;
#endif
};

struct way {
	const char *name;
	void (*open)(struct side *); /* this and close may be NULL */
	void (*send)(struct side *);
	void (*receive)(struct side *);
	void (*acknowledge)(struct side *);
	void (*close)(struct side *);
};

static void require(bool condition, const char *what)
{
	if (condition)
		return;
	(void)fprintf(stderr, "stream_steps: %s\n", what);
	_Exit(1);
}

static void require_ok(int status)
{
	if (status != OBJ_OK)
		require(false, obj_last_error());
}

/* Each page begins with the number of its step. */
static char *produce(const struct side *side, char *data)
{
	if (side->is_filled)
		memset(data, 1, side->size_bytes);
	for (size_t offset = 0; offset < side->size_bytes; offset += PAGE_BYTES)
		memcpy(data + offset, &side->step, sizeof side->step);
	return data;
}

static void check(const struct side *side, const char *data)
{
	for (size_t offset = 0; offset < side->size_bytes; offset += PAGE_BYTES)
		require(memcmp(data + offset, &side->step, sizeof side->step) == 0,
			"a page belongs to another step");
	if (side->is_hand_off)
		require(memcmp(data, produce(side, side->block), side->size_bytes) == 0,
			"a step has wrong bytes");
}

/* A rank that polls in MPI would take a core from the daemons, or from the threads of SST. */
static void fifo_acknowledge(struct side *side)
{
	char done = 0;

	require((side->is_writer ? read(side->fifo, &done, 1) : write(side->fifo, &done, 1)) == 1,
		"cannot use the FIFO");
}

/* ---- objd ---------------------------------------------------------------------------------- */

static void consume(const struct side *side, struct obj_view *view)
{
	require(view->data_bytes == side->size_bytes, "a step has a wrong size");
	check(side, view->data);
	require_ok(obj_release(side->client, view));
}

static void stream_open(struct side *side)
{
	struct obj_stream_options options = OBJ_STREAM_OPTIONS_INIT;

	options.depth = DEPTH;
	require_ok((side->is_writer ? obj_stream_open_writer : obj_stream_open_reader)(
		side->client, side->name, &options, TIMEOUT_MS, &side->stream));
}

static void stream_send(struct side *side)
{
	struct obj_buffer buffer;

	if (!side->is_filled) {
		require_ok(obj_stream_put(side->stream, produce(side, side->block),
					  side->size_bytes, NULL, 0, TIMEOUT_MS));
		return;
	}
	require_ok(obj_stream_create(side->stream, side->size_bytes, 0, TIMEOUT_MS, &buffer));
	produce(side, buffer.data);
	require_ok(obj_stream_seal(side->stream, &buffer));
}

static void stream_receive(struct side *side)
{
	struct obj_step step;
	struct obj_view view;

	require_ok(obj_stream_next(side->stream, TIMEOUT_MS, &step));
	require_ok(obj_stream_get(side->stream, 0, TIMEOUT_MS, &view));
	consume(side, &view);
}

static void stream_close(struct side *side)
{
	struct obj_step step;

	if (side->is_writer)
		require_ok(obj_stream_end(side->stream, TIMEOUT_MS));
	else
		require(obj_stream_next(side->stream, TIMEOUT_MS, &step) == OBJ_EEND,
			"the stream has no end");
	obj_stream_close(side->stream);
}

static void newer_open(struct side *side)
{
	require(side->is_hand_off, "obj_get_newer() may skip steps, so it only hands off");
	obj_id_from_name(side->name, &side->id);
}

static void newer_send(struct side *side)
{
	struct obj_put_options options = OBJ_PUT_OPTIONS_INIT;

	options.flags = OBJ_PUT_REPLACE;
	require_ok(obj_put_with(side->client, &side->id, produce(side, side->block),
				side->size_bytes, NULL, 0, TIMEOUT_MS, &options));
}

static void newer_receive(struct side *side)
{
	struct obj_view view;

	require_ok(obj_get_newer(side->client, &side->id, side->version, TIMEOUT_MS, &view,
				 &side->version));
	consume(side, &view);
}

static void newer_close(struct side *side)
{
	if (side->is_writer)
		require_ok(obj_delete(side->client, &side->id));
}

/* ---- the peers ----------------------------------------------------------------------------- */

/* Like a stream, the socket takes a copy of each step, and each side has DEPTH buffers. */
static void socket_open(struct side *side)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct sockaddr *const any = (struct sockaddr *)&address;
	socklen_t size = sizeof address;
	const int own = socket(AF_INET, SOCK_STREAM, 0), on = 1;

	require(own >= 0, "cannot make a socket");
	if (side->is_writer)
		require(bind(own, any, size) == 0 && listen(own, 1) == 0 &&
				getsockname(own, any, &size) == 0,
			"cannot listen");
	MPI_Bcast(&address, sizeof address, MPI_BYTE, 0, MPI_COMM_WORLD);
	side->socket = side->is_writer ? accept(own, NULL, NULL) : own;
	require(side->socket >= 0 && (side->is_writer || connect(own, any, size) == 0) &&
			setsockopt(side->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0,
		"cannot connect");
	side->slots = aligned_alloc(PAGE_BYTES, DEPTH * side->size_bytes);
	require(side->slots != NULL, "out of memory");
}

static void socket_send(struct side *side)
{
	char *const slot = side->slots + side->step % DEPTH * side->size_bytes;

	if (side->is_filled)
		produce(side, slot);
	else
		memcpy(slot, produce(side, side->block), side->size_bytes);
	require(send(side->socket, slot, side->size_bytes, 0) == (ssize_t)side->size_bytes,
		"cannot send");
}

static void socket_receive(struct side *side)
{
	char *const slot = side->slots + side->step % DEPTH * side->size_bytes;

	require(recv(side->socket, slot, side->size_bytes, MSG_WAITALL) == (ssize_t)side->size_bytes,
		"cannot receive");
	check(side, slot);
}

static void socket_close(struct side *side)
{
	close(side->socket);
	free(side->slots);
}

static void message_send(struct side *side)
{
	MPI_Send(produce(side, side->block), (int)side->size_bytes, MPI_BYTE, 1, 0, MPI_COMM_WORLD);
}

static void message_receive(struct side *side)
{
	MPI_Recv(side->received, (int)side->size_bytes, MPI_BYTE, 0, 0, MPI_COMM_WORLD,
		 MPI_STATUS_IGNORE);
	check(side, side->received);
}

static void message_acknowledge(struct side *side)
{
	char done = 0;

	if (side->is_writer)
		MPI_Recv(&done, 1, MPI_BYTE, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
	else
		MPI_Send(&done, 1, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
}

#ifdef WITH_SST
static void require_sst(adios2_error error)
{
	require(error == adios2_error_none, "a call of ADIOS2 has failed");
}

/* With its default of preloading, SST takes over 40 ms for a small hand-off. */
static void sst_open(struct side *side)
{
	const size_t start = 0;
	char parameters[128];

	(void)snprintf(parameters, sizeof parameters,
		       "QueueLimit=%d,QueueFullPolicy=Block,DataTransport=WAN,NetworkInterface=lo,"
		       "SpeculativePreloadMode=%s",
		       DEPTH, side->is_hand_off ? "OFF" : "AUTO");
	side->adios = adios2_init_serial();
	side->io = adios2_declare_io(side->adios, "steps");
	require_sst(adios2_set_engine(side->io, "SST"));
	require_sst(adios2_set_parameters(side->io, parameters));
	if (side->is_writer)
		adios2_define_variable(side->io, "piece", adios2_type_uint8_t, 1, &side->size_bytes,
				       &start, &side->size_bytes, adios2_constant_dims_true);
	side->engine = adios2_open(side->io, side->name,
				   side->is_writer ? adios2_mode_write : adios2_mode_read);
	require(side->engine != NULL, "SST did not open");
}

static adios2_variable *sst_begin(struct side *side, adios2_step_mode mode)
{
	adios2_step_status status;

	require_sst(adios2_begin_step(side->engine, mode, -1, &status));
	require(status == adios2_step_status_ok, "SST has no step");
	return adios2_inquire_variable(side->io, "piece");
}

static void sst_send(struct side *side)
{
	require_sst(adios2_put(side->engine, sst_begin(side, adios2_step_mode_append),
			       produce(side, side->block), adios2_mode_deferred));
	require_sst(adios2_end_step(side->engine));
}

static void sst_receive(struct side *side)
{
	require_sst(adios2_get(side->engine, sst_begin(side, adios2_step_mode_read), side->received,
			       adios2_mode_deferred));
	require_sst(adios2_end_step(side->engine));
	check(side, side->received);
}

static void sst_close(struct side *side)
{
	require_sst(adios2_close(side->engine));
	require_sst(adios2_finalize(side->adios));
}
#endif

/* ---- a round ------------------------------------------------------------------------------- */

static const struct way ways[] = {
	{ "stream", stream_open, stream_send, stream_receive, fifo_acknowledge, stream_close },
	{ "newer", newer_open, newer_send, newer_receive, fifo_acknowledge, newer_close },
	{ "socket", socket_open, socket_send, socket_receive, fifo_acknowledge, socket_close },
	{ "mpi", NULL, message_send, message_receive, message_acknowledge, NULL },
#ifdef WITH_SST
	{ "sst", sst_open, sst_send, sst_receive, fifo_acknowledge, sst_close },
#endif
};

static const struct way *find_way(const char *name)
{
	for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
		if (strcmp(ways[i].name, name) == 0)
			return &ways[i];
	return NULL;
}

/* The time ends when the reader has acknowledged the last step. */
static double mean_seconds(const struct way *way, struct side *side, size_t steps)
{
	const double start = MPI_Wtime();

	for (size_t i = 0; i < steps; i++) {
		side->step++;
		(side->is_writer ? way->send : way->receive)(side);
	}
	way->acknowledge(side);
	return (MPI_Wtime() - start) / (double)steps;
}

static int ascending(const void *left, const void *right)
{
	const double difference = *(const double *)left - *(const double *)right;

	return (difference > 0) - (difference < 0);
}

static double step_seconds(const struct way *way, struct side *side, size_t steps)
{
	if (!side->is_hand_off)
		return mean_seconds(way, side, steps);
	double *const seconds = calloc(steps, sizeof *seconds);

	require(seconds != NULL, "out of memory");
	for (size_t i = 0; i < steps; i++)
		seconds[i] = mean_seconds(way, side, 1);
	qsort(seconds, steps, sizeof *seconds, ascending);
	const double median = seconds[steps / 2];

	free(seconds);
	return median;
}

int main(int argc, char **argv)
{
	require(argc == 7, "bench/streams/measure.py starts this program");
	const struct way *const way = find_way(argv[1]);
	const size_t steps = strtoul(argv[4], NULL, 10);
	struct side side = { .is_filled = strcmp(argv[2], "fill") == 0,
			     .is_hand_off = strcmp(argv[2], "hand-off") == 0,
			     .size_bytes = strtoul(argv[3], NULL, 10),
			     .fifo = open("acknowledgements", O_RDWR) };
	int rank = 0;

	require(way != NULL, "no such way");
	require(steps > 0 && side.size_bytes > 0 && side.size_bytes % PAGE_BYTES == 0,
		"a round needs steps of whole pages");
	require(side.fifo >= 0, "cannot open the FIFO");
	side.block = aligned_alloc(PAGE_BYTES, 2 * side.size_bytes);
	require(side.block != NULL, "out of memory");
	side.received = side.block + side.size_bytes;
	memset(side.block, 1, side.size_bytes);
	/* Both ranks are children of one mpirun, whose pid keeps the rounds apart. */
	(void)snprintf(side.name, sizeof side.name, "steps-%d", getppid());
	MPI_Init(NULL, NULL);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	side.is_writer = rank == 0;
	require_ok(obj_open(argv[side.is_writer ? 5 : 6], NULL, &side.client));
	if (way->open)
		way->open(&side);
	step_seconds(way, &side, WARM_UP_STEPS);
	const double seconds = step_seconds(way, &side, steps);

	if (side.is_writer)
		printf("%.9f\n", seconds);
	if (way->close)
		way->close(&side);
	obj_close(side.client);
	free(side.block);
	return MPI_Finalize();
}
