# certificate.sh issue|renew HOST...: issues the node's certificate, or renews it daily. The node reloads it by itself.
set -euo pipefail

issue() {
    # The node's container does not mount the CA's Secret, so these links lead nowhere there.
    mkdir -p /run/coterie/certs
    ln -sf /etc/coterie/ca/ca.crt /etc/coterie/ca/ca.key /run/coterie/certs/
    coterie cert issue --dir /run/coterie/certs --valid-for 90d --output json "$POD" "$(</run/coterie/address)" "${@:2}"
}

if [[ $1 == issue ]]; then
    issue "$@"
    echo new >/run/coterie/issued
    exit
fi
trap 'exit 0' TERM
while true; do
    # The node is reading a new certificate as it starts, and a renewal could give it the key of another one.
    # After a failure, the container restarts and tries again at once.
    [[ -s /run/coterie/issued ]] || issue "$@"
    : >/run/coterie/issued
    sleep 86400 &
    wait
done
