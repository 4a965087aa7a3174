// SPDX-License-Identifier: Apache-2.0
/* tests/cards/completions.c -- completion queues, and their channels, each of which is a timer. */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "tests/cards/queues.h"

enum { NS_PER_S = 1000000000 };

struct channel {
	struct ibv_comp_channel base;
	pthread_mutex_t lock;
	struct queue *queues;
	int64_t timer_ns;
};

int64_t now_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static int64_t next_event_ns(const struct queue *queue)
{
	int64_t first_ns = queue->events ? 1 : NEVER;

	for (const struct pair *pair = queue->busy; pair && queue->is_armed; pair = pair->next_busy) {
		int64_t due_ns = 1;

		for (uint64_t i = pair->done; i < pair->posted; i++) {
			const struct work *work = &pair->works[i % pair->depth];

			if (work->due_ns > due_ns)
				due_ns = work->due_ns;
			if (work->is_signalled)
				break;
		}
		if (due_ns < first_ns)
			first_ns = due_ns;
	}
	return first_ns;
}

void schedule_event(struct ibv_comp_channel *base)
{
	struct channel *channel = (struct channel *)base;
	struct itimerspec timer = { 0 };
	int64_t first_ns = NEVER;

	if (!channel)
		return;
	for (const struct queue *queue = channel->queues; queue; queue = queue->next) {
		int64_t event_ns = next_event_ns(queue);

		if (event_ns < first_ns)
			first_ns = event_ns;
	}
	if (first_ns == channel->timer_ns)
		return;
	channel->timer_ns = first_ns;
	if (first_ns != NEVER)
		timer.it_value = (struct timespec){ first_ns / NS_PER_S, first_ns % NS_PER_S };
	timerfd_settime(base->fd, TFD_TIMER_ABSTIME, &timer, NULL);
}

struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *context)
{
	int fd = check_usable(context) ? -1 : timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	struct channel *channel;

	if (fd < 0)
		return NULL;
	channel = allocate(sizeof(*channel));
	channel->base = (struct ibv_comp_channel){ .context = context, .fd = fd };
	channel->timer_ns = NEVER;
	pthread_mutex_init(&channel->lock, NULL);
	return &channel->base;
}

int ibv_destroy_comp_channel(struct ibv_comp_channel *channel)
{
	if (((struct channel *)channel)->queues)
		return misuse(EBUSY, "a completion channel is destroyed before its queues");
	close(channel->fd);
	free(channel);
	return 0;
}

/* If a READ has to be retried, its event comes without a completion, which verbs allows. */
static struct queue *take_event(struct channel *channel)
{
	struct queue *queue;

	pthread_mutex_lock(&channel->lock);
	queue = channel->queues;
	while (queue && next_event_ns(queue) > now_ns())
		queue = queue->next;
	if (queue) {
		if (queue->events)
			queue->events--;
		else
			queue->is_armed = false;
		queue->unacknowledged++;
	}
	schedule_event(&channel->base);
	pthread_mutex_unlock(&channel->lock);
	return queue;
}

int ibv_get_cq_event(struct ibv_comp_channel *channel, struct ibv_cq **cq, void **cq_context)
{
	struct pollfd readable = { .fd = channel->fd, .events = POLLIN };
	struct queue *queue;

	while (!(queue = take_event((struct channel *)channel))) {
		errno = EAGAIN;
		if (fcntl(channel->fd, F_GETFL) & O_NONBLOCK || poll(&readable, 1, -1) < 0)
			return -1;
	}
	*cq = &queue->cq;
	*cq_context = queue->cq.cq_context;
	return 0;
}

void ibv_ack_cq_events(struct ibv_cq *cq, unsigned int nevents)
{
	struct queue *queue = (struct queue *)cq;

	pthread_mutex_lock(queue->lock);
	queue->unacknowledged -= nevents;
	pthread_mutex_unlock(queue->lock);
}

struct ibv_cq *ibv_create_cq(struct ibv_context *context, int cqe, void *cq_context,
			     struct ibv_comp_channel *base, int comp_vector)
{
	struct channel *channel = (struct channel *)base;
	struct queue *queue;

