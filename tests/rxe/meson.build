# SPDX-License-Identifier: Apache-2.0
# What the guests of ci/rxe promise, by programs of others; the project's own tests of verbs are elsewhere.
# Suite rxe: in User-Mode Linux; rxe_cross: in QEMU as well; rxe_wire: with two devices. See docs/internals/rxe.md.
test('rxe/device', files('device_test.sh'), suite: ['rxe', 'rxe_cross'], timeout: 120)
test('rxe/wire', files('wire_test.sh'), suite: 'rxe_wire', timeout: 120)
