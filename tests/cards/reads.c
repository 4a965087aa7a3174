// SPDX-License-Identifier: Apache-2.0
/* tests/cards/reads.c -- the send queue, and an RDMA READ from its post to its completion. */
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/cards/queues.h"

static bool is_instant;
static uint32_t instant_bytes_max;

void mock_cards_make_instant(uint32_t copied_bytes_max)
{
	is_instant = true;
	instant_bytes_max = copied_bytes_max;
}

static const struct shared_pair *partner_of(const struct pair *pair)
{
	return &network()->pairs[pair->shared->partner % ENTRIES_MAX];
}

static const struct process *owner_of(const struct shared_pair *end)
{
	return &network()->processes[end->process];
}

static bool has_link(const struct shared_pair *end)
{
	return end->removals == network()->removals[end->card] &&
	       !card_is(owner_of(end), end->card, DOWN) && !card_is(owner_of(end), end->card, SILENT);
}

static bool is_answered(const struct pair *pair)
{
	const struct shared_pair *partner = partner_of(pair);

	return partner->number == pair->shared->partner && partner->is_receiving &&
	       partner->partner == pair->qp.qp_num && partner->packet_number == pair->packet_number &&
	       !memcmp(partner->gid.raw, pair->partner_gid.raw, sizeof(partner->gid.raw)) &&
	       has_link(partner) && has_link(pair->shared);
}

/* One system call reads token and bytes from one address space. Sanitizers do not see it. */
static enum ibv_wc_status copy_from(const struct process *holder, void *to, void *from, size_t size)
{
	uint64_t token = 0;
	struct iovec local[] = { { &token, sizeof(token) }, { to, size } };
	struct iovec remote[] = { { holder->token_address, sizeof(token) }, { from, size } };
	long copied;

	if (holder == own_process()) {
		memcpy(to, from, size);
		return IBV_WC_SUCCESS;
	}
	copied = syscall(SYS_process_vm_readv, (long)holder->pid, local, 2L, remote, 2L, 0L);
	if (token != holder->token)
		return IBV_WC_RETRY_EXC_ERR;
	return (size_t)copied == sizeof(token) + size ? IBV_WC_SUCCESS : IBV_WC_REM_OP_ERR;
}

static enum ibv_wc_status try_read(const struct pair *pair, const struct work *work)
{
	const struct shared_pair *partner = partner_of(pair);
	char *to = find_range(pair->shared->domain, work->local, IBV_ACCESS_LOCAL_WRITE);
	char *from = find_range(partner->domain, work->remote, IBV_ACCESS_REMOTE_READ);
	enum ibv_wc_status status;

	if (!is_answered(pair))
		return IBV_WC_RETRY_EXC_ERR;
	if (work->is_send)
		return deliver_send(pair, partner, work);
	if (!(partner->access & IBV_ACCESS_REMOTE_READ) || pair->reads_max > partner->reads_max)
		return IBV_WC_REM_INV_REQ_ERR;
	if (!from)
		return IBV_WC_REM_ACCESS_ERR;
	if (!to)
		return IBV_WC_LOC_PROT_ERR;
	status = copy_from(owner_of(partner), to, from, work->local.length);
	if (status != IBV_WC_SUCCESS)
		return status;
	/* The holder may have ended the access during the copy, and reused the memory. */
	if (!is_answered(pair))
		return IBV_WC_RETRY_EXC_ERR;
	if (!find_range(partner->domain, work->remote, IBV_ACCESS_REMOTE_READ))
		return IBV_WC_REM_ACCESS_ERR;
	count(READS, 1);
	count(BYTES, work->local.length);
	own_process()->card_bytes[pair->shared->card] += work->local.length;
	return IBV_WC_SUCCESS;
}

static enum ibv_wc_status read_instantly(const struct work *work)
{
	if (work->local.length <= instant_bytes_max)
		// NOLINTNEXTLINE(performance-no-int-to-ptr): verbs passes addresses as numbers
		memcpy((void *)work->local.addr, (void *)work->remote.addr, work->local.length);
	return IBV_WC_SUCCESS;
}

