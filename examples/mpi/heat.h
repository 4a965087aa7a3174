/* SPDX-License-Identifier: Apache-2.0 */
/*
 * examples/mpi/heat.h -- what simulation.c and analysis.c agree on.
 *
 * Heat spreads along a ring of cells, of which each rank has one slab. The objects are:
 *
 *   heat/ranks/0/0       the number of ranks, as an int
 *   heat/slab/STEP/RANK  the rank's cells after STEP steps
 *   heat/seen/STEP/0     the analysis has read that step: 1 if it was right, as an int
 */
#ifndef HEAT_H
#define HEAT_H

#include <obj/obj.h>

#include <stdio.h>

enum { SLAB_CELLS = 64 * 1024, STEPS = 20, TIMEOUT_MS = 120 * 1000 };

static inline struct obj_id heat_id(const char *kind, int step, int rank)
{
	struct obj_id id;
	char name[64];

	snprintf(name, sizeof(name), "heat/%s/%d/%d", kind, step, rank);
	obj_id_from_name(name, &id);
	return id;
}

static inline int64_t initial_heat(int64_t cell)
{
	return cell % 1024 < 100 ? 1000000 : 0;
}

/* In whole numbers, so that the total stays exactly the same. */
static inline int64_t next_heat(int64_t left, int64_t own, int64_t right)
{
	return own + (left - own) / 4 + (right - own) / 4;
}

#endif
