#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# install_test.sh -- the commands of the administrator's guide, on two bare Debian systems
#
# Each system is a chroot with a network namespace of its own. Run it as root, from the source tree.
# It appends its results to $CI_RESULTS. The tier "debs" builds the packages and calls it.
# Usage: install_test.sh FOLDER_WITH_PACKAGES
# shellcheck disable=SC2016,SC2317 # the chroots expand quoted commands; check calls functions by name
set -euo pipefail
debs=$1
guide=docs/guide/admin.md
upgrading=docs/upgrading.md

# Makes the system $scratch/one, with the packages' dependencies in apt's cache.
bootstrap() {
  local root=$scratch/one
  tests/debian/make_root.sh "$root" curl
  mkdir "$root/packages"
  cp "$debs"/*.deb "$root/packages"
  chroot "$root" sh -c 'apt-get install --download-only /packages/*.deb'

  # Maintainer scripts act as under systemd, but only objd's services may run.
  mkdir -p "$root/run/systemd/system"
  printf '%s\n' '#!/bin/sh' 'case "$*" in *objd*) exit 0 ;; *) exit 101 ;; esac' \
    | install /dev/stdin "$root/usr/sbin/policy-rc.d"
  printf '%s\n' '#!/bin/sh' '[ ! -x /usr/bin/python3 ] || exec python3 /opt/systemctl.py "$@"' \
    | install /dev/stdin "$root/usr/bin/systemctl"
  cp tests/debian/systemctl.py "$root/opt"
  printf '%s\n' '#!/bin/sh' 'exec cp "/mnt/${1#10.0.0.1:}" "$2"' | install /dev/stdin "$root/usr/bin/scp"
}

# The test itself runs in namespaces, so its mounts and daemons end with it.
if [ $$ -ne 1 ]; then
  scratch=$(mktemp -d "${TMPDIR:-/var/tmp}/objd-debs.XXXXXX")
  trap 'rm -rf --one-file-system "$scratch"' EXIT
  bootstrap
  cp -a "$scratch/one" "$scratch/two"
  unshare --mount --net --pid --fork --kill-child --mount-proc "$0" "$debs" "$scratch"
  exit
fi
scratch=$2

connect_systems() {
  local number=0 host
  mount -t tmpfs none /run
  ip netns add one
  ip netns add two
  ip link add eth0 netns one type veth peer name eth0 netns two
  for host in one two; do
    ip -n $host address add 10.0.0.$((++number))/24 dev eth0
    ip -n $host link set lo up
    ip -n $host link set eth0 up
    mount -t proc -o ro none "$scratch/$host/proc"
    nsenter --net=/run/netns/$host mount -t sysfs -o ro none "$scratch/$host/sys"
  done
  mount --bind "$scratch/one" "$scratch/two/mnt"  # for scp
}

on() {  # on one|two|both COMMAND
  if [ "$1" = both ]; then
    on one "$2" && on two "$2"
    return
  fi
  echo "$1# $2" >&2
  nsenter "--net=/run/netns/$1" chroot "$scratch/$1" env -i --chdir /packages LC_ALL=C.UTF-8 \
    DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin bash -e -o pipefail -c "$2" < /dev/null
}

eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.5
  done
}

# Runs the commands below one heading of the guide, or of another page. A person types more slowly
# than nodes connect, so commands that only look are repeated until they succeed.
follow() {  # follow HEADING [PAGE]
  local commands host command
  commands=$(sed -n "/^## $1\$/,/^## /s/^    \\(one\\|two\\|both\\)# /\\1 /p" "${2:-$guide}")
  [ -n "$commands" ] || return 1
  while read -r host command; do
    case $command in
      'objctl nodes' | 'objctl get'* | curl*) eventually on "$host" "$command" || return 1 ;;
      *) on "$host" "$command" || return 1 ;;
    esac
  done <<< "$commands"
}

failed=0
check() {  # check NAME COMMAND...
  local name=$1 outcome=pass
  shift
  "$@" || { outcome=fail failed=1; }
  echo "$outcome $name" | tee -a "${CI_RESULTS:-/dev/null}"
}

# Replaces the packages on both systems by the same files under a higher version.
make_next_version() {
  local deb version tree=$scratch/repacked
  for deb in "$scratch"/one/packages/*.deb; do
    version=$(dpkg-deb --field "$deb" Version)
    dpkg-deb --raw-extract "$deb" "$tree"
    sed -i "s/^Version: .*/&+next/; s/(= $version)/(= $version+next)/g" "$tree/DEBIAN/control"
    dpkg-deb -Znone --build "$tree" "$deb"
    cp "$deb" "$scratch/two/packages"
    rm -r "$tree"
  done
}

