#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# systemd_test.sh -- the services stay up, and say what is wrong, under a real systemd
#
# It copies a staged installation into a bare system, and boots that with a private network. Run it
# as root, from the source tree. It appends its results to $CI_RESULTS. ci/parts/systemd calls it.
# Usage: systemd_test.sh STAGE ROOT
# shellcheck disable=SC2016,SC2317 # the container expands quoted commands; check calls functions by name
set -euo pipefail
stage=$1 root=$2

# The packages of the libraries that the programs need on this machine.
libraries() {
  find "$stage" -type f \( -name objd -o -name objdir -o -name objctl \) -executable -exec ldd {} + \
    | sed -n 's|.* => /.*/\([^ /]*\) .*|*/\1|p' | grep -v libobj | sort -u \
    | xargs dpkg-query --search | cut -d: -f1 | grep -v '^lib32\|^libx32\|-i386$\|-x32$\|-cross$' | sort -u
}

install_stage() {
  libraries | xargs chroot "$root" env DEBIAN_FRONTEND=noninteractive apt-get install > /dev/null
  cp -r "$stage/." "$root"
  chroot "$root" sh -c 'ldconfig && systemd-sysusers && usermod -aG objd alice && usermod -aG objd bob'
  install -D -m 644 -t "$root/etc/objd" debian/config/objd.conf debian/config/objdir.conf
  chroot "$root" sh -c 'umask 077; echo a secret of the test > /etc/objd/secret; chown objd /etc/objd/secret'
  printf '%s\n' 'object_store_memory = 64M' 'objects_max = 1024' 'listen = node:7461' 'node_id = 1' \
    'directory = 10.0.0.1:7710' 'spill_directory = /srv/disk' 'local_fs_capacity_threshold = 1' >> "$root/etc/objd/objd.conf"
  echo 'listen = 10.0.0.1:7710' >> "$root/etc/objd/objdir.conf"
  chroot "$root" install -d -o objd /srv/disk
  echo 'none /srv/disk tmpfs noauto,mode=1777,size=4G 0 0' > "$root/etc/fstab"
  echo '127.0.0.1 localhost' > "$root/etc/hosts"
  sed -i 's/^hosts:.*/hosts: files/' "$root/etc/nsswitch.conf"
}

inside() {
  local init
  init=$(pgrep --parent "$container" --exact systemd) || return 1
  nsenter --target "$init" --all env -i LC_ALL=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin \
    bash -e -c "$1" < /dev/null
}

eventually() {
  local deadline=$((SECONDS + 90))
  until inside "$1" > /dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "never true: $1"; return 1; }
    sleep 0.3
  done
}

shows() { eventually "systemctl status --full $1 | grep 'Status:.*$2'"; }
has_joined() { eventually 'objctl status --json | grep -E "\"directory_connected\": ?true"'; }

failed=0
check() {
  local outcome=pass
  "$1" || { outcome=fail failed=1; }
  echo "$outcome $1" | tee -a "${CI_RESULTS:-/dev/null}"
}

waits_for_its_name_address_and_mount() {
  inside 'systemctl start --no-block objd' && shows objd 'host name node is unknown' &&
    inside 'echo 10.0.0.1 node >> /etc/hosts' && shows objd 'no interface has the address' &&
    inside 'systemctl start --no-block objdir' && shows objdir 'no interface has the address' &&
    inside 'ip link add eth0 type veth peer name eth1; ip address add 10.0.0.1/24 dev eth0
      ip link set eth0 up; ip link set eth1 up' && shows objd 'file system at /srv/disk is away' &&
    inside '[ -z "$(ls -A /srv/disk)" ]; mount /srv/disk' && has_joined &&
    eventually 'systemctl is-active objd && systemctl is-active objdir && ! systemctl status objd objdir | grep Status:'
}

warnings_have_their_priority() {
  inside 'journalctl -u objd -p warning..warning -o cat | grep -q "^[0-9].*event=start_waits"
    journalctl -u objd -p info..info -o cat | grep -q event=ready'
}

users_cannot_delete_each_others_objects() {
  inside 'echo data | runuser -u alice -- objctl put - --name a
    runuser -u bob -- objctl rm name:a 2>&1 | grep "may not delete"' &&
    eventually 'journalctl -u objd -p warning | grep "command_refused user=$(id -u bob)"'
}

the_sockets_folder_survives_a_restart() {
  inside 'mkdir /mnt/volume; mount --bind /run/objd /mnt/volume; systemctl restart objd' &&
    eventually 'objctl --socket /mnt/volume/objd.sock get name:a - | grep data'
}

objctl_restart_keeps_the_unit_active() {
  inside 'pid=$(systemctl show --value -p MainPID objd); echo data | objctl put - --name memory
    objctl restart; objctl get name:memory - | grep data
    [ "$(systemctl show --value -p MainPID objd)" = "$pid" ]' && eventually 'systemctl is-active objd | grep -x active'
}

a_failed_reload_shows() {
  local unit
  for unit in objd objdir; do
    inside "echo 'lsten = x' >> /etc/objd/$unit.conf; ! systemctl reload $unit" &&
      shows "$unit" "reload failed.*lsten" &&
      inside "sed -i /^lsten/d /etc/objd/$unit.conf; systemctl is-active $unit; systemctl reload $unit" &&
      eventually "! systemctl status $unit | grep Status:" || return 1
  done
}

a_wrong_secret_shows() {
  inside 'echo another secret than that > /etc/objd/secret; systemctl restart objd' && shows objd 'another cluster secret' &&
    inside 'systemctl restart objdir' && has_joined && eventually '! systemctl status objd | grep Status:'
}

# systemd's default gives up after five quick failures.
starts_again_after_any_number_of_failures() {
  inside 'systemctl stop objd; chmod 0 /srv/disk; systemctl start objd || true' &&
    eventually '[ "$(systemctl show --value -p NRestarts objd)" -ge 6 ]' &&
    inside 'chmod 1777 /srv/disk' && has_joined
}

starts_again_after_a_crash() {
  inside 'systemctl show --value -p MainPID objd objdir > /tmp/pids; systemctl kill --signal=KILL objd objdir' &&
    eventually '! systemctl show --value -p MainPID objd objdir | grep -xE "0|$(echo $(cat /tmp/pids) | tr " " "|")"' &&
    eventually 'objctl get name:a - | grep data'
}

a_wrong_configuration_stays_failed_and_is_an_error_in_the_journal() {
  inside 'echo "sokket = x" >> /etc/objd/objd.conf; ! systemctl restart objd' &&
    eventually 'systemctl is-failed objd' && eventually 'journalctl -t objd -p err | grep sokket'
}

install_stage
systemd-nspawn --quiet --boot --directory "$root" --private-network --register=no --keep-unit \
  --link-journal=no --resolv-conf=off --console=passive > /dev/null &
container=$!
trap 'kill "$container"; wait "$container" || true' EXIT
eventually 'systemctl is-system-running | grep -xE "running|degraded"'

check waits_for_its_name_address_and_mount
if [ "$failed" -eq 0 ]; then
  check warnings_have_their_priority
  check users_cannot_delete_each_others_objects
  check the_sockets_folder_survives_a_restart
  check objctl_restart_keeps_the_unit_active
  check a_failed_reload_shows
  check a_wrong_secret_shows
  check starts_again_after_any_number_of_failures
  check starts_again_after_a_crash
  check a_wrong_configuration_stays_failed_and_is_an_error_in_the_journal
fi

if [ "$failed" -ne 0 ]; then inside 'journalctl -u objd -u objdir -n 80 --no-pager'; fi
exit "$failed"