	errno = EINVAL;
	if (cqe < 1 || cqe > COMPLETIONS_MAX || comp_vector || check_usable(context))
		return NULL;
	queue = allocate(sizeof(*queue));
	queue->cq = (struct ibv_cq){ .context = context, .channel = base, .cq_context = cq_context,
				     .cqe = cqe, .mutex = PTHREAD_MUTEX_INITIALIZER };
	queue->ring = allocate(cqe * sizeof(*queue->ring));
	queue->lock = channel ? &channel->lock : &queue->cq.mutex;
	if (channel) {
		pthread_mutex_lock(queue->lock);
		queue->next = channel->queues;
		channel->queues = queue;
		pthread_mutex_unlock(queue->lock);
	}
	return &queue->cq;
}

int ibv_destroy_cq(struct ibv_cq *cq)
{
	struct queue *queue = (struct queue *)cq;

	if (check_owner(cq->context))
		return errno;
	if (queue->users || queue->unacknowledged)
		return misuse(EBUSY, "a completion queue is destroyed with queue pairs or open events");
	if (cq->channel) {
		struct queue **link = &((struct channel *)cq->channel)->queues;

		pthread_mutex_lock(queue->lock);
		while (*link != queue)
			link = &(*link)->next;
		*link = queue->next;
		schedule_event(cq->channel);
		pthread_mutex_unlock(queue->lock);
	}
	free(queue->ring);
	free(queue);
	return 0;
}

void add_completion(struct queue *queue, struct completion completion)
{
	if (queue->added - queue->polled < (uint64_t)queue->cq.cqe)
		queue->ring[queue->added++ % queue->cq.cqe] = completion;
	else if (!queue->has_overrun)
		queue->has_overrun = misuse(EOVERFLOW, "a completion queue overruns");
	queue->events += queue->is_armed;
	queue->is_armed = false;
}

void advance_queue(struct queue *queue)
{
	if (!queue->busy && !queue->receivers)
		return;
	for (struct pair **link = &queue->busy; *link;) {
		struct pair *pair = *link;

		run_due_works(pair);
		pair->is_busy = pair->done < pair->posted;
		if (pair->is_busy)
			link = &pair->next_busy;
		else
			*link = pair->next_busy;
	}
	for (struct pair *pair = queue->receivers; pair; pair = pair->next_of_queue)
		take_arrivals(pair);
	schedule_event(queue->cq.channel);
}

static int poll_queue(struct ibv_cq *cq, int room, struct ibv_wc *out)
{
	struct queue *queue = (struct queue *)cq;
	int taken = 0;

	if (check_owner(cq->context))
		return -1;
	pthread_mutex_lock(queue->lock);
	advance_queue(queue);
	while (taken < room && queue->polled < queue->added) {
		const struct completion *next = &queue->ring[queue->polled++ % cq->cqe];

		if (next->pair)
			release_works(next->pair, next->position + 1);
		out[taken++] = (struct ibv_wc){ .wr_id = next->id, .status = next->status,
						.opcode = next->opcode, .qp_num = next->pair_number };
	}
	if (queue->has_overrun)
		taken = -1;
	pthread_mutex_unlock(queue->lock);
	return taken;
}

/* What is due completes first and causes no event, so a caller that does not poll again hangs. */
static int arm_queue(struct ibv_cq *cq, int solicited_only)
{
	struct queue *queue = (struct queue *)cq;

	pthread_mutex_lock(queue->lock);
	for (struct pair *pair = queue->receivers; pair; pair = pair->next_of_queue)
		pair->inbox->wants_bell = true;
	advance_queue(queue);
	queue->is_armed = !solicited_only;
	schedule_event(cq->channel);
	pthread_mutex_unlock(queue->lock);
	return 0;
}

const struct ibv_context_ops queue_operations = {
	.poll_cq = poll_queue,
	.req_notify_cq = arm_queue,
	.post_send = post_reads,
	.post_recv = post_receives,
};
