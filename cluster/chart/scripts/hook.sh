# The chart's Jobs: hook.sh pre-upgrade|pre-rollback|users|post. Members leave before their pods
# stop, and join after their pods have started. Every step can be repeated.
. /scripts/common.sh

# change DONE ARGUMENT...: changes the membership. A refusal that contains DONE is a success.
change() {
    local output
    create_users || return
    output=$(nexadb cluster "$2" "$leader:6970" "${@:3}" 2>&1) || [[ $output == *"$1"* ]] || { echo "$output" >&2 && false; }
}

remove() { await "member $1 to leave" change "is not a member" remove --name "$RELEASE-$1"; }

# lists NAME TABLE: whether a row begins with NAME.
lists() { [[ $'\n'$2 == *$'\n'"$1 "* ]]; }

drop_slots() (
    for member in "${ordinals[@]::MEMBERS}"; do
        address=$(host "$member"):6970
        table=$(nexadb cluster slots "$address") || continue
        for removed in "${ordinals[@]:MEMBERS}"; do
            if lists "$RELEASE-$removed" "$table"; then nexadb cluster slots "$address" --drop "$RELEASE-$removed" || exit; fi
        done
    done
)

create_users() { find_leader && put_users; }

update_users() {
    local table user
    create_users && table=$(nexadb user list --host "$leader") || return
    while read -r user _; do
        if [[ $user =~ ^chart-(admin|app|node)-([1-9][0-9]*)$ ]] && ((BASH_REMATCH[2] < OLDEST_GENERATION)); then
            nexadb user remove "$user" --host "$leader" || return
        fi
    done <<<"$table"
}

# Whether a quorum, if there is one, outlasts a rollout. That replaces pods from the highest ordinal
# down and waits for each, so only the members that are down below a running one count.
survives_rollout() {
    local ordinal up count=0 missing=
    down=
    find_leader || return 0
    up=$(ready "${ordinals[@]::MEMBERS}")
    for ordinal in $(voters "$leader"); do
        ((ordinal < MEMBERS)) || continue
        count=$((count + 1))
        if [[ $up == *$ordinal* ]]; then down=$missing; else missing+=" $RELEASE-$ordinal"; fi
    done
    ((count - 1 - $(wc -w <<<"$down") > count / 2))
}

if [ "$1" = users ]; then
    await "a leader that accepts the Secret's admin or its previous admin" create_users
    exit
elif [ "$1" = post ]; then
    await "the users" update_users
    for ordinal in "${ordinals[@]:3:MEMBERS-3}"; do
        # DNS may have cached the absence of its Service.
        await "member $ordinal to respond" get "$(host "$ordinal")" /readyz >/dev/null
        await "member $ordinal to join" change "is a member already" add --name "$RELEASE-$ordinal" --address "$(host "$ordinal"):6970"
    done
    # A new release may have inherited the volumes of a larger one.
    for ordinal in "${ordinals[@]:MEMBERS}"; do remove "$ordinal"; done
    await "removed members to stop" drop_slots
    exit
fi

# A wrong setting fails here, before any pod restarts. The flags are those that others depend on.
nexadb serve --print-config --auth on --tls-cert /tls/tls.crt --tls-key /tls/tls.key \
    --node-name a --members a=a:6970,b=b:6970,c=c:6970 --advertise a:6970 >/dev/null
if [ "$1" = pre-rollback ] && [ -n "$GENERATED_ADMIN" ] && find_leader && can_log_in ADMIN; then
    lists "$GENERATED_ADMIN" "$(nexadb user list --host "$leader")" ||
        fail "the users of that revision were removed: run helm rollback without a revision, then use helm upgrade"
fi
if find_leader; then
    # They are optional for the pod, because Argo CD runs this before its first sync too.
    [ -n "${ADMIN_PASSWORD:-}" ] && [ -e /tls/tls.crt ] && [ -e "$NEXADB_TLS_AUTHORITY" ] ||
        fail "a Secret or ConfigMap that the values name is missing, or lacks a key"
fi
if [ "${ROLLOUT:-}" != "${CURRENT_ROLLOUT:-}" ] && [ -n "${ROLLOUT:-}" ]; then
    # A member may just be restarting.
    deadline=$((SECONDS + 20))
    until survives_rollout; do
        ((SECONDS < deadline)) || fail "restarting the members would lose the quorum, because of:$down." \
            "Repair that first. If it takes new values, add members.updateStrategy=OnDelete and delete its pod."
        sleep 1
    done
fi
# Nothing else needs a leader, so an upgrade can repair a cluster that is down.
for ordinal in "${ordinals[@]:MEMBERS}"; do
    if has_service "$ordinal"; then remove "$ordinal"; fi
done
