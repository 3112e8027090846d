#!/usr/bin/env bash
# Indexes, changed members and a witness with the tools: command_line.sh BIN ADDRESS ADDRESS ADDRESS.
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
# serve FOLDER OPTIONS...: starts a node on a free port, or on `fixed`, and sets `port` to the one that its start line names
serve() {
  local folder=$1; shift
  "$bin" serve --data-dir "$folder" --port "${fixed:-0}" --admin-port 0 --memory 64MiB "$@" >"$folder.out" 2>"$folder.err" </dev/null &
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
streams() { "$bin" cluster lag "$1" | grep -q "$2.*streaming"; }

# Indexes, operators and aggregation.
serve single --no-http
export NEXADB_PORT=$port
for n in 1 2 3 4; do echo "{\"_id\": \"p$n\", \"n\": $n, \"odd\": $((n % 2)), \"vector\": [$n, 1]}"; done >people.jsonl
gives 0 "" "$bin" import people people.jsonl --index odd,-n --vector-index vector:l2:2
gives 0 "" "$bin" shell -e 'db.people.createIndex({n: 1}, {unique: true})'
gives 0 "odd_1_n_-1" "$bin" shell -e 'db.people.getIndexes()'
gives 4 "" "$bin" shell -e 'db.people.insert({n: 1})'
gives 0 "n_1" "$bin" shell -e 'db.people.find({n: 2}).explain()'
gives 0 "p4" "$bin" shell -e 'db.people.vectorSearch([9, 1], {limit: 1, metric: "l2", effort: "fast"})'
gives 0 "" "$bin" shell -e 'db.people.updateMany({odd: 1}, {$inc: {n: 10}})'
gives 0 '"sum": 30' "$bin" shell -e 'db.people.aggregate([{$group: {_id: null, sum: {$sum: "$n"}}}])'
gives 0 "" "$bin" shell -e 'db.people.deleteMany({odd: 0})' -e 'db.people.dropIndex("n_1")'
says 2 "$bin" shell -e 'db.people.count()'
unset NEXADB_PORT
stop "$node"
gives 0 "" "$bin" check single

# A third member joins, and the second is removed.
one=$2 two=$3 three=$4
members=(--members "n1=$one,n2=$two" --no-http)
fixed=${one#*:} serve n1 --node-name n1 "${members[@]}"; first=$node
fixed=${two#*:} serve n2 --node-name n2 "${members[@]}" --follow "$one"; second=$node
fixed=${three#*:} serve n3 --node-name n3 "${members[@]}" --follow "$one"; third=$node
soon streams "$one" n2
soon streams "$one" n3
gives 0 "" "$bin" shell "nexadb://$one" -e 'db.users.insert({_id: "x"}, {w: 3, wtimeout_ms: 10000})'
gives 0 "n3" "$bin" cluster add "$one" --name n3 --address "$three"
gives 0 "" "$bin" cluster remove "$one" --name n2
stop "$second"
gives 0 "" "$bin" shell "nexadb://$one" -e 'db.users.insert({_id: "y"}, {w: "majority", wtimeout_ms: 10000})'
stop "$third"
stop "$first"

# Two nodes and a witness: the follower takes over when the leader is killed.
"$bin" witness --data-dir witness --port "${three#*:}" >witness.out 2>&1 </dev/null &
witness=$!; nodes+=("$witness")
soon "$bin" ping --port "${three#*:}"
fixed=${one#*:} serve w1 --node-name n1 "${members[@]}" --coordination "witness://$three/shop"; first=$node
fixed=${two#*:} serve w2 --node-name n2 "${members[@]}" --coordination "witness://$three/shop" --follow "$one"; second=$node
both_vote() { "$bin" status --port "${one#*:}" | grep -q "n1 and n2 have everything"; }
soon both_vote
gives 0 "" "$bin" shell "nexadb://$one" -e 'db.users.insert({_id: "x"}, {w: "majority", wtimeout_ms: 10000})'
gives 0 "shop" "$bin" status --port "${three#*:}"
kill -9 "$first"
soon "$bin" shell "nexadb://$two" -e 'db.users.updateOne({_id: "y"}, {$set: {n: 1}}, {upsert: true, w: "majority"})'
says 2 "$bin" shell "nexadb://$two" -e 'db.users.count()'
stop "$second"
stop "$witness"
