#!/usr/bin/env bash
# Search, transactions, file formats and point-in-time recovery with the tools: command_line.sh BIN.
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

printf '%064d\n' 7 >backup.key
export NEXADB_BACKUP_KEY_FILE=backup.key
serve data --no-http --backup-repository backups --archive-interval 1s
export NEXADB_PORT=$port
has_backup() { "$bin" backup list backups | grep -q auto-; }
soon has_backup

# Search, collations, types, validators and transactions in the shell.
gives 0 "" "$bin" shell -e 'db.createCollection("wares", {validator: {$jsonSchema: {required: ["title"]}}})' \
  -e 'db.wares.insert({_id: 7, title: "Red mug", loc: [12.5, 41.9], price: NumberDecimal("19.90")})' \
  -e 'db.wares.createIndex({title: "text"})' -e 'db.wares.createIndex({loc: "2dsphere"})'
gives 2 "required" "$bin" shell -e 'db.wares.insert({n: 1})'
gives 0 '"Red mug"' "$bin" shell -e 'db.wares.textSearch("mugs")'
says 1 "$bin" shell -e 'db.wares.count({title: "RED MUG"}, {collation: {locale: "en", strength: 2}})'
says 1 "$bin" shell -e 'db.wares.count({title: /^red/i, loc: {$geoWithin: {$box: [[12, 41], [13, 42]]}}})'
gives 0 "" "$bin" shell -e begin -e 'db.wares.deleteMany({})' -e abort
gives 0 '"written": 2' "$bin" shell -e begin -e 'db.orders.insert({_id: "o"})' \
  -e 'db.wares.update(7, {$inc: {price: NumberDecimal("2.5")}})' -e commit

# Compressed files keep the types.
for file in wares.jsonl.gz wares.jsonl.zst; do
  gives 0 "" "$bin" export wares "$file" --extended-json
  gives 0 "" "$bin" import copy "$file" --keep-types --drop-collection
  says 1 "$bin" shell -e 'db.copy.count({_id: 7, price: NumberDecimal("22.40")})'
done
gives 0 "" "$bin" compact wares
gives 0 "" "$bin" ops

# A wrong delete is undone from the archive.
gives 0 "" "$bin" shell -e 'db.orders.deleteMany({})'
find_delete() {
  lsn=$("$bin" backup log backups --collection orders --operation delete --records | awk 'NR == 2 { print $2 }')
  [ -n "$lsn" ]
}
soon find_delete
gives 0 "" "$bin" backup list backups --windows
gives 0 "1 document" "$bin" backup restore backups --before-lsn "$lsn" --collection orders \
  --into orders --missing-only --scratch-dir .
says 1 "$bin" shell -e 'db.orders.count()'
stop "$node"
gives 0 "" "$bin" backup verify backups
gives 0 "" "$bin" check data
