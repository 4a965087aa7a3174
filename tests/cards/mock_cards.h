/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tests/cards/mock_cards.h -- what a test can ask of the mock RoCE cards, and do to them.
 *
 * libmock_cards.so replaces libibverbs in every process below tests/cards/on-cards. A program that
 * links it and runs without that script has cards of its own, without events.
 *
 * The cards do RDMA READ on reliable connected queue pairs. The reader copies
 * the bytes out of the holder's process when it polls, arms or stops its queue. That is the latest
 * moment that a card could choose, and it works while the holder is stopped. A READ whose partner is
 * gone fails after the queue pair's retries.
 *
 * They also do SENDs of up to 2 KiB, which arrive during their post, whatever the delays below.
 * One that finds no receive is a misuse. A process with receives has a thread that wakes it.
 *
 * Unlike real cards, they pin no pages and ignore firewalls and shaped links. Both processes must
 * have the same user and the same namespace of process ids.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/*
 * A counter of a process since its last exec, or with pid 0 the sum over all, dead ones included.
 * An unknown name ends the program.
 *
 *   bytes, reads, doorbells   what it has read, and its ibv_post_send()s of READs
 *   failed_reads              without those that were only flushed
 *   open_reads, open_reads_max  signalled READs whose completions it has not polled
 *   waits                     its longest chain of READs, each posted after the last had completed
 *   registered_bytes, relaxed_bytes, registrations   all that it has ever registered
 *   pinned_bytes, devices, pairs   what it has now
 *   pairs_made, sends
 *   routes                    its queue pairs that have got a partner
 *   traffic_classes, service_levels   the sums over those
 */
int64_t mock_cards_count(pid_t pid, const char *name);
int64_t mock_cards_bytes(pid_t pid, int card);

/*
 * Sets a condition for a process that has used a card, or with pid 0 for all. 0 is the default.
 *
 *   delay_us              before each READ by or from the process completes
 *   us_per_mib            further time of such READs, one after another on a queue pair
 *   register_us_per_mib   the time that a registration takes
 *   pair_us               the time that making a queue pair takes
 *   foreign_gids          1: the GIDs are another network namespace's, so no queue pair connects
 *   broken_sends          1: each SEND of the process fails, and so its queue pair
 *   limits_memory         1: registrations obey RLIMIT_MEMLOCK, also those of root; otherwise
 *                         getrlimit() shows no such limit, and only prlimit() does;
 *                         above 1: that is the limit in bytes
 *   silent                a bit for each card that loses all packets
 *   down                  a bit for each card whose port is down; a change causes an event
 *   removed               a bit for each card that is gone, only with pid 0; its users get
 *                         IBV_EVENT_DEVICE_FATAL, and must open it anew after its return
 */
void mock_cards_set(pid_t pid, const char *name, int64_t value);

/*
 * For benchmarks: this process's READs need no partner, are neither checked nor counted, and copy
 * from its own memory. Those of more than `copied_bytes_max` copy nothing.
 */
void mock_cards_make_instant(uint32_t copied_bytes_max);

#ifdef __cplusplus
}
#endif
