#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# make_root.sh -- makes a bare Debian system in a folder, from this machine's mirror
#
# It has the users alice and bob, and an apt that asks nothing. Run it as root.
# Usage: make_root.sh FOLDER PACKAGE[,PACKAGE]... [RELEASE], by default that of this machine
# shellcheck disable=SC2016 # apt-get expands its format
set -euo pipefail
own=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
root=$1 packages=$2 release=${3:-$own}

mirror=$(apt-get indextargets --format '$(REPO_URI)' "Codename: $own" 'Label: Debian' | sed -n 1p)
debootstrap --variant=minbase --include="$packages" "$release" "$root" ${mirror:+"$mirror"} | tail -n 1
printf '%s\n' 'APT::Get::Assume-Yes "true";' 'APT::Install-Recommends "false";' 'quiet "2";' \
  'Dpkg::Use-Pty "false";' 'Dpkg::Options:: "--force-unsafe-io";' > "$root/etc/apt/apt.conf.d/test"
chroot "$root" apt-get update
chroot "$root" useradd alice
chroot "$root" useradd bob
