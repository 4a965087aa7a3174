# SPDX-License-Identifier: Apache-2.0
# ci/steps/engines_environment.sh -- vLLM on the CPU, for the absolute path $build. Sets `prefix` and
# `engines_variables`. OBJ_ENGINES_PREFIX may name an environment. Needs ci/tier_steps.sh.
# shellcheck shell=bash disable=SC2034,SC2154

# The extension loads only into the version of Python that it was built for.
version=$(compgen -G "$build/python/objd/_core.cpython-*.so" | sed -E 's/.*cpython-3([0-9]+).*/3.\1/')
vllm="vllm=0.10.2=*py${version/./}*"
packages=('pytorch=2.10.0=cpu_mkl*' 'transformers>=4.55.2,<5' numpy scipy pyyaml pillow tqdm psutil
  protobuf aiohttp cloudpickle regex py-cpuinfo sentencepiece setproctitle watchfiles msgspec blake3
  cachetools cbor2 einops pybase64 python-json-logger partial-json-parser requests pydantic diskcache
  fastapi gguf lark numba openai openai-harmony prometheus_client pyzmq tiktoken uvloop pytest fsspec
  safetensors)

# vLLM's package depends on CUDA. Only an install by URL leaves its dependencies unsolved.
create_environment() {
  local url
  if ! url=$(micromamba search --json --override-channels --channel conda-forge "$vllm" \
    | grep -oP '"url": "\K[^"]+' | sort -V | tail -n 1); then
    echo "conda-forge has no $vllm: name an environment with vLLM in OBJ_ENGINES_PREFIX"
    return 1
  fi
  rm -rf "$prefix"
  conda_create "$prefix" "python=$version" "${packages[@]}"
  micromamba install --yes --quiet --no-pyc --prefix "$prefix" "$url"
  touch "$prefix/complete"
}

# Each list has an environment of its own, so that no clone replaces one that another is using.
digest=$(echo "$vllm ${packages[*]}" | sha256sum | cut -c 1-12)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/objd
prefix=$(realpath -m "${OBJ_ENGINES_PREFIX:-$cache/engines-$version-$digest}")
if [ -z "${OBJ_ENGINES_PREFIX:-}" ]; then
  mkdir -p "$cache"
  (
    flock 9  # other clones share the cache
    if [ ! -e "$prefix/complete" ]; then create_environment; fi
  ) 9> "$prefix.lock"
fi

# Without a cache of bytecode, each of a server's processes would compile vLLM anew.
engines_variables=("PYTHONPATH=$build/python:$PWD/tests:$PWD/tests/python" PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
  PYTHONDONTWRITEBYTECODE= "PYTHONPYCACHEPREFIX=$cache/bytecode"
  "PATH=$build/tools/objd:$build/tools/objctl:$PATH")
