# SPDX-License-Identifier: Apache-2.0
# ci/hosts_environment.sh -- PyTorch and the other hosts of the adapters, for the absolute path $build.
# Sets `prefix`, `hosts_variables` and the command `pytest`. OBJ_HOSTS_PREFIX may name an environment.
# shellcheck shell=bash disable=SC2034,SC2154
packages=(pytorch-cpu=2.10 pyarrow pandas fsspec zarr xarray ray-core=2.54 transformers safetensors
  accelerate lightning s3fs pytest pytest-asyncio hypothesis redis-server)

# The extension loads only into the version of Python that it was built for.
version=$(compgen -G "$build/python/objd/_core.cpython-*.so" | sed -E 's/.*cpython-3([0-9]+).*/3.\1/')
# Each list has an environment of its own, so that no clone replaces one that another is using.
digest=$(echo "${packages[*]}" | sha256sum | cut -c 1-12)
prefix=${OBJ_HOSTS_PREFIX:-${XDG_CACHE_HOME:-$HOME/.cache}/objd/hosts-$version-$digest}
if [ -z "${OBJ_HOSTS_PREFIX:-}" ]; then
  mkdir -p "${prefix%/*}"
  (
    flock 9  # other clones share the cache
    if [ ! -e "$prefix/complete" ]; then
      rm -rf "$prefix"
      micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge \
        "python=$version" "${packages[@]}" && touch "$prefix/complete"
    fi
  ) 9> "$prefix.lock"
fi

hosts_variables=("PYTHONPATH=$build/python:$PWD/tests/python" PYTHONDONTWRITEBYTECODE=1
  PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 HF_HUB_OFFLINE=1 HF_HUB_DISABLE_TELEMETRY=1
  "PATH=$build/tools/objd:$build/tools/objctl:$build/tools/objrun:$PATH")
pytest=("$prefix/bin/python" -m pytest -q -p no:cacheprovider -p pytest_asyncio.plugin --asyncio-mode=auto)
