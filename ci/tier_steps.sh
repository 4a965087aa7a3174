# SPDX-License-Identifier: Apache-2.0
# ci/tier_steps.sh -- the steps that tiers are made of. Sourced by ci/tiers/*, ci/parts/* and ci/demo.
# shellcheck shell=bash
set -euo pipefail

# A compiler takes up to 2.5 GB, and more compilers than CPUs only slow each other down.
jobs=$(awk -v cpus="$(nproc)" '/^MemAvailable/ { fit = int($2 / 2500000); print fit < 1 ? 1 : fit < cpus ? fit : cpus }' /proc/meminfo)
# Tests mostly wait, so three run for each compiler. Under a sanitizer or an emulator they compute.
test_jobs=$jobs
share_cpus() { test_jobs=${OBJ_TEST_JOBS:-$((3 * jobs))}; }
export CCACHE_NOHASHDIR=1 CCACHE_BASEDIR=$PWD  # what one clone has compiled serves the next, wherever it lies
export CCACHE_SLOPPINESS=locale  # Python sets LC_CTYPE for its children

# The project's files by pattern, committed or about to be, whoever owns the clone.
project_files() {
  git -c 'safe.directory=*' ls-files --cached --others --exclude-standard -- "$@" | while read -r file; do
    if [ -e "$file" ]; then printf '%s\n' "$file"; fi
  done
}

# snapshot_to FOLDER: a repository of the working tree, so that what is not committed yet is tested too.
snapshot_to() {
  mkdir "$1"
  project_files . | tar -c --files-from=- | tar -x --no-same-owner -C "$1"
  git -C "$1" init -q
  git -C "$1" add -A
  git -C "$1" -c user.name=ci -c user.email=ci@localhost commit -q -m snapshot
}

# needs PROGRAM...: skips the tier or part unless they are all installed.
needs() {
  local program
  for program; do
    if command -v "$program" > /dev/null; then continue; fi
    echo "$program is missing: install it, and run this tier again"
    exit 77
  done
}

# configure DIR OPTION...: a build directory with these options, reusing what is in it.
configure() {
  local dir=$1
  shift
  if [ -e "$dir/build.ninja" ]; then
    meson configure "$dir" "$@"
  else
    meson setup "$dir" "$@"
  fi
}

# A compiler that is newer than the code may warn of anything, which must not stop a user. So only
# .ci/run makes warnings errors.
werror=-Dwerror=false
if [ -n "${OBJ_WERROR:-}" ]; then werror=-Dwerror=true; fi

# The optimised build: what is released, or for a plain ci/test the demo's, which compiles faster.
# If ci/demo has configured build/, ci/test continues there and reuses its objects.
release=build-${CI_BUILD:-release}
if [ "$release" = build-quick ] && [ -e build/configured-by-demo ]; then release=build; fi
quick_options=(-Ddebug=false -Doptimization=2 -Ddaemon_lto=false -Dbenchmarks=false)
# With many CPUs, the largest unit would bound the build.
if [ "$(nproc)" -ge 8 ]; then quick_options+=(-Dunity_size=16); fi
configure_release() {
  local options=(--buildtype=release)
  if [ "$release" != build-release ]; then options=("${quick_options[@]}" -Dtests=true); fi
  configure "$release" "${options[@]}" "$werror" -Dpython=enabled
}

build() { ninja -C "$1" -j "$jobs"; }

# build_suites DIR SUITE...: only what the tests of these suites run.
build_suites() {
  ninja -C "$1" build.ninja  # brings the list of tests up to date
  python3 ci/steps/programs_of.py "$@" | xargs --no-run-if-empty ninja -C "$1" -j "$jobs"
}

# build_product DIR: the daemons, objctl, libobj with its plug-in, and the Python package.
build_product() {
  ninja -C "$1" build.ninja  # brings the list of targets up to date
  ninja -C "$1" -t targets all | sed -n 's,^\(python/objd/[^/:]*\|python/objd/[^:]*\.py\|client/libobj-verbs.so\):.*,\1,p' \
    | xargs ninja -C "$1" -j "$jobs" tools/objd/objd tools/objdir/objdir tools/objctl/objctl
}

# build_today: sets `today` to a build of this tree's product. OBJ_TODAYS_BUILD may name a finished one.
build_today() {
  today=$(realpath -m "${OBJ_TODAYS_BUILD:-build-release}")
  if [ -n "${OBJ_TODAYS_BUILD:-}" ]; then return 0; fi
  configure_release
  build_product "$today"
}

# run_tests DIR ARGUMENT...: `meson test`, each case reported to the driver. Builds nothing.
run_tests() {
  local dir=$1 code=0
  shift
  rm -f "$dir"/meson-logs/testlog*.json  # its name tells of a wrapper, if there is one
  meson test -C "$dir" --no-rebuild --num-processes "$test_jobs" --print-errorlogs "$@" || code=$?
  python3 ci/driver/outcomes.py "$dir"/meson-logs/testlog*.json >> "$CI_RESULTS"
  python3 ci/driver/slowest.py "$dir"/meson-logs/testlog*.json
  return "$code"
}

