/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tests/cards/queues.h -- the queue pairs and completion queues of the mock cards.
 *
 * One lock guards a completion channel, its queues and their pairs. Threads with channels of their
 * own share no lock.
 */
#pragma once

#include "tests/cards/regions.h"

#pragma GCC visibility push(hidden)

#define NEVER INT64_MAX

struct work {
	uint64_t id;
	struct ibv_sge local, remote;
	int64_t due_ns, turn; /* `turn`: its place in the chain that the counter `waits` measures */
	bool is_signalled, is_send;
};

struct receive {
	uint64_t id;
	struct ibv_sge local;
};

struct pair {
	struct ibv_qp qp;
	struct shared_pair *shared;
	struct pair *next_busy;
	union ibv_gid partner_gid;
	uint32_t packet_number, reads_max, retries_max, retries, depth;
	int64_t timeout_ns, idle_ns;
	bool signals_all, is_busy;
	struct inbox *inbox; /* null: it takes no SENDs */
	struct pair *next_of_queue, *next_of_process; /* that have an inbox */
	struct receive receives[RECEIVES_MAX];
	uint32_t received;
	/* A work keeps its place in the ring until its completion, or a later one, is polled. */
	uint64_t posted, done, polled;
	struct work works[];
};

struct completion {
	struct pair *pair; /* null: destroyed, or this is a receive */
	uint64_t id, position;
	uint32_t pair_number;
	enum ibv_wc_status status;
	enum ibv_wc_opcode opcode;
};

struct queue {
	struct ibv_cq cq;
	pthread_mutex_t *lock;
	struct queue *next; /* of its channel */
	struct pair *busy;  /* those with works that are not done */
	struct pair *receivers;
	uint32_t users, events, unacknowledged;
	bool is_armed, has_overrun;
	uint64_t added, polled;
	struct completion *ring;
};

extern const struct ibv_context_ops queue_operations;

static inline struct queue *queue_of(const struct pair *pair)
{
	return (struct queue *)pair->qp.send_cq;
}

int64_t now_ns(void);
int post_reads(struct ibv_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **bad_wr);

int post_receives(struct ibv_qp *qp, struct ibv_recv_wr *wr, struct ibv_recv_wr **bad_wr);
void open_inbox(struct pair *pair);
void close_inbox(struct pair *pair);

/* All below require the lock. */
enum ibv_wc_status deliver_send(const struct pair *pair, const struct shared_pair *partner,
				const struct work *work);
void take_arrivals(struct pair *pair);
void run_due_works(struct pair *pair);
void release_works(struct pair *pair, uint64_t end);
void add_completion(struct queue *queue, struct completion completion);
/* Runs what is due, and drops idle pairs from `busy`. */
void advance_queue(struct queue *queue);
/* Makes the channel readable from the time of its next event. */
void schedule_event(struct ibv_comp_channel *channel);

#pragma GCC visibility pop
