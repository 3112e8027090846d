#!/usr/bin/env bash
# New settings, typed numbers, id matching and a drill with the tools: command_line.sh BIN.
# It ends with 1 at the first result that is wrong.
set -u
bin=$1
cd "$(mktemp -d)" || exit 1
for name in $(compgen -e NEXADB_); do unset "$name"; done
nodes=()
trap 'for node in "${nodes[@]}"; do kill -9 "$node" 2>/dev/null; done; rm -rf "$PWD"' EXIT

fail() { echo "command_line.sh, line ${BASH_LINENO[1]}: $*"; exit 1; }
# gives CODE TEXT COMMAND...: the command ends with this exit code, and TEXT stands in its output (with errors)
gives() {
  local code=$1 text=$2 out rc; shift 2
  out=$("$@" 2>&1 </dev/null); rc=$?
  [ "$rc" = "$code" ] || fail "exit code $rc instead of $code: $* -> ${out:0:400}"
  [[ $out == *"$text"* ]] || fail "no '$text': $* -> ${out:0:400}"
}
# says TEXT COMMAND...: the standard output is just this
says() {
  local text=$1 out; shift
  out=$("$@" 2>/dev/null </dev/null) || fail "exit code $?: $*"
  [ "$out" = "$text" ] || fail "'${out:0:400}' instead of '$text': $*"
}
# serve FOLDER OPTIONS...: starts a node on a free port and sets `port` to the one that its start line names
serve() {
  local folder=$1; shift
  "$bin" serve --data-dir "$folder" --port 0 --admin-port 0 --memory 64MiB "$@" >"$folder.out" 2>"$folder.err" </dev/null &
  node=$!; nodes+=("$node")
  for _ in $(seq 300); do
    port=$(sed -n 's/^nexadb .* listening on 127.0.0.1:\([0-9]*\), metrics on http.*, durability .*/\1/p' "$folder.out")
    [ -n "$port" ] && return
    sleep 0.1
  done
  fail "no start line: $(tail -n2 "$folder.err")"
}
stop() { kill -TERM "$1"; wait "$1" || fail "a node that was told to stop ended with $?"; }
# soon COMMAND...: the command succeeds within 20 s
soon() {
  local end=$((SECONDS + 20))
  until "$@" >/dev/null 2>&1 </dev/null; do [ "$SECONDS" -lt "$end" ] || fail "no success within 20 s: $*"; sleep 0.1; done
}

gives 0 "plan-cache" "$bin" serve --disable-optimizations all --print-config
serve data --no-http --backup-repository backups --archive-interval 1s --disk-reserve 16MiB \
  --default-read-concern committed
export NEXADB_PORT=$port
has_backup() { "$bin" backup list backups | grep -q auto-; }
soon has_backup

# Typed numbers, a covered query and an explained pipeline in the shell.
gives 0 "" "$bin" shell -e 'db.wares.insert({_id: Long("7"), stock: Int32(1), price: Double(2), code: BinData(0, "AQ==")})' \
  -e 'db.wares.createIndex({stock: 1})'
says 1 "$bin" shell -e 'db.wares.count({price: {$type: "double"}, code: {$type: "binData"}})'
gives 0 '"covered": true' "$bin" shell -e 'db.wares.find({stock: 1}, {stock: 1}).hint("stock_1").explain()'
gives 0 '"stages"' "$bin" shell -e 'db.wares.aggregate([{$sort: {price: 1}}, {$match: {stock: 1}}]).explain()'

# An import takes "7" for the stored 7, unless ids are exact.
echo '{"_id": "7", "stock": 5}' >wares.jsonl
gives 0 "" "$bin" import wares wares.jsonl --mode upsert
says 1 "$bin" shell -e 'db.wares.count({_id: 7, stock: 5})'
gives 0 "" "$bin" import wares wares.jsonl --mode upsert --exact-ids
says 2 "$bin" shell -e 'db.wares.count()'

mkdir scratch
gives 0 "" "$bin" backup drill backups --scratch-dir scratch
stop "$node"
gives 0 "" "$bin" check data
