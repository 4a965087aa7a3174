# SPDX-License-Identifier: Apache-2.0
executable('named_puts', 'named_puts.c', dependencies: obj_dep)
