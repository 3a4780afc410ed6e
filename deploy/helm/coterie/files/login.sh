# Makes the commands of a hook run as the user root, by a client certificate.
log_in() {
    if [[ -e /etc/coterie/ca/ca.key ]]; then
        ln -sf /etc/coterie/ca/ca.crt /etc/coterie/ca/ca.key /run/coterie/
        coterie cert issue --dir /run/coterie --client --valid-for 7d root >/dev/null
        export COTERIE_CERTS=/run/coterie/root
    elif [[ -e /etc/coterie/admin/tls.key ]]; then
        export COTERIE_CERTS=/etc/coterie/admin
    fi
}
