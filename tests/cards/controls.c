// SPDX-License-Identifier: Apache-2.0
/* tests/cards/controls.c -- the counters and conditions of mock_cards.h. */
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/cards/network.h"

static const char *const counter_names[COUNTERS] = {
	"bytes", "reads", "doorbells", "failed_reads", "open_reads", "open_reads_max", "waits",
	"registered_bytes", "relaxed_bytes", "registrations", "pinned_bytes", "devices", "pairs",
	"pairs_made", "sends", "routes", "traffic_classes", "service_levels",
};

static const char *const condition_names[CONDITIONS] = {
	"delay_us", "us_per_mib", "register_us_per_mib", "limits_memory", "silent", "down", "removed",
	"pair_us", "foreign_gids", "broken_sends",
};

static int index_of(const char *name, const char *const *names, int size)
{
	for (int i = 0; i < size; i++)
		if (!strcmp(name, names[i]))
			return i;
	give_up("mock_cards.h has no counter or condition of that name");
}

static struct process *process_of(pid_t pid)
{
	if (pid == getpid())
		return own_process();
	for (uint32_t i = network()->last_process; i > 0; i--)
		if (network()->processes[i].pid == pid)
			return &network()->processes[i];
	return NULL;
}

static int64_t sum_of(pid_t pid, bool is_card, int index)
{
	const struct process *only = pid ? process_of(pid) : NULL;
	int64_t sum = 0;

	for (uint32_t i = network()->last_process; i > 0; i--) {
		const struct process *each = &network()->processes[i];

		if (!pid || each == only)
			sum += is_card ? each->card_bytes[index] : each->counters[index];
	}
	return sum;
}

int64_t mock_cards_count(pid_t pid, const char *name)
{
	return sum_of(pid, false, index_of(name, counter_names, COUNTERS));
}

int64_t mock_cards_bytes(pid_t pid, int card)
{
	return sum_of(pid, true, card);
}

/* Each open device reads its events from a named pipe; see open_events(). */
static void send_event(pid_t pid, int card, unsigned char event)
{
	char pattern[PATH_MAX];
	glob_t pipes;

	snprintf(pattern, sizeof(pattern), "%s/mock%d/events.*", network_folder(), card);
	if (glob(pattern, 0, NULL, &pipes))
		return;
	for (size_t i = 0; i < pipes.gl_pathc; i++) {
		const char *path = pipes.gl_pathv[i];
		int fd;

		if (pid && pid != atoi(strrchr(path, '.') + 1))
			continue;
		fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (write(fd, &event, 1) != 1)
			give_up("cannot send an event");
		close(fd);
	}
	globfree(&pipes);
}

static void set_presence(int card, bool is_present)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/mock%d/present", network_folder(), card);
	if (is_present ? mkdir(path, 0755) : rmdir(path))
		give_up("cannot add or remove that card");
	if (is_present)
		return;
	network()->removals[card]++;
	send_event(0, card, IBV_EVENT_DEVICE_FATAL);
}

void mock_cards_set(pid_t pid, const char *name, int64_t value)
{
	int which = index_of(name, condition_names, CONDITIONS);
	struct process *process = pid ? process_of(pid) : network()->processes;
	int64_t changed;

	if (!process)
		give_up("that process has not used a card");
	if (which == REMOVED && pid)
		give_up("a card can only be removed for all processes");
	if ((which == REMOVED || which == DOWN) && !network_folder())
		give_up("events need on-cards");
	changed = atomic_exchange(&process->conditions[which], value) ^ value;
	for (int card = 0; card < CARDS_MAX; card++) {
		bool is_set = value >> card & 1;

		if (!(changed >> card & 1))
			continue;
		if (which == DOWN)
			send_event(pid, card, is_set ? IBV_EVENT_PORT_ERR : IBV_EVENT_PORT_ACTIVE);
		else if (which == REMOVED)
			set_presence(card, !is_set);
	}
}
