# SPDX-License-Identifier: Apache-2.0
# ci/steps/caches_environment.sh -- SGLang and LMCache on the CPU, in one environment of 6 GB. Sets
# `caches_prefix`. Source it after ci/steps/engines_environment.sh.
#
# OBJ_CACHES_PREFIX may name an environment, which needs pytest. OBJ_SGLANG_VERSION and
# OBJ_LMCACHE_VERSION choose other releases, and OBJ_CACHES_PACKAGES lists what else those need, as
# in "torch==2.16.0 transformers==5.20.0".
# shellcheck shell=bash disable=SC2034,SC2154

# create_caches SGLANG LMCACHE PACKAGE...: the makers' wheels. Their own lists of requirements would
# add the kernels for GPUs.
create_caches() {
  local install=("$uv" pip install --quiet --python "$prefix")
  "$uv" venv --quiet --no-python-downloads --python "$python_version" "$prefix"
  "${install[@]}" --no-deps "sglang==$1" "lmcache==$2"
  "${install[@]}" torch==2.15.0 torchvision==0.29.2 transformers==5.19.0 numpy==2.2.6 numba==0.65.1 \
    compressed-tensors==0.18.0 openai==2.8.0 openai-harmony==0.0.4 xgrammar==0.2.9 'meteorjson<4' \
    prometheus-client==0.24.1 opentelemetry-sdk==1.40.0 opentelemetry-exporter-prometheus==0.61b0 \
    'setuptools<81' aiofiles aiohttp blake3 cachetools cryptography dill einops fastapi gguf httptools \
    httpx jsonschema msgspec ninja nvidia-ml-py nvtx partial-json-parser psutil py-cpuinfo pybase64 \
    pytest python-multipart pyzmq requests scipy sentencepiece setproctitle sortedcontainers soundfile \
    tiktoken uvicorn uvloop xxhash zstandard
  if [ "$#" -gt 2 ]; then "${install[@]}" "${@:3}"; fi
  # SGLang compiles its hash function at the first use, which would outlast a test's deadlines.
  mkdir "$prefix/home"
  tests/python/engines/caches/offline "$prefix/bin/python" -W ignore -c \
    'from sglang.srt.mem_cache.cpp_utils import native_hash; native_hash.ensure_native_hash()'
}

if [ -n "${OBJ_CACHES_PREFIX:-}" ]; then
  caches_prefix=$(realpath -m "$OBJ_CACHES_PREFIX")
else
  read -ra further_packages <<< "${OBJ_CACHES_PACKAGES:-}"
  use_cached caches create_caches "${OBJ_SGLANG_VERSION:-1.0.1}" "${OBJ_LMCACHE_VERSION:-0.5.7.post1}" \
    "${further_packages[@]}"
  caches_prefix=$prefix
fi
