# Shared by the chart's containers, which have Bash and coreutils but no HTTP client.
set -euo pipefail
# Process 1 ignores signals that it does not handle.
trap 'exit 143' TERM

ordinals=(0 1 2 3 4 5 6)

host() { echo "$RELEASE-$1.$DOMAIN"; }

fail() {
    echo "$*" >&2
    exit 1
}

# get HOST PATH: prints a response of the admin port, and fails unless its status is 200.
get() {
    local response
    response=$(timeout 2 bash -c 'exec 3<>"/dev/tcp/$0/6971" &&
        printf "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" "$1" >&3 && cat <&3' "$@" 2>/dev/null) &&
        [[ $response == "HTTP/1.1 200 "* ]] && echo "$response"
}

# Sets `leader` to the leader's host, or fails.
find_leader() {
    local ordinal
    for ordinal in "${ordinals[@]}"; do
        leader=$(host "$ordinal")
        if [ "$RELEASE-$ordinal" != "$HOSTNAME" ] && get "$leader" /leader >/dev/null; then return; fi
    done
    leader=
    return 1
}

# await WHAT COMMAND...: repeats the command until it succeeds.
await() {
    "${@:2}" && return
    echo "waiting for $1" >&2
    until "${@:2}"; do sleep 1; done
}

# as PREFIX ARGUMENT...: runs nexadb as the user in PREFIX_USERNAME and PREFIX_PASSWORD.
as() {
    local user=$1_USERNAME password=$1_PASSWORD
    NEXADB_USER=${!user:-} NEXADB_PASSWORD=${!password:-} nexadb "${@:2}"
}

can_log_in() { as "$1" status --host "$leader" &>/dev/null; }

# put_user AS PREFIX OPTION...: creates the user or sets its password. Standard output would put
# the user's API key into the log.
put_user() {
    local user=$2_USERNAME password=$2_PASSWORD
    local -A roles=([ADMIN]=admin [APP]=write [NODE]=replication)
    printf '%s\n' "${!password}" | as "$1" user add "${!user}" --role "${roles[$2]}" --new-password-file - "${@:3}" >/dev/null ||
        # Another pod may have just created it, and a password change would end its logins.
        { [ -n "$leader" ] && can_log_in "$2"; } ||
        printf '%s\n' "${!password}" | as "$1" user passwd "${!user}" --new-password-file - "${@:3}"
}

# Makes the Secret's credentials valid. After a rotation, only the previous admin exists.
put_users() {
    can_log_in ADMIN || put_user PREVIOUS_ADMIN ADMIN --host "$leader" || return
    can_log_in NODE || put_user ADMIN NODE --host "$leader" || return
    can_log_in APP || put_user ADMIN APP --host "$leader"
}
