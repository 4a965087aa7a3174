# SPDX-License-Identifier: Apache-2.0
executable('direct_client', 'direct_client.c', dependencies: obj_dep)
executable('piped_reader', 'piped_reader.c', dependencies: obj_dep)
