// SPDX-License-Identifier: Apache-2.0
#include "tests/cards/regions.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { REMOTE_KEY_BIT = 1 << 30 };

struct region {
	struct ibv_mr mr;
	char *pages;
	int64_t pages_bytes;
	bool is_hidden; /* from forked children */
};

static _Atomic bool hides_regions;

/* As in rdma-core before 51, which hides the regions also where the kernel does not need it. */
int ibv_fork_init(void)
{
	if (!hides_regions && count(REGISTRATIONS, 0))
		return EINVAL;
	hides_regions = true;
	return 0;
}

enum ibv_fork_status ibv_is_fork_initialized(void)
{
	return IBV_FORK_UNNEEDED;
}

struct ibv_pd *ibv_alloc_pd(struct ibv_context *context)
{
	struct domain *domain;

	if (check_usable(context))
		return NULL;
	domain = allocate(sizeof(*domain));
	domain->pd = (struct ibv_pd){ .context = context, .handle = new_number() };
	return &domain->pd;
}

int ibv_dealloc_pd(struct ibv_pd *pd)
{
	if (((struct domain *)pd)->users)
		return misuse(EBUSY, "a protection domain is freed while in use");
	free(pd);
	return 0;
}

/* objd plans its registrations by this limit, so it must hear the one that the cards obey. */
int getrlimit64(__rlimit_resource_t resource, struct rlimit64 *limit)
{
	int result = syscall(SYS_prlimit64, 0, resource, NULL, limit);

	if (resource == RLIMIT_MEMLOCK && !condition_of(own_process(), LIMITS_MEMORY))
		limit->rlim_cur = RLIM64_INFINITY;
	if (resource == RLIMIT_MEMLOCK && condition_of(own_process(), LIMITS_MEMORY) > 1)
		limit->rlim_cur = limit->rlim_max = condition_of(own_process(), LIMITS_MEMORY);
	return result;
}

static int pin(const struct region *region)
{
	struct rlimit64 limit;
	int64_t time_us = condition_of(own_process(), REGISTER_US_PER_MIB) * region->pages_bytes >> 20;

	if (msync(region->pages, region->pages_bytes, MS_ASYNC)) /* fails for unmapped pages */
		return errno = EFAULT;
	getrlimit64(RLIMIT_MEMLOCK, &limit);
	if ((rlim_t)count(PINNED_BYTES, region->pages_bytes) > limit.rlim_cur) {
		count(PINNED_BYTES, -region->pages_bytes);
		return errno = ENOMEM;
	}
	if (time_us)
		usleep(time_us);
	if (region->is_hidden)
		madvise(region->pages, region->pages_bytes, MADV_DONTFORK);
	return 0;
}

static struct shared_region *new_shared_region(void)
{
	for (int i = 0; i < ENTRIES_MAX; i++) {
		uint32_t number = new_number(), unused = 0;
		struct shared_region *entry = &network()->regions[number % ENTRIES_MAX];

		if (atomic_compare_exchange_strong(&entry->number, &unused, number))
			return entry;
	}
	give_up("too many regions; raise ENTRIES_MAX");
}

struct ibv_mr *ibv_reg_mr_iova2(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova,
				unsigned int access)
{
	size_t page = getpagesize(), head = (uintptr_t)addr % page;
	struct region *region = allocate(sizeof(*region));
	struct shared_region *entry;

	region->pages = (char *)addr - head;
	region->pages_bytes = (head + length + page - 1) / page * page;
	region->is_hidden = hides_regions || getenv("RDMAV_FORK_SAFE") || getenv("IBV_FORK_SAFE");
	errno = EINVAL;
	if (!length || check_usable(pd->context) || pin(region)) {
		free(region);
		return NULL;
	}
	entry = new_shared_region();
	entry->domain = pd->handle;
	entry->access = access;
	entry->iova = iova;
	entry->size_bytes = length;
	entry->start = addr;
	region->mr = (struct ibv_mr){ .context = pd->context, .pd = pd, .addr = addr, .length = length,
				      .lkey = entry->number, .rkey = entry->number | REMOTE_KEY_BIT };
	((struct domain *)pd)->users++;
	count(REGISTRATIONS, 1);
	count(REGISTERED_BYTES, length);
	if (access & IBV_ACCESS_RELAXED_ORDERING)
		count(RELAXED_BYTES, length);
	return &region->mr;
}

struct ibv_mr *(ibv_reg_mr)(struct ibv_pd *pd, void *addr, size_t length, int access)
{
	return ibv_reg_mr_iova2(pd, addr, length, (uintptr_t)addr, access);
}

int ibv_dereg_mr(struct ibv_mr *mr)
{
	struct region *region = (struct region *)mr;

	if (check_owner(mr->context))
		return errno;
	network()->regions[mr->lkey % ENTRIES_MAX].number = 0;
	if (region->is_hidden)
		madvise(region->pages, region->pages_bytes, MADV_DOFORK);
	count(PINNED_BYTES, -region->pages_bytes);
	((struct domain *)mr->pd)->users--;
	free(region);
	return 0;
}

char *find_range(uint32_t domain, struct ibv_sge range, uint32_t access)
{
	uint32_t number = range.lkey ^ (access == IBV_ACCESS_REMOTE_READ ? REMOTE_KEY_BIT : 0);
	const struct shared_region *entry = &network()->regions[number % ENTRIES_MAX];
	uint64_t offset = range.addr - entry->iova;

	if (!number || entry->number != number || entry->domain != domain || !(entry->access & access))
		return NULL;
	if (offset > entry->size_bytes || range.length > entry->size_bytes - offset)
		return NULL;
	return entry->start + offset;
}
