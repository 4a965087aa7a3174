# SPDX-License-Identifier: Apache-2.0
# tests/tools/with_objd.sh -- for tests of objctl on real daemons: a folder of their own, and an end that
# leaves nothing behind. Sourced by *_test.sh, whose arguments are OBJD OBJCTL.
# shellcheck shell=bash
set -euo pipefail
# shellcheck source=ci/steps/private_objd.sh
. "${BASH_SOURCE[0]%/*}/../../ci/steps/private_objd.sh"
# shellcheck disable=SC2034 # the tests start it
objd=$1
objctl=$2

folder=$(mktemp -d "${TMPDIR:-/tmp}/objd-tools.XXXXXX")
export XDG_CONFIG_HOME=$folder XDG_STATE_HOME=$folder/state
# shellcheck disable=SC2034 # start_objd reads it
objd_home=$folder
finish() {
  stop_objd || true
  stop_nodes || true
  rm -rf "$folder"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

fail() {
  echo "FAILED: $*"
  find "$folder" -name objd.log -exec tail -n 20 {} +
  exit 1
}
on() {  # on NODE ARGUMENT...: objctl there, after start_nodes
  local node=$1
  shift
  "$objctl" --socket "${node_sockets[node - 1]}" "$@"
}
wait_until() {  # wait_until WHAT COMMAND...: within 20 s, or WHAT has failed
  local what=$1
  shift
  for _ in $(seq 200); do
    if "$@"; then return 0; fi
    sleep 0.1
  done
  fail "$what"
}
