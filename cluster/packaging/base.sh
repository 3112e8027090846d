#!/usr/bin/env bash
# Makes a small Debian as a tar file: base.sh FILE PACKAGE,... It is this machine's release, else stable.
# A file of the same list is reused for a day, so that an image does not miss security updates.
set -euo pipefail
[ -z "$(find "$1" -mmin -1440 2>/dev/null)" ] || [ "$(cat "$1.packages" 2>/dev/null)" != "$2" ] || exit 0
release=$(. /etc/os-release && [ "$ID" = debian ] && echo "${VERSION_CODENAME:-stable}" || echo stable)
mmdebstrap --quiet --format=tar --variant=essential --include="$2" \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' "$release" "$1.new"
mv "$1.new" "$1"
echo "$2" >"$1.packages"
