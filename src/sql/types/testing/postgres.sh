#!/bin/sh
# Runs the SQL on its standard input in a new cluster of Debian's PostgreSQL 15, which listens on a socket in a
# directory of its own and is gone afterwards. Prints what psql does.
set -eu
bin=/usr/lib/postgresql/15/bin
home=$(mktemp -d)
as=
if [ "$(id -u)" = 0 ]; then
    chown postgres "$home"
    as='runuser -u postgres --'
fi
cleanup() {
    $as "$bin/pg_ctl" -D "$home/data" -m immediate stop >/dev/null 2>&1 || true
    rm -rf "$home"
}
trap cleanup EXIT
cd "$home"
$as "$bin/initdb" -D "$home/data" -U postgres -A trust --locale=C --lc-ctype=C.UTF-8 --encoding=UTF8 --no-sync >/dev/null
$as "$bin/pg_ctl" -D "$home/data" -w -t 300 -l "$home/log" \
    -o "-k $home -c listen_addresses= -c fsync=off -c timezone=UTC" start >/dev/null
psql -XqAt -v ON_ERROR_STOP=1 -h "$home" -U postgres
