/* SPDX-License-Identifier: Apache-2.0 */
/* tests/cards/devices.h -- an open mock card. */
#pragma once

#include <limits.h>

#include "tests/cards/network.h"

#pragma GCC visibility push(hidden)

/* As on ConnectX cards. */
enum { WORKS_MAX = 1 << 15, COMPLETIONS_MAX = 1 << 22, READS_MAX = 16, READ_BYTES_MAX = 1 << 30 };

struct device {
	struct ibv_context context;
	struct process *owner;
	uint32_t card, removals;
	char events_path[PATH_MAX];
};

static inline struct device *device_of(struct ibv_context *context)
{
	return (struct device *)context;
}

/* These return 0, or set errno and return it. A forked child must leave its parent's objects alone. */
int check_owner(struct ibv_context *context);
int check_usable(struct ibv_context *context);

/* Zeroed, and on cache lines of its own. */
void *allocate(size_t size_bytes);

#pragma GCC visibility pop
