#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The clients of an old release work with today's objd, over TCP and over verbs on mock cards.
# Daemons of 0.1 are refused with the cause.
# Run by ci/tiers/39-compat from the root of the project.
# Usage: old_release.sh RELEASE ITS_SOURCE ITS_PREFIX TODAYS_BUILD
set -euo pipefail
. ci/steps/private_objd.sh
release=$1 source=$(realpath "$2") prefix=$(realpath "$3") build=$(realpath "$4")
scratch=$(mktemp -d)
trap 'stop_objd || true; rm -rf "$scratch"' EXIT
export PYTHONDONTWRITEBYTECODE=1 PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
failures=0

# check NAME COMMAND...
check() {
  local name=$release/$1 outcome=pass
  shift
  echo "== $name"
  "$@" || { outcome=fail; failures=$((failures + 1)); }
  echo "$outcome $name" >> "${CI_RESULTS:-/dev/stdout}"
}

# check_python NAME NAME_IN_TWO_NODES_TXT ARGUMENT...: pytest, and again over verbs if the test has two nodes.
check_python() {
  local name=$1 listed=$2 run=$tests/../transports/run
  local pytest=(/usr/bin/python3 -m pytest -q -p no:cacheprovider "${@:3}")
  if [ "$listed" = python/tcp_warning ]; then
    check "$name" "$tests/../cards/on-cards" "${pytest[@]}"
    return
  fi
  check "$name" "${pytest[@]}"
  # Of the tests of scopes in 0.1, only one that is left out has two nodes.
  if [ "$release:$listed" = 0.1:python/scopes ]; then return; fi
  # Old tests of other kernels replace LD_PRELOAD, and so lose the cards. An old example asks for TCP.
  if [ "$listed" != python/kernels ] && "$run" lists "$listed"; then
    PYTHONPATH=$PYTHONPATH:$tests check "cards:$name" "$run" one "$listed" "${pytest[@]}" -p over_verbs \
      --deselect tests/python/losses_test.py::test_the_example_loses_a_node_and_finishes
  fi
}

if [ "$release" = 0.1 ]; then PYTHONPATH=tests check daemons python3 tests/compat/daemons_test.py "$prefix/bin" "$build"; fi

# The old installation, in which only the daemons are today's.
mixed=$scratch/mixed
cp -a "$prefix" "$mixed"
for daemon in objd objdir; do ln -sf "$build/tools/$daemon/$daemon" "$mixed/bin/$daemon"; done
PATH=$mixed/bin:$PATH
PYTHONPATH=$(find "$mixed" -type d -name '*-packages')
LD_LIBRARY_PATH=$(dirname "$(find "$mixed" -name libobj.so)")
export PYTHONPATH LD_LIBRARY_PATH
tests=$PWD/tests/compat
cd "$source"

start_objd objd "$scratch" --config /dev/null --object-store-memory 64M
for example in examples/*.c; do
  cc -std=c11 "$example" -o "$scratch/example" -I "$mixed/include" -L "$LD_LIBRARY_PATH" -lobj
  check "$example" "$scratch/example"
done
check examples/put_get.py python3 examples/put_get.py
stop_objd
unset OBJD_SOCKET

# An installed package finds objd without PATH, so this test fails with any daemon.
left_out='not a_missing_program'
# Before 0.3, this one expects a stop to lose an object, which the node now hands on.
left_out+=' and not stops_with_objects_in_memory_leaves_and_they_are_lost'
# In 0.4, this one also counts the first messages of a new node, and so fails with its own daemon too.
left_out+=' and not reads_that_wait_do_not_poll_the_directory'
# Before 0.5, this one adds up the sizes of the spill files, not the blocks that they take on the disk.
left_out+=' and not spill_capacity_evicts_cache_records_and_then_refuses_puts'
if [ "$release" = 0.1 ]; then
  OBJ_TODAYS_BUILD=$build PYTHONPATH=$PYTHONPATH:$source/tests/python \
    check_python restart python/restart "$tests/first_clients_test.py"
  # This one expects one node of two to free the scope of the other, which needs a majority.
  left_out+=' and not counts_until_that_node_is_lost'
else
  export OTHER_KERNEL=$scratch/other_kernel.so
  cc -D_GNU_SOURCE -shared -fPIC tests/python/other_kernel.c -o "$OTHER_KERNEL"
fi
for test in tests/python/*_test.py; do
  check_python "$test" "python/$(basename "$test" _test.py)" "$test" -k "$left_out"
done
[ "$failures" -eq 0 ]
