# SPDX-License-Identifier: Apache-2.0
# ci/steps/package_steps.sh -- what the tier wheel and its part conda share. Source it after ci/tier_steps.sh.
# It enters $scratch, which has a copy of the project in source/, a real model in model/, and uv.
# shellcheck shell=bash
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
chmod 755 "$scratch"
snapshot_to "$scratch/source"
cd "$scratch" || exit
scripts=$scratch/source/tests/packages

export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 UV_NO_CACHE=1 UV_PYTHON_DOWNLOADS=never
/usr/bin/python3 -m venv installers
installers/bin/pip install --quiet uv huggingface_hub
ln -s installers/bin/uv uv
# The cache has the files as symbolic links, which is how users have them.
ln -s "$(HF_HUB_DISABLE_TELEMETRY=1 installers/bin/python -c 'import huggingface_hub
print(huggingface_hub.snapshot_download("HuggingFaceTB/SmolLM2-135M-Instruct", cache_dir="hub",
      allow_patterns=["config.json", "tokenizer*", "*.txt", "*.safetensors"]))')" model
chmod -R a+rX hub source

# as_user COMMAND...: without root, and with nothing of the caller's environment.
as_user() {
  local drop=()
  if [ "$(id -u)" -eq 0 ]; then drop=(setpriv --reuid 65534 --regid 65534 --clear-groups); fi
  "${drop[@]}" env -i PATH=/usr/bin:/bin PYTHONDONTWRITEBYTECODE=1 "$@"
}

# timed NAME COMMAND...: a test case whose time goes into the log.
timed() {
  local start=$SECONDS
  check "$@"
  echo "time: $1 took $((SECONDS - start)) s"
}

# check_installation NAME PREFIX: the jobs of a user, over TCP and on mock cards.
check_installation() {
  local python=$2/bin/python cards=source/tests/cards/on-cards
  check "$1/two_nodes" as_user "$python" "$scripts/two_nodes.py"
  check "$1/model" as_user "$python" "$scripts/model_folder.py" model/ ucx
  check "cards:$1/model" as_user "$cards" "$python" "$scripts/model_folder.py" model/ verbs
  check "cards:$1/direct_reads" as_user "$cards" "$python" "$scripts/direct_reads.py"
}
