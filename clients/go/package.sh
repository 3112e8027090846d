#!/usr/bin/env bash
# package.sh OUTDIR: writes the module without its tests to OUTDIR/nexadb-go-VERSION.tar.gz.
set -euo pipefail
mkdir -p "${1:?usage: package.sh OUTDIR}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
name=nexadb-go-$(sed -n 's/^const Version = "\(.*\)"$/\1/p' client.go)
rm -f "$out"/nexadb-go-*.tar.gz
tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" \
    --exclude='*_test.go' --exclude=channelprogram --transform "s,^,$name/," -c -- LICENSE README.md go.mod go.sum *.go internal |
    gzip -n >"$out/$name.tar.gz"
