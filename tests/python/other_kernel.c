// SPDX-License-Identifier: Apache-2.0
/*
 * A preloaded library that answers as another kernel would.
 *
 *   OBJ_TEST_PAGE_BYTES  Pages have this size: mappings begin at its multiples, and the calls that
 *                        take pages refuse any other address or offset.
 *   OBJ_TEST_OLD_KERNEL  The system calls, seals and advice that Linux 4.18 lacks fail as they do there.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name,performance-no-int-to-ptr) */
static uintptr_t page_bytes(void)
{
	const char *text = getenv("OBJ_TEST_PAGE_BYTES");

	return text ? strtoul(text, NULL, 10) : 4096;
}

static int is_misplaced(uintptr_t address)
{
	if (address % page_bytes() == 0)
		return 0;
	errno = EINVAL;
	return 1;
}

static size_t whole_pages(size_t size)
{
	return (size + page_bytes() - 1) / page_bytes() * page_bytes();
}

int getpagesize(void)
{
	return (int)page_bytes();
}

long sysconf(int name)
{
	long (*real)(int);

	if (name == _SC_PAGESIZE)
		return getpagesize();
	*(void **)&real = dlsym(RTLD_NEXT, "sysconf");
	return real(name);
}

void *mmap64(void *wanted, size_t size, int protection, int flags, int fd, off64_t offset)
{
	uintptr_t start = (uintptr_t)wanted;

	if (is_misplaced((uintptr_t)offset) || ((flags & MAP_FIXED) && is_misplaced(start)))
		return MAP_FAILED;
	if (!(flags & (MAP_FIXED | MAP_HUGETLB))) {
		const long room = syscall(SYS_mmap, NULL, whole_pages(size) + page_bytes(), PROT_NONE,
					  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

		if (room == -1)
			return MAP_FAILED;
		start = whole_pages((size_t)room);
		flags |= MAP_FIXED;
	}
	return (void *)syscall(SYS_mmap, start, size, protection, flags, fd, offset);
}

int munmap(void *start, size_t size)
{
	return is_misplaced((uintptr_t)start) ? -1 : (int)syscall(SYS_munmap, start, size);
}

int madvise(void *start, size_t size, int advice)
{
	return is_misplaced((uintptr_t)start) ? -1 : (int)syscall(SYS_madvise, start, size, advice);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name,performance-no-int-to-ptr) */

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define UNLESS(test, value, skip) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, 0, skip)
#define FAIL(number) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (number))
#define ALLOW BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)

__attribute__((constructor)) static void become_old_kernel(void)
{
	enum { FIRST_NEW_CALL = 424, FIRST_NEW_ADVICE = 20, FUTURE_WRITE = 0x10 };
	struct sock_filter steps[] = {
		LOAD(nr),
		UNLESS(BPF_JGE, FIRST_NEW_CALL, 1), FAIL(ENOSYS),
		UNLESS(BPF_JEQ, SYS_madvise, 4),
		LOAD(args[2]), UNLESS(BPF_JGE, FIRST_NEW_ADVICE, 1), FAIL(EINVAL), ALLOW,
		UNLESS(BPF_JEQ, SYS_fcntl, 5),
		LOAD(args[1]), UNLESS(BPF_JEQ, F_ADD_SEALS, 3),
		LOAD(args[2]), UNLESS(BPF_JSET, FUTURE_WRITE, 1), FAIL(EINVAL),
		ALLOW,
	};
	const struct sock_fprog filter = { sizeof(steps) / sizeof(steps[0]), steps };

	if (!getenv("OBJ_TEST_OLD_KERNEL"))
		return;
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter))
		abort();
}