# run_on_cards DIR PATIENCE PATTERN...: the tests with two nodes once more, over verbs on mock cards.
run_on_cards() {
  local dir=$1 patience=$2 code=0 log=$1/meson-logs/cards.json
  shift 2
  tests/transports/run built --jobs "$test_jobs" --patience "$patience" --log "$log" "$dir" "$@" || code=$?
  python3 ci/driver/outcomes.py "$log" | sed 's/ / cards:/' >> "$CI_RESULTS"
  python3 ci/driver/slowest.py "$log"
  return "$code"
}

# on_both_transports NAME COMMAND...: reports the command as a test case, and again on mock cards if
# tests/transports/two_nodes.txt lists NAME.
on_both_transports() {
  local name=$1 output
  shift
  output=$(mktemp)
  check "$name" tests/transports/traced "$@" 2>&1 | tee "$output"
  if tests/transports/run lists "$name"; then
    check "cards:$name" tests/transports/run one "$name" "$@"
  elif tests/transports/run lacks "$name" < "$output"; then
    echo "fail cards:$name has two nodes: add it to tests/transports/two_nodes.txt" >> "$CI_RESULTS"
  fi
  rm "$output"
}

# use_built_suites SUITE...: builds them in $release, unless OBJ_TODAYS_BUILD names a finished build.
use_built_suites() {
  release=${OBJ_TODAYS_BUILD:-$release}
  if [ -n "${OBJ_TODAYS_BUILD:-}" ]; then return 0; fi
  configure_release
  build_suites "$release" "$@"
}

# why_no_guest: prints the reason and succeeds if the QEMU guest cannot start here.
why_no_guest() {
  local output code=0
  output=$(ci/rxe/run --qemu true 2>&1) || code=$?
  [ "$code" -eq 125 ] && tr '\n' ' ' <<< "$output"
}

# in_guest NAME SUITE OPTION...: a suite of ci/rxe/suite in a guest of ci/rxe/run with these options;
# its cases are reported as NAME:TEST. Fails if a test fails, none runs, or the guest's kernel complains.
in_guest() {
  local name=$1 suite=$2 code=0 logs outcomes
  shift 2
  echo "== $name"
  logs=$(mktemp -d)
  # Well within a tier's limit, so that what is too slow is named.
  GUEST_LIMIT_S=${GUEST_LIMIT_S:-900} ci/rxe/run "$@" --out "$logs" \
    ci/rxe/suite "$release" "$suite" "$logs/log" || code=$?
  touch "$logs/log"
  outcomes=$(python3 ci/driver/outcomes.py "$logs/log" | sed "s/^\([a-z]*\) /\1 $name:/")
  rm -rf "$logs"
  if [ -z "$outcomes" ]; then
    outcomes="fail $name:guest no test ran; exit status $code"
  elif [ "$code" -ne 0 ] && ! grep -q '^fail ' <<< "$outcomes"; then
    # Not the tests: the guest died, took too long, or its kernel complained.
    outcomes+=$'\n'"fail $name:guest exit status $code; see the tier's log"
  fi
  echo "$outcomes" >> "$CI_RESULTS"
  ! grep -q '^fail ' <<< "$outcomes"
}

# Any report of a sanitizer ends the process, so that the test fails.
sanitizer_options() {
  export ASAN_OPTIONS=detect_leaks=1:abort_on_error=1:strict_string_checks=1:detect_stack_use_after_return=1
  export UBSAN_OPTIONS=halt_on_error=1:abort_on_error=1:print_stacktrace=1
  export UCX_MEM_EVENTS=n  # UCX would patch mmap() and others, which AddressSanitizer has replaced
  export TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions="'$PWD/ci/tsan_suppressions.txt'"
}

# Sanitized builds: enough optimisation for tests at speed, enough debug information for a stack
# trace. More of either doubles the time to compile.
# Not by --buildtype: `meson configure` would take the optimisation back, and all be built again.
sanitized_options=(-Ddebug=false -Doptimization=1 "$werror" -Db_lundef=false -Dbenchmarks=false)

# The tree by Clang in build-clang/, with its sanitizers and the libFuzzer targets. All code tells the
# fuzzers which of its branches were taken, not only the targets themselves. Without the vptr check: it
# opens a pipe to ask whether memory is readable, and takes "no descriptors left" for "no", which a
# test provokes.
build_clang_sanitized() {
  needs clang-19
  export CC='ccache clang-19' CXX='ccache clang++-19'
  configure build-clang "${sanitized_options[@]}" -Db_sanitize=address,undefined -Dfuzzers=true \
    -Dc_args=-gline-tables-only -Dcpp_args='-gline-tables-only -fsanitize=fuzzer-no-link -fno-sanitize=vptr'
  build build-clang
}

# check NAME COMMAND...: reports the command as a test case, whose name begins with $case_prefix.
check() {
  local name=${case_prefix:-}$1 outcome=pass
  shift
  "$@" || outcome=fail
  echo "$outcome $name" >> "$CI_RESULTS"
}

# conda_create PREFIX ARGUMENT...: an environment of packages from conda-forge.
conda_create() {
  local output
  # Not --quiet, which hides why an environment cannot be solved.
  if ! output=$(micromamba create --yes --no-pyc --override-channels --channel conda-forge --prefix "$@" 2>&1); then
    echo "$output" >&2
    return 1
  fi
}

# newest_in_conda PACKAGE: its last version that is no pre-release.
newest_in_conda() {
  micromamba search --json --override-channels --channel conda-forge "$1" \
    | grep -oP '"version": "\K[\d.]+(?=")' | sort -V | tail -n 1
}
