/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A library for LD_PRELOAD that is busy before main(), as UCX's FUSE module is. It acts in the
 * program EARLY_PROGRAM, on the words in EARLY_HABITS:
 *
 *   thread    starts a thread
 *   unblocks  clears the signal mask before that
 *   ignores   ignores SIGTERM and SIGCHLD
 *   file      opens /dev/full without close-on-exec
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void *idle(void *unused)
{
	for (;;)
		pause();
	return unused;
}

__attribute__((constructor)) static void begin(void)
{
	const char *program = getenv("EARLY_PROGRAM");
	const char *habits = getenv("EARLY_HABITS");
	pthread_t thread;
	sigset_t none;

	if (!program || !habits || strcmp(program, program_invocation_short_name) != 0)
		return;
	sigemptyset(&none);
	if (strstr(habits, "unblocks"))
		pthread_sigmask(SIG_SETMASK, &none, NULL);
	if (strstr(habits, "thread") && pthread_create(&thread, NULL, idle, NULL) != 0)
		abort();
	if (strstr(habits, "ignores")) {
		signal(SIGTERM, SIG_IGN);
		signal(SIGCHLD, SIG_IGN);
	}
	if (strstr(habits, "file") && open("/dev/full", O_RDWR) < 0)
		abort();
}
