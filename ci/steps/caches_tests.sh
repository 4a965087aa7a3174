# SPDX-License-Identifier: Apache-2.0
# ci/steps/caches_tests.sh -- the tests with real SGLang and LMCache, over TCP and on mock cards.
# Source it after ci/tier_steps.sh and ci/steps/engines_environment.sh. It changes `prefix`.
# shellcheck shell=bash disable=SC2154
. ci/steps/caches_environment.sh

for file in tests/python/engines/caches/*_test.py; do
  (
    export "${engines_variables[@]}"
    on_both_transports "python/engines/caches/$(basename "$file" _test.py)" \
      tests/python/engines/caches/offline "$caches_prefix/bin/python" -m pytest -q -p no:cacheprovider "$file"
  )
done
