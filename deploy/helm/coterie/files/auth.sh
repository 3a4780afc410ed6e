# Creates the user root unless it exists, and enables authentication. An existing password is not changed.
set -euo pipefail
log_in

enable_authentication() {
    local users
    users=$(coterie user list --output json) || return
    if [[ ${users//[[:space:]]/} != *'"name":"root","roles"'* ]]; then
        coterie user add root --new-password-file /etc/coterie/root/password || return
    fi
    coterie auth enable
}

# The Job's deadline ends this loop if the cluster does not start.
until enable_authentication; do sleep 2; done

# The arguments are the provider's settings.
if (($# > 0)); then coterie auth oidc enable "$@"; fi
