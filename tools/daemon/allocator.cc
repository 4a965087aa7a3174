// SPDX-License-Identifier: Apache-2.0
// tools/daemon/allocator.cc -- gives a program mimalloc's new and delete. Debian's library replaces
// them by itself, but conda-forge's replaces nothing, so the linker would drop it.
#include <mimalloc-new-delete.h>
