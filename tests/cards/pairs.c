// SPDX-License-Identifier: Apache-2.0
/* tests/cards/pairs.c -- the states of a queue pair. */
#include <stdlib.h>
#include <unistd.h>

#include "tests/cards/queues.h"

/* The attributes that ibv_modify_qp(3) requires for each step. */
static const int required_masks[] = {
	[IBV_QPS_INIT] = IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS,
	[IBV_QPS_RTR] = IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN |
			IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER,
	[IBV_QPS_RTS] = IBV_QP_SQ_PSN | IBV_QP_MAX_QP_RD_ATOMIC | IBV_QP_RETRY_CNT |
			IBV_QP_RNR_RETRY | IBV_QP_TIMEOUT,
};

static struct shared_pair *new_shared_pair(struct ibv_pd *pd)
{
	for (int i = 0; i < ENTRIES_MAX; i++) {
		uint32_t number = new_number(), unused = 0;
		struct shared_pair *entry = &network()->pairs[number % ENTRIES_MAX];

		if (!atomic_compare_exchange_strong(&entry->number, &unused, number))
			continue;
		entry->process = own_process() - network()->processes;
		entry->card = device_of(pd->context)->card;
		entry->removals = device_of(pd->context)->removals;
		entry->domain = pd->handle;
		return entry;
	}
	give_up("too many queue pairs; raise ENTRIES_MAX");
}

struct ibv_qp *ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *init)
{
	uint32_t depth = init->cap.max_send_wr;
	struct pair *pair;

	if (check_usable(pd->context))
		return NULL;
	if (init->qp_type != IBV_QPT_RC || depth > WORKS_MAX || init->send_cq->context != pd->context) {
		misuse(EINVAL, "a queue pair has a wrong type, depth or completion queue");
		return NULL;
	}
	if (condition_of(own_process(), PAIR_US))
		usleep(condition_of(own_process(), PAIR_US));
	pair = allocate(sizeof(*pair) + depth * sizeof(*pair->works));
	pair->shared = new_shared_pair(pd);
	pair->depth = depth;
	pair->signals_all = init->sq_sig_all;
	pair->qp = (struct ibv_qp){ .context = pd->context, .qp_context = init->qp_context, .pd = pd,
				    .send_cq = init->send_cq, .recv_cq = init->recv_cq,
				    .qp_num = pair->shared->number, .qp_type = IBV_QPT_RC };
	((struct domain *)pd)->users++;
	pthread_mutex_lock(queue_of(pair)->lock);
	queue_of(pair)->users++;
	pthread_mutex_unlock(queue_of(pair)->lock);
	if (init->cap.max_recv_wr > 1)
		open_inbox(pair);
	count(PAIRS, 1);
	count(PAIRS_MADE, 1);
	return &pair->qp;
}

static int start_receiving(struct pair *pair, const struct ibv_qp_attr *to)
{
	struct ibv_gid_entry own;

	if (!to->ah_attr.is_global || to->max_dest_rd_atomic > READS_MAX)
		return misuse(EINVAL, "a queue pair lacks a global route, or takes too many READs");
	if (ibv_query_gid_ex(pair->qp.context, 1, to->ah_attr.grh.sgid_index, &own, 0))
		return ENODATA;
	if (condition_of(own_process(), FOREIGN_GIDS))
		return ENODEV;
	count(ROUTES, 1);
	count(TRAFFIC_CLASSES, to->ah_attr.grh.traffic_class);
	count(SERVICE_LEVELS, to->ah_attr.sl);
	pair->partner_gid = to->ah_attr.grh.dgid;
	pair->shared->gid = own.gid;
	pair->shared->partner = to->dest_qp_num;
	pair->shared->packet_number = to->rq_psn;
	pair->shared->reads_max = to->max_dest_rd_atomic;
	pair->shared->is_receiving = true;
	return 0;
}

static int take_step(struct pair *pair, const struct ibv_qp_attr *to, int mask)
{
	if (!(mask & IBV_QP_STATE) || to->qp_state > IBV_QPS_RTS ||
	    to->qp_state != pair->qp.state + 1 || required_masks[to->qp_state] & ~mask)
		return misuse(EINVAL, "a queue pair skips a state, or lacks an attribute");
	if (to->qp_state == IBV_QPS_RTR)
		return start_receiving(pair, to);
	if (to->qp_state == IBV_QPS_INIT) {
		pair->shared->access = to->qp_access_flags;
		return 0;
	}
	pair->packet_number = to->sq_psn;
	pair->reads_max = to->max_rd_atomic;
	pair->retries_max = to->retry_cnt;
	pair->timeout_ns = INT64_C(4096) << (to->timeout ? to->timeout : 32);
	return 0;
}

int ibv_modify_qp(struct ibv_qp *qp, struct ibv_qp_attr *attr, int attr_mask)
{
	struct pair *pair = (struct pair *)qp;
	int error = check_usable(qp->context);

	if (error)
		return error;
	pthread_mutex_lock(queue_of(pair)->lock);
	if (attr_mask == IBV_QP_STATE && attr->qp_state == IBV_QPS_ERR) {
		run_due_works(pair);
		pair->shared->is_receiving = false;
		qp->state = IBV_QPS_ERR;
		advance_queue(queue_of(pair));
	} else {
		error = take_step(pair, attr, attr_mask);
		if (!error)
			qp->state = attr->qp_state;
	}
	pthread_mutex_unlock(queue_of(pair)->lock);
	return error;
}

/* Its completions stay in the queue, as on soft-RoCE. */
int ibv_destroy_qp(struct ibv_qp *qp)
{
	struct pair *pair = (struct pair *)qp;
	struct queue *queue = queue_of(pair);

	if (check_owner(qp->context))
		return errno;
	if (pair->inbox)
		close_inbox(pair);
	pthread_mutex_lock(queue->lock);
	run_due_works(pair);
	pair->done = pair->posted;
	release_works(pair, pair->posted);
	if (pair->is_busy)
		advance_queue(queue);
	for (uint64_t i = queue->polled; i < queue->added; i++)
		if (queue->ring[i % queue->cq.cqe].pair == pair)
			queue->ring[i % queue->cq.cqe].pair = NULL;
	queue->users--;
	pthread_mutex_unlock(queue->lock);
	pair->shared->is_receiving = false;
	pair->shared->number = 0;
	((struct domain *)qp->pd)->users--;
	count(PAIRS, -1);
	free(pair);
	return 0;
}
