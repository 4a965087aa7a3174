# SPDX-License-Identifier: Apache-2.0
# ci/steps/engines_environment.sh -- vLLM on the CPU, for the absolute path $build. Each use_* function
# sets `prefix`. Source it after ci/tier_steps.sh.
# shellcheck shell=bash disable=SC2034,SC2154
pinned_vllm=0.36.0

# The extension loads only into the version of Python that the build was configured for.
python_version=3.$(grep -m 1 -oP '^build python/objd/_core\.cpython-3\K\d+' "$build/build.ninja")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/objd

# use_cached NAME FUNCTION ARGUMENT...: the function fills $prefix, unless an earlier run has.
# Each text of it has an environment of its own, so that no clone replaces one that another is using.
use_cached() {
  local name=$1
  shift
  prefix=$cache/$name-$python_version-$({ declare -f "$1" && echo "$*"; } | sha256sum | cut -c 1-12)
  mkdir -p "$cache"
  (
    flock 9
    if [ ! -e "$prefix/complete" ]; then
      rm -rf "$prefix"
      "$@"
      touch "$prefix/complete"
    fi
  ) 9> "$prefix.lock"
}

create_uv() { conda_create "$prefix" uv; }
use_cached uv create_uv
uv=$prefix/bin/uv

# The makers' wheel for GPUs, without the kernels that only those can use. Nothing is compiled.
create_vllm() {
  local only_for_gpus='flashinfer|tilelang|nvidia-|quack|tokenspeed|humming|PyNvVideo|instanttensor|fastsafetensors|torchcodec'
  "$uv" venv --quiet --no-python-downloads --python "$python_version" "$prefix"
  "$uv" pip install --quiet --python "$prefix" --no-deps "vllm==$1"
  sed -n 's/^Requires-Dist: //p' "$prefix"/lib/*/site-packages/vllm-*.dist-info/METADATA \
    | grep -viE "extra ==|^($only_for_gpus)" \
    | "$uv" pip install --quiet --python "$prefix" --requirements - pytest nixl
  HF_HUB_DISABLE_TELEMETRY=1 "$prefix/bin/hf" download --quiet HuggingFaceTB/SmolLM2-135M-Instruct \
    config.json tokenizer.json tokenizer_config.json model.safetensors --local-dir "$prefix/model"
}

use_vllm() { use_cached "vllm-$1" create_vllm "$1"; }

newest_vllm() {
  echo vllm | "$uv" pip compile --quiet --no-deps --no-python-downloads --python-version "$python_version" - \
    | sed -n 's/^vllm==//p'
}

# Without a cache of bytecode, each of a server's processes would compile vLLM anew.
engines_variables=("PYTHONPATH=$build/python:$PWD/tests:$PWD/tests/python" PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
  PYTHONDONTWRITEBYTECODE= "PYTHONPYCACHEPREFIX=$cache/bytecode" "VLLM_CACHE_ROOT=$cache/vllm"
  "PATH=$build/tools/objd:$build/tools/objctl:$PATH")
