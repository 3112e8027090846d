# Runs a node that ends with its owner: sh watchdog.sh OWNER-PID TEMPORARY-DIRECTORY COMMAND...
# The directory is empty text if the data is to be kept. The Python and JavaScript clients have
# identical copies of this file.
#
# The shell becomes the node, so the node is the owner's child. The owner starts it as the leader
# of a new session, and dismisses the watchdog by killing that process group. While the group
# exists, the kernel does not reuse the node's process ID.
#
# PR_SET_PDEATHSIG would not do: it fires when the starting thread ends, and removes no directory.
owner=$1 temporary=$2 node=$$
shift 2

# A zombie does not count: its parent may never reap it.
is_running() {
    kill -0 "$1" || return 1
    read -r stat <"/proc/$1/stat" || return 0
    case ${stat##*) } in Z*) return 1 ;; esac
}

# A pipe on standard input reports the owner's exit or exec at once. The owner's forked children
# keep that pipe open, so its process ID is polled too.
wait_for_owner() {
    {
        [ -c /dev/fd/3 ] || { read -r _ <&3; echo; } &
        { while is_running "$owner"; do sleep 0.25; done; echo; } &
    } | read -r _
}

# Sends a signal, and waits up to 30 s for the node's exit.
end_node() {
    kill "-$1" "$node"
    polls=0
    while is_running "$node"; do
        [ $((polls += 1)) -le 600 ] || return 1
        sleep 0.05
    done
}

exec 3<&0 </dev/null
{
    export PATH="/usr/bin:/bin:$PATH"
    wait_for_owner
    if [ -n "$temporary" ]; then
        end_node KILL
        rm -rf -- "$temporary"
    else
        end_node TERM
    fi
    kill -KILL 0
} >/dev/null 2>&1 &
exec "$@" 3<&-
