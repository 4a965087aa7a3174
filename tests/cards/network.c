// SPDX-License-Identifier: Apache-2.0
#include "tests/cards/network.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <unistd.h>

static struct network *shared;
static const char *shared_folder;
static struct process *_Atomic self;
static pthread_mutex_t self_lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t own_token;

void give_up(const char *what)
{
	fprintf(stderr, "mock cards: %s (last error: %s)\n", what, strerror(errno));
	abort();
}

static int open_shared(const char *name, int flags)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", shared_folder, name);
	return open(path, flags | O_CLOEXEC);
}

int misuse(int error, const char *what)
{
	int fd = network_folder() ? open_shared("misuses", O_WRONLY | O_APPEND) : -1;

	if (fd < 0)
		give_up(what);
	dprintf(fd, "%s[%d]: %s\n", program_invocation_short_name, getpid(), what);
	close(fd);
	return errno = error;
}

static void forget_parent(void)
{
	self = NULL;
	self_lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

static void map_network(void)
{
	const char *folder = getenv("OBJ_CARDS_FOLDER");
	int fd = -1;

	if (folder) {
		shared_folder = strdup(folder);
		fd = open_shared("network", O_RDWR);
		if (fd < 0 || lseek(fd, 0, SEEK_END) < (off_t)sizeof(*shared))
			give_up("OBJ_CARDS_FOLDER is not the folder of a running on-cards");
	}
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE,
		      MAP_SHARED | (folder ? 0 : MAP_ANONYMOUS), fd, 0);
	if (shared == MAP_FAILED)
		give_up("cannot map the shared state");
	if (folder)
		close(fd);
	pthread_atfork(NULL, NULL, forget_parent);
}

struct network *network(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, map_network);
	return shared;
}

const char *network_folder(void)
{
	network();
	return shared_folder;
}

static struct process *new_process(void)
{
	uint32_t index = ++network()->last_process;
	struct process *process;

	if (index >= PROCESSES_MAX)
		give_up("too many processes; raise PROCESSES_MAX");
	if (getrandom(&own_token, sizeof(own_token), 0) < 0)
		give_up("no random number");
	/* Yama lets only ancestors read a process's memory. Without Yama this call fails. */
	prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY, 0, 0, 0);
	process = &shared->processes[index];
	process->token = own_token;
	process->token_address = &own_token;
	process->pid = getpid();
	return process;
}

struct process *own_process(void)
{
	if (!self) {
		pthread_mutex_lock(&self_lock);
		if (!self)
			self = new_process();
		pthread_mutex_unlock(&self_lock);
	}
	return self;
}

uint32_t new_number(void)
{
	return network()->last_number++ % 0xfffff0 + 2;
}

int64_t condition_of(const struct process *process, enum condition which)
{
	int64_t own = process->conditions[which];

	return own ? own : shared->processes[0].conditions[which];
}

bool card_is(const struct process *process, uint32_t card, enum condition which)
{
	return (process->conditions[which] | shared->processes[0].conditions[which]) >> card & 1;
}

int64_t count(enum counter which, int64_t more)
{
	return own_process()->counters[which] += more;
}

void raise_count(enum counter which, int64_t least)
{
	_Atomic int64_t *counter = &own_process()->counters[which];
	int64_t seen = *counter;

	while (seen < least && !atomic_compare_exchange_weak(counter, &seen, least))
		;
}
