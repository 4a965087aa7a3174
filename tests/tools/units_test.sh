#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# units_test.sh -- systemd understands every line of the units
#
# It ignores what it does not know, and says so: any word of its checker is a failure.
# Usage: units_test.sh UNIT PROGRAM [UNIT PROGRAM]...
set -euo pipefail

if ! command -v systemd-analyze > /dev/null; then
  echo "needs systemd-analyze: ci/setup installs it"
  exit 77
fi
folder=$(mktemp -d "${TMPDIR:-/tmp}/objd-units.XXXXXX")
trap 'rm -rf "$folder"' EXIT

units=()
while [ $# -gt 0 ]; do
  unit=$folder/$(basename "$1")
  # Where it will be installed nothing may be yet.
  sed "s|^\(Exec[A-Za-z]*\)=[^ ]*/$(basename "$2")\b|\1=$2|" "$1" > "$unit"
  grep -qwF "ExecStart=$2" "$unit"
  units+=("$unit")
  shift 2
done
said=$(systemd-analyze verify --man=no "${units[@]}" 2>&1) || said+=" (exit code $?)"
if [ -n "$said" ]; then
  echo "$said"
  exit 1
fi
echo "units: ok"
