# Prepares the volume of a member or read replica, and becomes its node: start.sh member|replica.
. /scripts/common.sh

volume=/var/lib/nexadb
data=$volume/data
# Renamed to $data when it is complete, so an interrupted start begins again.
draft=$volume/draft

restore() { TMPDIR=$volume nexadb backup restore "$1" "$draft" "${@:2}" ${KEY_FILE:+--key-file "$KEY_FILE"}; }

# Whether every other member responds, and none has data. Silence proves nothing: this member may
# have lost its volume while the others are down.
is_new_cluster() {
    local ordinal metrics
    for ordinal in "${ordinals[@]:1}"; do
        if metrics=$(get "$(host "$ordinal")" /metrics); then
            [[ $metrics == *$'\nnexadb_wal_end_lsn 0\n'* ]] || return
        else
            ((ordinal > 2)) && ! has_service "$ordinal" || return
        fi
    done
}

can_join_or_bootstrap() { find_leader || is_new_cluster; }

# Without a leader nothing can be checked, and an election may need this node.
has_user() { ! find_leader || can_log_in NODE; }

bootstrap() {
    [ -z "$RESTORE_REPOSITORY" ] || restore "$RESTORE_REPOSITORY" --to "$RESTORE_TO"
    # This pod has no other credentials. A Job uses the role to create the admin, and then revokes it.
    put_user NODE NODE admin --data-dir "$draft"
    as NODE user role "$NODE_USERNAME" admin --data-dir "$draft"
    touch "$volume/bootstrapped"
    mv "$draft" "$data"
    sync "$volume"
}

# Spares the leader a snapshot. A repository to which it does not archive may be another cluster's.
seed_replica() {
    local archives='nexadb_archive_(written_bytes_total [1-9]|failures_total 0)'
    if [[ $(get "$leader" /metrics) =~ $archives ]] && restore "$REPOSITORY" --as-follower --to latest; then
        mv "$draft" "$data"
    else
        echo "no usable backup: the leader will send the data" >&2
        rm -rf "$draft"
    fi
}

# The kubelet updates a mounted Secret or ConfigMap by replacing this link.
certificate_versions() { readlink /tls/..data "${NEXADB_TLS_AUTHORITY%/*}/..data"; }

reload_certificates() {
    local loaded=$1 current
    while sleep 5; do
        current=$(certificate_versions)
        [ "$current" = "$loaded" ] || kill -HUP $$
        loaded=$current
    done
}

touch /tmp/starting
rm -rf "$draft"
if [ ! -e "$data" ] && [ "$HOSTNAME" = "$RELEASE-0" ]; then
    await "a leader, or for all members of a new cluster" can_join_or_bootstrap
    [ -n "$leader" ] || bootstrap
elif [ ! -e "$data" ] && [ "$1" = replica ]; then
    await "a leader" find_leader
    [ -z "$REPOSITORY" ] || seed_replica
fi

await "the cluster to accept the login of $NODE_USERNAME" has_user
if [ -n "$leader" ]; then
    follow=$leader:6970
elif [ -e "$volume/bootstrapped" ]; then
    follow=off
elif [ "$HOSTNAME" = "$RELEASE-0" ]; then
    follow=$(host 1):6970
else
    follow=$(host 0):6970
fi

if [ "$1" = replica ]; then
    flags=(--advertise "$HOSTNAME.$RELEASE-replica.$DOMAIN:6970" --temporary-slot)
else
    # Always the first three: a list that changed pod by pod could form two majorities. The
    # membership that the hooks store overrides it.
    flags=(--advertise "$HOSTNAME.$DOMAIN:6970"
        --members "$RELEASE-0=$(host 0):6970,$RELEASE-1=$(host 1):6970,$RELEASE-2=$(host 2):6970")
    [ -z "$REPOSITORY" ] || flags+=(--backup-repository "$REPOSITORY" ${KEY_FILE:+--backup-key-file "$KEY_FILE"})
fi

if [[ $POD_IP == *:* ]]; then bind=::; else bind=0.0.0.0; fi
if [ -n "${NODE_PASSWORD:-}" ]; then
    printf '%s\n' "$NODE_PASSWORD" >/tmp/node.password
    flags+=(--replication-password-file /tmp/node.password)
fi
# The probe's patience begins after a restore.
touch /tmp/starting
reload_certificates "$(certificate_versions)" &
exec nexadb serve --data-dir "$data" --node-name "$HOSTNAME" --follow "$follow" "${flags[@]}" \
    --host "$bind" --admin-host "$bind" --memory "$((MEMORY_LIMIT_MIB * MEMORY_PERCENT / 100))MiB" \
    --auth on --replication-user "$NODE_USERNAME" \
    --tls-cert /tls/tls.crt --tls-key /tls/tls.key --replication-tls --replication-tls-ca "$NEXADB_TLS_AUTHORITY"
