/* SPDX-License-Identifier: Apache-2.0 */
/* tests/cards/sends.c -- a SEND, from its post through the partner's inbox into a receive. */
#include <linux/futex.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/cards/queues.h"

/* The pairs of this process that have an inbox. Take this lock before that of a queue. */
static pthread_mutex_t receivers_lock = PTHREAD_MUTEX_INITIALIZER;
static struct pair *receivers;
static const struct process *listening;

/* Not by memcpy(), in which ThreadSanitizer would see the bytes but not the inbox's counters. */
static void copy_bytes(volatile char *to, const volatile char *from, uint32_t size_bytes)
{
	while (size_bytes--)
		*to++ = *from++;
}

/* Stands for the card's interrupt. */
static void *listen_for_bell(void *process)
{
	_Atomic uint32_t *bell = &((struct process *)process)->bell;

	for (;;) {
		uint32_t rings = *bell;

		pthread_mutex_lock(&receivers_lock);
		for (struct pair *pair = receivers; pair; pair = pair->next_of_process) {
			pthread_mutex_lock(queue_of(pair)->lock);
			take_arrivals(pair);
			schedule_event(queue_of(pair)->cq.channel);
			pthread_mutex_unlock(queue_of(pair)->lock);
		}
		pthread_mutex_unlock(&receivers_lock);
		syscall(SYS_futex, bell, (long)FUTEX_WAIT, (long)rings, NULL);
	}
	return NULL;
}

static void start_listening(void)
{
	sigset_t all, before;
	pthread_t thread;

	listening = own_process();
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, NULL, listen_for_bell, own_process()))
		give_up("cannot start a thread");
	pthread_detach(thread);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* In turn, so that a sender that is still copying does not meet the inbox's next owner. */
static struct inbox *take_inbox(void)
{
	for (int i = 0; i < INBOXES_MAX; i++) {
		struct inbox *inbox = &network()->inboxes[network()->last_inbox++ % INBOXES_MAX];
		pid_t owner = inbox->owner;

		if ((!owner || kill(owner, 0)) &&
		    atomic_compare_exchange_strong(&inbox->owner, &owner, getpid()))
			return inbox;
	}
	give_up("too many queue pairs that receive; raise INBOXES_MAX");
}

void open_inbox(struct pair *pair)
{
	struct queue *queue = queue_of(pair);

	pair->inbox = take_inbox();
	pair->inbox->pair_number = pair->qp.qp_num;
	pair->inbox->posted = pair->inbox->arrived = 0;
	pair->inbox->wants_bell = true;
	pair->shared->inbox = pair->inbox - network()->inboxes;
	pthread_mutex_lock(&receivers_lock);
	if (listening != own_process())
		start_listening();
	pair->next_of_process = receivers;
	receivers = pair;
	pthread_mutex_unlock(&receivers_lock);
	pthread_mutex_lock(queue->lock);
	pair->next_of_queue = queue->receivers;
	queue->receivers = pair;
	pthread_mutex_unlock(queue->lock);
}

void close_inbox(struct pair *pair)
{
	struct queue *queue = queue_of(pair);
	struct pair **link;

	pthread_mutex_lock(&receivers_lock);
	for (link = &receivers; *link != pair;)
		link = &(*link)->next_of_process;
	*link = pair->next_of_process;
	pthread_mutex_unlock(&receivers_lock);
	pthread_mutex_lock(queue->lock);
	for (link = &queue->receivers; *link != pair;)
		link = &(*link)->next_of_queue;
	*link = pair->next_of_queue;
	pthread_mutex_unlock(queue->lock);
	pair->inbox->pair_number = 0;
	pair->inbox->owner = 0;
}

int post_receives(struct ibv_qp *qp, struct ibv_recv_wr *wr, struct ibv_recv_wr **bad_wr)
{
	struct pair *pair = (struct pair *)qp;
	int error = check_owner(qp->context);

	*bad_wr = wr;
	if (error)
		return error;
	pthread_mutex_lock(queue_of(pair)->lock);
	if (!pair->inbox || qp->state == IBV_QPS_RESET || wr->next || wr->num_sge != 1)
		error = misuse(EINVAL, "a receive is too early, or is not one work of one piece");
	else if (pair->inbox->posted - pair->received == RECEIVES_MAX)
		error = misuse(ENOMEM, "a receive queue overflows");
	else
		pair->receives[pair->inbox->posted++ % RECEIVES_MAX] =
			(struct receive){ wr->wr_id, *wr->sg_list };
	pthread_mutex_unlock(queue_of(pair)->lock);
	return error;
}

/* In the error state, each receive completes without bytes. */
void take_arrivals(struct pair *pair)
{
	struct inbox *inbox = pair->inbox;
	bool is_flushed = pair->qp.state == IBV_QPS_ERR;

	for (; pair->received != (is_flushed ? inbox->posted : inbox->arrived); pair->received++) {
		uint32_t slot = pair->received % RECEIVES_MAX;
		const struct receive *receive = &pair->receives[slot];
		char *to = find_range(pair->shared->domain, receive->local, IBV_ACCESS_LOCAL_WRITE);
		struct completion done = { .id = receive->id, .pair_number = pair->qp.qp_num,
					   .opcode = IBV_WC_RECV };

		if (is_flushed)
			done.status = IBV_WC_WR_FLUSH_ERR;
		else if (!to || inbox->sizes[slot] > receive->local.length)
			done.status = misuse(IBV_WC_LOC_LEN_ERR, "a receive has no room for its SEND");
		else
			copy_bytes(to, inbox->bytes[slot], inbox->sizes[slot]);
		add_completion(queue_of(pair), done);
	}
}

enum ibv_wc_status deliver_send(const struct pair *pair, const struct shared_pair *partner,
				const struct work *work)
{
	struct inbox *inbox = &network()->inboxes[partner->inbox];
	struct process *owner = &network()->processes[partner->process];
	const char *from = find_range(pair->shared->domain, work->local, IBV_ACCESS_LOCAL_WRITE);
	uint32_t arrived = inbox->arrived;

	if (!from || condition_of(own_process(), BROKEN_SENDS))
		return IBV_WC_LOC_PROT_ERR;
	if (inbox->pair_number != pair->shared->partner)
		return IBV_WC_RETRY_EXC_ERR;
	if (arrived == inbox->posted)
		return misuse(IBV_WC_RNR_RETRY_EXC_ERR, "a SEND finds no receive");
	copy_bytes(inbox->bytes[arrived % RECEIVES_MAX], from, work->local.length);
	inbox->sizes[arrived % RECEIVES_MAX] = work->local.length;
	inbox->arrived = arrived + 1;
	count(SENDS, 1);
	if (atomic_exchange(&inbox->wants_bell, false)) {
		owner->bell++;
		syscall(SYS_futex, &owner->bell, (long)FUTEX_WAKE, 1L);
	}
	return IBV_WC_SUCCESS;
}
