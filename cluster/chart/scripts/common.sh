# Shared by the chart's containers, which have Bash and coreutils but no HTTP client.
set -euo pipefail
# Process 1 ignores signals that it does not handle.
trap 'exit 143' TERM

ordinals=(0 1 2 3 4 5 6)

host() { echo "$RELEASE-$1.$DOMAIN"; }

has_service() { getent hosts "$(host "$1")" >/dev/null; }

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

# ready ORDINAL...: prints those of these members that lead or follow a leader.
ready() {
    local ordinal address
    for ordinal; do
        address=$(host "$ordinal")
        [ "$RELEASE-$ordinal" != "$HOSTNAME" ] || address=127.0.0.1
        { ! get "$address" /readyz >/dev/null || echo "$ordinal"; } &
    done | sort
}

# voters HOST: prints the ordinals of the voting members, or the first three if HOST does not tell.
voters() {
    local found
    found=$(nexadb cluster status "$1" 2>/dev/null | sed -nE "s/^$RELEASE-([0-6]) .* yes  .*/\1/p") || true
    echo "${found:-0 1 2}"
}

# as PREFIX ARGUMENT...: runs nexadb as the user in PREFIX_USERNAME and PREFIX_PASSWORD. Without a
# password, the pod's certificate is the login.
as() (
    user=$1_USERNAME password=$1_PASSWORD
    unset NEXADB_USER NEXADB_PASSWORD
    [ -z "${!password:-}" ] || export NEXADB_USER=${!user} NEXADB_PASSWORD=${!password}
    exec nexadb "${@:2}"
)

can_log_in() { as "$1" status --host "$leader" &>/dev/null; }

# put_user AS PREFIX ROLE OPTION...: creates the user or sets its password. Standard output would
# put the user's API key into the log.
put_user() {
    local user=$2_USERNAME password=$2_PASSWORD
    if [ -z "${!password:-}" ]; then
        as "$1" user add "${!user}" --role "$3" --no-password "${@:4}" >/dev/null ||
            as "$1" user role "${!user}" "$3" "${@:4}"
        return
    fi
    printf '%s\n' "${!password}" | as "$1" user add "${!user}" --role "$3" --new-password-file - "${@:4}" >/dev/null ||
        # Another pod may have just created it, and a password change would end its logins.
        { [ -n "$leader" ] && can_log_in "$2"; } ||
        printf '%s\n' "${!password}" | as "$1" user passwd "${!user}" --new-password-file - "${@:4}"
}

# Makes the Secret's credentials valid. After a rotation, the only admin is the previous one. In a
# new cluster it is the nodes' user, which loses that role here.
put_users() {
    local table
    can_log_in ADMIN ||
        { [ -n "${PREVIOUS_ADMIN_PASSWORD:-}" ] && put_user PREVIOUS_ADMIN ADMIN admin --host "$leader"; } ||
        put_user NODE ADMIN admin --host "$leader" || return
    can_log_in NODE || put_user ADMIN NODE replication --host "$leader" || return
    table=$(as ADMIN user list --host "$leader" | tr -s ' ') || return
    if [ "$NODE_USERNAME" != "$ADMIN_USERNAME" ] && [[ $'\n'$table == *$'\n'"$NODE_USERNAME admin"* ]]; then
        as ADMIN user role "$NODE_USERNAME" replication --host "$leader" || return
    fi
    can_log_in APP || put_user ADMIN APP write --host "$leader"
}
