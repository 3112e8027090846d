# Helm's hooks: hook.sh pre-upgrade|pre-rollback|post. Members leave before their pods stop, and join
# after their pods have started. Every step can be repeated.
. /scripts/common.sh

# change DONE ARGUMENT...: changes the membership. A refusal that contains DONE is a success.
change() {
    local output
    find_leader && put_users || return
    output=$(nexadb cluster "$2" "$leader:6970" "${@:3}" 2>&1) || [[ $output == *"$1"* ]] || { echo "$output" >&2 && false; }
}

remove() { await "member $1 to leave" change "is not a member" remove --name "$RELEASE-$1"; }

has_service() { getent hosts "$(host "$1")" >/dev/null; }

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

update_users() {
    local table user
    find_leader && put_users && table=$(nexadb user list --host "$leader") || return
    while read -r user _; do
        if [[ $user =~ ^chart-(admin|app|node)-([1-9][0-9]*)$ ]] && ((BASH_REMATCH[2] < OLDEST_GENERATION)); then
            nexadb user remove "$user" --host "$leader" || return
        fi
    done <<<"$table"
}

if [ "$1" = post ]; then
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
# Nothing else needs a leader, so an upgrade can repair a cluster that is down.
for ordinal in "${ordinals[@]:MEMBERS}"; do
    if has_service "$ordinal"; then remove "$ordinal"; fi
done
