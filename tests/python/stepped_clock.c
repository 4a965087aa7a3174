// SPDX-License-Identifier: Apache-2.0
/*
 * A preloaded library that moves the wall clock of a program by the seconds in the file
 * OBJ_TEST_CLOCK_STEP, as it is when the program starts.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long step_s;

__attribute__((constructor)) static void read_step(void)
{
	const char *path = getenv("OBJ_TEST_CLOCK_STEP");
	FILE *file = path ? fopen(path, "re") : NULL;
	char text[32];

	if (!file)
		return;
	if (fgets(text, sizeof(text), file))
		step_s = strtol(text, NULL, 10);
	(void)fclose(file);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t clock, struct timespec *now)
{
	if (syscall(SYS_clock_gettime, clock, now) != 0)
		return -1;
	if (clock == CLOCK_REALTIME)
		now->tv_sec += step_s;
	return 0;
}
