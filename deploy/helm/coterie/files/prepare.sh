# Writes what the node must know before it starts: its Service's address, its zone and its data center.
set -euo pipefail

# Nodes know each other by IP address. The address of the pod's own Service survives rescheduling.
host=$POD.$NAMESPACE.svc
until entry=$(getent ahosts "$host"); do
    echo "Waiting for the Service $host. Change the number of nodes with Helm, not with kubectl scale." >&2
    sleep 2
done
echo "${entry%% *}" >/run/coterie/address

# label NAME FILE: saves a label of the Kubernetes node that runs this pod.
label() {
    if [[ ! $machine =~ \"$1\":\ ?\"([^\"]+)\" ]]; then
        echo "The Kubernetes node $MACHINE has no label $1." >&2
        exit 1
    fi
    echo "${BASH_REMATCH[1]}" >"/run/coterie/$2"
}

if [[ -n ${ZONE_LABEL:-}${DATA_CENTER_LABEL:-} ]]; then
    # The token is passed on stdin, because arguments are visible to other processes.
    machine=$(curl --fail --silent --show-error --noproxy '*' --max-time 30 --cacert /etc/coterie/api/ca.crt --header @- \
        "https://kubernetes.default.svc/api/v1/nodes/$MACHINE" <<<"Authorization: Bearer $(</etc/coterie/api/token)")
    if [[ -n ${ZONE_LABEL:-} ]]; then label "$ZONE_LABEL" zone; fi
    if [[ -n ${DATA_CENTER_LABEL:-} ]]; then label "$DATA_CENTER_LABEL" data-center; fi
fi