has_private_secret='[ "$(stat -c "%U:%G %a %s" /etc/objd/secret)" = "objd:objd 600 45" ]'
connect_systems

check install follow Install
[ "$failed" -eq 0 ]
check secret_is_private on both "$has_private_secret"
check new_installation_has_access_owner on both 'objd --print-config | grep -x "access = .owner."'
check secret_is_random on two '! cmp -s /etc/objd/secret /mnt/etc/objd/secret'
check nothing_starts on both '[ -z "$(find /run /etc/systemd/system -name "objd*")" ]'
check commented_examples_are_valid on one 'for program in objd objdir; do
  sed "s/^#\([a-z_]* = \)/\1/" /etc/objd/$program.conf > /tmp/all.conf
  $program --config /tmp/all.conf --print-config | grep -c "^# /tmp/all.conf" | grep -vx 1; done'
check user_may_run_a_private_daemon on one 'runuser -u bob -- objd --print-config > /dev/null'
check objrun on one 'cd /tmp; runuser -u bob -- objrun --memory 64M objctl put /usr/bin/objd --name a'
check python_starts_a_daemon on one 'cd /tmp; runuser -u bob -- python3 -c "import objd
with objd.start(memory=\"64M\") as store:
    store.put(\"a\", {1: 2})
    assert store.get(\"a\") == {1: 2}"'
check c_program_links cc -Wall ${OBJ_WERROR:+-Werror} examples/put_get.c -o "$scratch/one/usr/local/bin/put_get" \
  -I"$scratch/one/usr/include" "$scratch"/one/usr/lib/*/libobj.so

check cluster_moves_an_object follow 'Form a cluster'
check copied_secret_is_private on two "$has_private_secret"
check group_may_connect on one 'runuser -u alice -- /usr/local/bin/put_get'
check others_may_not_connect on one '! runuser -u bob -- objctl status'
check python_reads_from_the_service on two 'runuser -u alice -- python3 -c "import objd
assert objd.connect().get_buffer(\"first\") == open(\"/usr/bin/objd\", \"rb\").read()"'
check doctor follow 'Check it'
check metrics follow Metrics

on both 'sha256sum /etc/objd/* /etc/default/objd-metrics /run/objd.pid > /tmp/kept; cp /run/objd-metrics.pid /tmp'
on two 'echo old_peers = refuse >> /etc/objd/objd.conf'  # the upgrade removes it
make_next_version
check upgrade on both "$(sed -n '/^## Install/,/^## /s/^    both# \(apt-get.*\)/\1/p' "$guide")
  dpkg-query -W objd | grep +next"
check upgrade_keeps_configuration_secret_and_daemon on both "sha256sum -c /tmp/kept; $has_private_secret; objctl ls"
check upgrade_runs_the_new_program on both '! readlink /proc/$(cat /run/objd.pid)/exe | grep deleted'
check upgrade_restarts_the_exporter on both '! cmp -s /run/objd-metrics.pid /tmp/objd-metrics.pid'
on two 'rm -f copy'
check restart follow 'Restart within one protocol' "$upgrading"
check restart_keeps_objects on two 'cmp copy /usr/bin/objd'

check remove_stops_services_and_keeps_the_secret on two 'apt-get remove objd; [ -s /etc/objd/secret ]
  [ ! -e /proc/$(cat /run/objd.pid) ] && [ ! -e /proc/$(cat /run/objd-metrics.pid) ]'
check purge follow Remove
check purge_deletes_configuration_and_secret on both '[ ! -e /etc/objd ] && [ ! -e /etc/default/objd-metrics ]'
check purge_keeps_spilled_objects on one '[ -n "$(ls /var/lib/objd)" ]'

if [ "$failed" -ne 0 ]; then tail -n 30 "$scratch"/*/var/log/objd*.log; fi
exit "$failed"
