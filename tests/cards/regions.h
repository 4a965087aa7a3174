/* SPDX-License-Identifier: Apache-2.0 */
/* tests/cards/regions.h -- the protection domains and registered memory of the mock cards. */
#pragma once

#include "tests/cards/devices.h"

#pragma GCC visibility push(hidden)

struct domain {
	struct ibv_pd pd; /* its handle is unique among all processes */
	_Atomic int users;
};

/*
 * Where the range is in its owner's memory. Null: the key does not allow `access` to all of it.
 * A local key never serves for IBV_ACCESS_REMOTE_READ, nor a remote key for anything else.
 */
char *find_range(uint32_t domain, struct ibv_sge range, uint32_t access);

#pragma GCC visibility pop
