# Drains the nodes that an upgrade or a rollback is about to delete. If this fails, Helm changes nothing.
set -euo pipefail

# The ConfigMap is still that of the running release.
if [[ ! -e /etc/coterie/chart/nodes ]] || (($(</etc/coterie/chart/nodes) <= NODES)); then
    echo "No node is removed."
    exit 0
fi
log_in

# The members beyond the wanted number, the last one first.
surplus() {
    local members i
    members=$(coterie node list --output json) || return
    members=${members//[[:space:]]/}
    for ((i = $(</etc/coterie/chart/nodes) - 1; i >= NODES; i--)); do
        if [[ $members == *"\"name\":\"$CLUSTER-$i\""* ]]; then echo "$CLUSTER-$i"; fi
    done
}

# All drains begin together, so that no replica moves to a node that leaves next.
names=$(surplus)
begun=()
for name in $names; do
    if ! coterie node drain "$name"; then
        for name in "${begun[@]}"; do coterie node undrain "$name" || true; done
        exit 1
    fi
    begun+=("$name")
done

# The Job's deadline ends this loop. The drains go on after that, and the next upgrade waits for them again.
until names=$(surplus) && [[ -z $names ]]; do
    for name in $names; do coterie node drain "$name" --wait --timeout 1m || true; done
    sleep 1
done
echo "The cluster has no node beyond $CLUSTER-$((NODES - 1))."
