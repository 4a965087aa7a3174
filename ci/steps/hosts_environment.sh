# SPDX-License-Identifier: Apache-2.0
# ci/steps/hosts_environment.sh -- PyTorch and the other hosts of the adapters, for the absolute path $build.
# Source it after ci/tier_steps.sh. "Tested versions" in docs/limits.md names what it installs.
# shellcheck shell=bash disable=SC2034,SC2154
oldest_hosts=(numpy=1.26 pandas=2.2 pyarrow=22 fsspec=2025.10 zarr=3.1 xarray=2025.10 transformers=5.0
  accelerate=1.12 lightning=2.6)
hosts_tools=(safetensors s3fs pytest pytest-asyncio hypothesis)
newest_hosts=(torch ray "${oldest_hosts[@]%=*}" "${hosts_tools[@]}")

# From conda-forge, whose PyTorch for the CPU is a tenth of the size of PyPI's.
create_oldest() {
  conda_create "$prefix" python=3.11 pytorch-cpu=2.10 ray-core=2.54 "${oldest_hosts[@]}" \
    "${hosts_tools[@]}" redis-server cython
}

# From PyPI, on the newest Python for which it has wheels of all of them.
create_newest() {
  local minor
  minor=$(newest_in_conda python | cut -d . -f 2)
  conda_create "$prefix" uv
  until printf '%s\n' "${newest_hosts[@]}" | "$prefix/bin/uv" pip compile --quiet --no-python-downloads \
    --python-version "3.$minor" --only-binary :all: - > /dev/null; do
    ((--minor > 11))
  done
  rm -rf "$prefix"
  conda_create "$prefix" "python=3.$minor" uv redis-server
  "$prefix/bin/uv" pip install --quiet --python "$prefix" "${newest_hosts[@]}" cython
}

# Meson builds the extension for one Python. That for another one goes beside it.
add_extension() {
  local module source=$prefix/_core.c
  module=python/objd/_core$("$prefix/bin/python3-config" --extension-suffix)
  if grep -q "$module" "$build/build.ninja" || [ "$build/$module" -nt "$build/python/core/_core.c" ]; then
    return
  fi
  "$prefix/bin/cython" --module-name objd._core python/core/_core.pyx -o "$source"
  cc -O1 -w -D_GNU_SOURCE -shared -fPIC -Iclient/include -I"$prefix/include/$(readlink "$prefix/bin/python")" \
    "$source" -o "$build/$module" -L"$build/client" -Wl,-rpath,"$build/client" -lobj -lm
}

# use_hosts oldest|newest: sets `prefix` and the command `pytest`. The newest are fetched once a day.
use_hosts() {
  local stamp="${oldest_hosts[*]} ${hosts_tools[*]}"
  if [ "$1" = newest ]; then stamp+=" $(date -I)"; fi
  prefix=${XDG_CACHE_HOME:-$HOME/.cache}/objd/hosts-$1
  mkdir -p "${prefix%/*}"
  (
    flock 9  # other clones share the cache
    if ! grep -qsxF "$stamp" "$prefix/complete"; then
      rm -rf "$prefix"
      "create_$1"
      echo "$stamp" > "$prefix/complete"
    fi
    add_extension
  ) 9> "$prefix.lock"
  "$prefix/bin/python" ci/steps/print_versions.py "${newest_hosts[@]}"
  pytest=("$prefix/bin/python" -m pytest -q -p no:cacheprovider -p pytest_asyncio.plugin --asyncio-mode=auto
    -o asyncio_default_fixture_loop_scope=function)
}

# Without compiled bytecode, each process would spend many seconds on its import of PyTorch.
hosts_variables=("PYTHONPATH=$build/python:$PWD/tests:$PWD/tests/python" "PYTHONPYCACHEPREFIX=$build/pycache"
  PYTHONDONTWRITEBYTECODE= PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 HF_HUB_OFFLINE=1 HF_HUB_DISABLE_TELEMETRY=1
  "PATH=$build/tools/objd:$build/tools/objctl:$build/tools/objrun:$PATH")
