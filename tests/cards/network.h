/* SPDX-License-Identifier: Apache-2.0 */
/* tests/cards/network.h -- the state that all processes on the mock cards share, in a sparse file. */
#pragma once

#include <infiniband/verbs.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "tests/cards/mock_cards.h"

#pragma GCC visibility push(hidden)

enum { CARDS_MAX = 16, PROCESSES_MAX = 1 << 14, ENTRIES_MAX = 1 << 17 };
enum { INBOXES_MAX = 1024, RECEIVES_MAX = 32, SEND_BYTES_MAX = 2048 };

enum counter {
	BYTES, READS, DOORBELLS, FAILED_READS, OPEN_READS, OPEN_READS_MAX, WAITS, REGISTERED_BYTES,
	RELAXED_BYTES, REGISTRATIONS, PINNED_BYTES, DEVICES, PAIRS, PAIRS_MADE, SENDS,
	ROUTES, TRAFFIC_CLASSES, SERVICE_LEVELS, COUNTERS
};

enum condition {
	DELAY_US, US_PER_MIB, REGISTER_US_PER_MIB, LIMITS_MEMORY, SILENT, DOWN, REMOVED, PAIR_US,
	FOREIGN_GIDS, BROKEN_SENDS, CONDITIONS
};

/* A process between two execs. It lives as long as its memory has `token` at `token_address`. */
struct process {
	_Atomic pid_t pid;
	_Atomic uint32_t bell; /* a futex: a SEND has come for a queue that is armed */
	uint64_t token;
	void *token_address;
	_Atomic int64_t conditions[CONDITIONS], counters[COUNTERS], card_bytes[CARDS_MAX];
};

/* The next two are at their number modulo ENTRIES_MAX, and valid while they show that number. */
struct shared_region {
	_Atomic uint32_t number;
	uint32_t domain, access;
	uint64_t iova, size_bytes;
	char *start;
};

struct shared_pair {
	_Atomic uint32_t number;
	_Atomic bool is_receiving; /* set after all below */
	uint32_t process, card, removals, domain, access, partner, packet_number, reads_max, inbox;
	union ibv_gid gid;
};

/* The SENDs that have reached a queue pair, until its process copies them into their receives. */
struct inbox {
	_Atomic pid_t owner; /* 0: free */
	_Atomic uint32_t pair_number, posted, arrived;
	_Atomic bool wants_bell;
	uint32_t sizes[RECEIVES_MAX];
	char bytes[RECEIVES_MAX][SEND_BYTES_MAX];
};

struct network {
	_Atomic uint32_t last_process, last_number, last_inbox;
	_Atomic uint32_t removals[CARDS_MAX];
	struct process processes[PROCESSES_MAX]; /* the first holds the conditions of all */
	struct shared_region regions[ENTRIES_MAX];
	struct shared_pair pairs[ENTRIES_MAX];
	struct inbox inboxes[INBOXES_MAX];
};

struct network *network(void);
/* Holds the file, and a folder for each card. Null: the cards are this process's own. */
const char *network_folder(void);
struct process *own_process(void);
/* Never 0, and within the 24 bits of a queue pair's number. */
uint32_t new_number(void);

int64_t condition_of(const struct process *process, enum condition which);
bool card_is(const struct process *process, uint32_t card, enum condition which);
int64_t count(enum counter which, int64_t more);
void raise_count(enum counter which, int64_t least);

/* Notes a fault of the calling program, for which on-cards fails. Sets errno and returns it. */
int misuse(int error, const char *what);
_Noreturn void give_up(const char *what);

#pragma GCC visibility pop
