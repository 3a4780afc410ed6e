#!/usr/bin/env bash
# build.sh deb|tarball BINARY OUTPUT-DIRECTORY [VERSION]: a package of that binary; prints its path.
# The same binary gives the same bytes.
set -euo pipefail

kind=$1 binary=$(realpath "$2") out=$(mkdir -p "$3" && realpath "$3")
here=$(dirname "$(realpath "$0")")
source=$(dirname "$(dirname "$here")")
version=${4:-$("$binary" version --output json | sed -n 's/.*"version": *"\([^"]*\)".*/\1/p')}
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$source" log -1 --format=%ct 2>/dev/null || echo 0)}
machine=$(uname -m)
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
umask 022

put() { install -D -m "$1" "$2" "$stage/$3"; }

# Debian packages whose code is compiled into the program.
static_packages=(librocksdb-dev liblua5.1-0-dev lua-bitop-dev libcli11-dev libtomlplusplus-dev)

# licenses PREFIX PACKAGE...: their copyright files, and the common licence texts that those refer to.
licenses() {
    local to=$1/share/doc/coterie/licenses package text
    for package in "${@:2}"; do put 644 "/usr/share/doc/$package/copyright" "$to/$package"; done
    for text in /usr/share/common-licenses/*; do
        if grep -rqE "$text([^-.[:alnum:]]|\.?\$|\. )" "$stage/$to"; then put 644 "$text" "$to/common/$(basename "$text")"; fi
    done
}

# The Debian package that installed a library. dpkg knows it under /lib or under /usr/lib.
package_of() {
    local path
    path=$(realpath "$1")
    dpkg-query --search "*${path#/usr}" | sed -n '1s/:.*//p'
}

# What both have: the program without its symbols, its manual, man pages, completions and notices.
common() {
    local prefix=$1 share=$1/share
    strip --strip-all -o "$stage/program" "$binary"
    "$binary" man "$stage/man"
    gzip -9n "$stage"/man/*.1
    for page in "$stage"/man/*.gz; do put 644 "$page" "$share/man/man1/$(basename "$page")"; done
    rm -r "$stage/man"
    mkdir -p "$stage/$share"/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    "$binary" completion bash >"$stage/$share/bash-completion/completions/coterie"
    "$binary" completion zsh >"$stage/$share/zsh/vendor-completions/_coterie"
    "$binary" completion fish >"$stage/$share/fish/vendor_completions.d/coterie.fish"
    "$here/manual.py" "$stage/$share/doc/coterie"
    # Earlier packages had these two here, and Prometheus and Grafana may be configured with the paths.
    ln -s docs/alerts.yml docs/dashboard.json "$stage/$share/doc/coterie"
    licenses "$prefix" "${static_packages[@]}"
    chmod -R u+rwX,go+rX,go-w "$stage/$prefix"
}

deb() {
    local architecture depends scripts=$stage/DEBIAN
    architecture=$(dpkg --print-architecture)
    common usr
    install -D -m 755 "$stage/program" "$stage/usr/bin/coterie"
    rm "$stage/program"
    put 644 "$here/coterie.service" lib/systemd/system/coterie.service
    put 644 "$here/coterie.toml" etc/coterie/coterie.toml
    put 644 "$source/LICENSE" usr/share/doc/coterie/copyright
    mkdir -p "$stage/var/lib/coterie" "$scripts"
    # dpkg-shlibdeps wants to stand in a source package.
    mkdir "$stage/debian" && printf 'Source: coterie\n\nPackage: coterie\nArchitecture: any\n' >"$stage/debian/control"
    depends=$(cd "$stage" && dpkg-shlibdeps -O usr/bin/coterie 2>/dev/null | sed 's/^shlibs:Depends=//')
    rm -r "$stage/debian"
    cat >"$scripts/control" <<END
Package: coterie
Version: $version
Architecture: $architecture
Maintainer: The Coterie authors <coterie@localhost>
Installed-Size: $(du -sk --exclude=DEBIAN "$stage" | cut -f1)
Depends: $depends, passwd
Built-Using: $(dpkg-query -W -f '${source:Package} (= ${source:Version})' librocksdb-dev)
Section: database
Priority: optional
Description: distributed database for etcd, Redis, PostgreSQL and Kafka clients
 One clustered program that serves unmodified etcd, Redis, PostgreSQL, Kafka,
 SQS, KurrentDB and Cassandra clients. Replication and consistency are set per keyspace.
END
    echo /etc/coterie/coterie.toml >"$scripts/conffiles"
    for script in postinst prerm postrm; do install -m 755 "$here/$script" "$scripts/$script"; done
    local package=$out/coterie_${version}_$architecture.deb
    dpkg-deb --root-owner-group -Zgzip --build "$stage" "$package" >/dev/null
    echo "$package"
}

# All libraries but the C library's go with it: it runs wherever that is as new as Debian 12's.
tarball() {
    local name=coterie-$version-linux-$machine library packages=()
    common "$name"
    install -D -m 755 "$stage/program" "$stage/$name/lib/coterie"
    rm "$stage/program"
    for library in $(ldd "$binary" | awk '$3 ~ /^\// { print $3 }' | grep -Ev '/(libc|libm|libdl|librt|libpthread|libresolv)\.so'); do
        put 755 "$library" "$name/lib/$(basename "$library")"
        packages+=("$(package_of "$library")")
    done
    licenses "$name" "${packages[@]}"
    put 755 "$here/run.sh" "$name/bin/coterie"
    put 644 "$here/coterie.toml" "$name/coterie.toml"
    put 644 "$here/coterie.service" "$name/coterie.service"
    put 644 "$source/LICENSE" "$name/LICENSE"
    put 644 "$source/NOTICE" "$name/NOTICE"
    local package=$out/$name.tar.gz
    tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
        -c "$name" | gzip -9n >"$package"
    echo "$package"
}

case $kind in
deb | tarball) "$kind" ;;
*) echo "build.sh: a deb or a tarball?" >&2 && exit 1 ;;
esac