void run_due_works(struct pair *pair)
{
	for (; pair->done < pair->posted; pair->done++) {
		struct work *work = &pair->works[pair->done % pair->depth];
		enum ibv_wc_status status = IBV_WC_WR_FLUSH_ERR;

		if (pair->qp.state == IBV_QPS_RTS) {
			if (work->due_ns && work->due_ns > now_ns())
				return;
			status = is_instant ? read_instantly(work) : try_read(pair, work);
			if (status == IBV_WC_RETRY_EXC_ERR && pair->retries++ <= pair->retries_max) {
				work->due_ns = now_ns() + pair->timeout_ns;
				return;
			}
			pair->retries = 0;
			if (status != IBV_WC_SUCCESS) {
				count(FAILED_READS, !work->is_send);
				pair->qp.state = IBV_QPS_ERR;
				pair->shared->is_receiving = false;
			}
		}
		if (work->is_signalled || status != IBV_WC_SUCCESS)
			add_completion(queue_of(pair), (struct completion){ pair, work->id, pair->done,
									    pair->qp.qp_num, status,
				work->is_send ? IBV_WC_SEND : IBV_WC_RDMA_READ });
	}
}

void release_works(struct pair *pair, uint64_t end)
{
	for (uint64_t i = pair->polled; i < end && !is_instant; i++) {
		const struct work *work = &pair->works[i % pair->depth];

		if (work->is_signalled && !work->is_send) {
			count(OPEN_READS, -1);
			raise_count(WAITS, work->turn);
		}
	}
	pair->polled = end;
}

static int64_t slower_end_ns(const struct pair *pair, enum condition which)
{
	int64_t own_us = condition_of(own_process(), which);
	int64_t partner_us = condition_of(owner_of(partner_of(pair)), which);

	return 1000 * (own_us > partner_us ? own_us : partner_us);
}

/* 0: at once. */
static int64_t reserve_link(struct pair *pair, uint32_t size_bytes)
{
	int64_t delay_ns = slower_end_ns(pair, DELAY_US);
	int64_t transfer_ns = slower_end_ns(pair, US_PER_MIB) * size_bytes >> 20;

	if (!delay_ns && !transfer_ns)
		return 0;
	if (pair->idle_ns < now_ns())
		pair->idle_ns = now_ns();
	pair->idle_ns += transfer_ns;
	return pair->idle_ns + delay_ns;
}

static int post_read(struct pair *pair, const struct ibv_send_wr *wr)
{
	bool is_send = wr->opcode == IBV_WR_SEND;
	struct work *work;

	if (pair->qp.state < IBV_QPS_RTS)
		return misuse(EINVAL, "a READ is posted before its queue pair is ready");
	if ((!is_send && wr->opcode != IBV_WR_RDMA_READ) || wr->num_sge != 1 ||
	    wr->sg_list->length > (is_send ? (uint32_t)SEND_BYTES_MAX : (uint32_t)READ_BYTES_MAX))
		return misuse(EINVAL, "a work request is no READ or SEND of one piece, or is too long");
	if (pair->posted - pair->polled == pair->depth)
		return misuse(ENOMEM, "a send queue overflows");
	work = &pair->works[pair->posted++ % pair->depth];
	*work = (struct work){
		.id = wr->wr_id,
		.local = *wr->sg_list,
		.remote = { wr->wr.rdma.remote_addr, wr->sg_list->length, wr->wr.rdma.rkey },
		.is_signalled = pair->signals_all || wr->send_flags & IBV_SEND_SIGNALED,
		.is_send = is_send,
	};
	if (is_instant || is_send)
		return 0;
	if (!find_range(pair->shared->domain, work->local, IBV_ACCESS_LOCAL_WRITE))
		misuse(EFAULT, "the local key of a READ does not cover its destination");
	work->due_ns = reserve_link(pair, work->local.length);
	work->turn = own_process()->counters[WAITS] + 1;
	if (work->is_signalled)
		raise_count(OPEN_READS_MAX, count(OPEN_READS, 1));
	return 0;
}

int post_reads(struct ibv_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **bad_wr)
{
	struct pair *pair = (struct pair *)qp;
	struct queue *queue = queue_of(pair);
	int error = check_owner(qp->context);

	*bad_wr = wr;
	if (error)
		return error;
	if (!is_instant && !pair->inbox)
		count(DOORBELLS, 1);
	pthread_mutex_lock(queue->lock);
	for (; wr && !error; wr = wr->next) {
		*bad_wr = wr;
		error = post_read(pair, wr);
	}
	if (pair->inbox)
		run_due_works(pair);
	if (!pair->is_busy && pair->done < pair->posted) {
		pair->is_busy = true;
		pair->next_busy = queue->busy;
		queue->busy = pair;
	}
	schedule_event(queue->cq.channel);
	pthread_mutex_unlock(queue->lock);
	return error;
}
