#!/usr/bin/env bash
# build.sh deb|tarball|image|chart|release BINARY OUTPUT-DIRECTORY [VERSION]: packages that binary, and prints each file's path.
# `release` is the other four and SHA256SUMS. The same binary gives the same bytes. GZIP_LEVEL=1 is faster than the default, 9.
set -euo pipefail

kind=$1 binary=$(realpath "$2") out=$(mkdir -p "$3" && realpath "$3")
here=$(dirname "$(realpath "$0")")
source=$(dirname "$(dirname "$here")")
reported() { "$binary" version --output json | python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }
version=${4:-$(reported version)} commit=$(reported commit) format_version=$(reported format_version)
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$source" log -1 --format=%ct 2>/dev/null || echo 0)}
machine=$(uname -m) architecture=$(dpkg --print-architecture) level=${GZIP_LEVEL:-9}
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
umask 022

put() { install -D -m "$1" "$2" "$stage/$3"; }

# Debian packages whose code is compiled into the program.
static_packages=(librocksdb-dev liblua5.1-0-dev lua-bitop-dev libabsl-dev libcli11-dev libtomlplusplus-dev)
# On Debian 13, some libraries are unpacked here instead of installed (cmake/pinned.cmake).
unpacked=$source/build/debian-12 unpacked_packages=(librocksdb-dev libpg-query-dev libicu-dev libre2-dev)
if [[ -d $unpacked/usr ]]; then static_packages+=("${unpacked_packages[@]}"); fi

# The value of the field Built-Using. A package's Source field has a version only if that differs from its own.
built_using() {
    if [[ ! -d $unpacked/usr ]]; then
        dpkg-query -W -f '${source:Package} (= ${source:Version})' librocksdb-dev
        return
    fi
    (cd "$unpacked/control" && awk -F '[ ()]+' '
        $1 == "Source:" { name = $2; version = $3 }
        $1 == "Version:" { printf "%s%s (= %s)", count++ ? ", " : "", name, version == "" ? $2 : version }' "${unpacked_packages[@]}")
}

# licenses PREFIX PACKAGE...: their copyright files, and the common licence texts that those refer to.
licenses() {
    local to=$1/share/doc/coterie/licenses package text
    for package in "${@:2}"; do
        text=/usr/share/doc/$package/copyright
        if [[ -e $unpacked$text ]]; then text=$unpacked$text; fi
        put 644 "$text" "$to/$package"
    done
    for text in /usr/share/common-licenses/*; do
        if grep -rqE "$text([^-.[:alnum:]]|\.?\$|\. )" "$stage/$to"; then put 644 "$text" "$to/common/$(basename "$text")"; fi
    done
}

# static_licenses PREFIX: those of the code in the program, including the console's npm packages, which the build installs.
static_licenses() {
    local package
    licenses "$1" "${static_packages[@]}"
    for package in preact uplot; do
        put 644 "$source/console/node_modules/$package/LICENSE" "$1/share/doc/coterie/licenses/$package"
    done
}

# The Debian packages that installed these files. dpkg knows each either with or without /usr, and fails for the other name.
packages_of() {
    { dpkg-query --search $(realpath "$@" | sed 'p; s|^/usr||') 2>/dev/null || true; } | sed -n '/^diversion /!s/:.*//p' | sort -u
}

# The shared libraries that these programs load.
libraries_of() { ldd "$@" | awk '/^\t/ && $3 ~ /^\// { print $3 }' | sort -u; }

# The runtime of the GCC that built the program, which is newer than Debian's. system_libraries_of leaves it out.
runtime_names='/(libstdc\+\+|libgcc_s)\.so'
system_libraries_of() { libraries_of "$@" | grep -Ev "$runtime_names"; }

# gcc_runtime DIRECTORY PREFIX: those libraries without their symbols, and their licence, which is the same in every version.
gcc_runtime() {
    local library
    mkdir -p "$stage/$1"
    for library in $(libraries_of "$binary" | grep -E "$runtime_names"); do
        strip --strip-unneeded -o "$stage/$1/$(basename "$library")" "$library"
        chmod 644 "$stage/$1/$(basename "$library")"
    done
    licenses "$2" libstdc++6
}

# archive DIRECTORY FILE: a compressed archive of a staged directory.
archive() {
    tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$1" | gzip "-${level}n" >"$2"
    echo "$2"
}

# What the package and the tarball both have: the program without its symbols, its manual, man pages, completions and notices.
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
    static_licenses "$prefix"
    chmod -R u+rwX,go+rX,go-w "$stage/$prefix"
}

deb() {
    local depends scripts=$stage/DEBIAN
    common usr
    install -D -m 755 "$stage/program" "$stage/usr/bin/coterie"
    rm "$stage/program"
    gcc_runtime usr/lib/coterie usr
    put 644 "$here/coterie.service" lib/systemd/system/coterie.service
    put 644 "$here/coterie.toml" etc/coterie/coterie.toml
    put 644 "$source/LICENSE" usr/share/doc/coterie/copyright
    mkdir -p "$stage/var/lib/coterie" "$scripts"
    # dpkg-shlibdeps wants to stand in a source package. It needs an absolute path to find the package's own libraries.
    mkdir "$stage/debian" && printf 'Source: coterie\n\nPackage: coterie\nArchitecture: any\n' >"$stage/debian/control"
    depends=$(cd "$stage" && dpkg-shlibdeps -O "$stage/usr/bin/coterie" 2>/dev/null | sed 's/^shlibs:Depends=//')
    rm -r "$stage/debian"
    # Every node must know the same time zones, and Debian 13 has names such as US/Eastern in a package of their own.
    if [[ $(</etc/debian_version) == 13.* ]]; then depends+=", tzdata-legacy"; fi
    cat >"$scripts/control" <<END
Package: coterie
Version: $version
Architecture: $architecture
Maintainer: The Coterie authors <coterie@localhost>
Installed-Size: $(du -sk --exclude=DEBIAN "$stage" | cut -f1)
Depends: $depends, passwd
Built-Using: $(built_using)
Section: database
Priority: optional
Description: distributed database for etcd, Redis, PostgreSQL and Kafka clients
 One clustered program that serves unmodified etcd, Redis, PostgreSQL, Kafka,
 SQS, KurrentDB and Cassandra clients. Replication and consistency are set per keyspace.
 .
 Built from commit $commit, with format version $format_version.
END
    echo /etc/coterie/coterie.toml >"$scripts/conffiles"
    for script in postinst prerm postrm; do install -m 755 "$here/$script" "$scripts/$script"; done
    local package=$out/coterie_${version}_$architecture.deb
    dpkg-deb --root-owner-group -Zgzip "-z$level" --build "$stage" "$package" >/dev/null
    echo "$package"
}

# All libraries but the C library's go with it: it runs wherever that is as new as this system's.
tarball() {
    local name=coterie-$version-linux-$machine library libraries
    common "$name"
    install -D -m 755 "$stage/program" "$stage/$name/lib/coterie"
    rm "$stage/program"
    libraries=$(system_libraries_of "$binary" | grep -Ev '/(libc|libm|libdl|librt|libpthread|libresolv)\.so')
    for library in $libraries; do put 755 "$library" "$name/lib/$(basename "$library")"; done
    licenses "$name" $(packages_of $libraries)
    gcc_runtime "$name/lib" "$name"
    put 755 "$here/run.sh" "$name/bin/coterie"
    put 644 "$here/coterie.toml" "$name/coterie.toml"
    put 644 "$here/coterie.service" "$name/coterie.service"
    put 644 "$source/LICENSE" "$name/LICENSE"
    put 644 "$source/NOTICE" "$name/NOTICE"
    "$binary" version >"$stage/$name/VERSION"
    archive "$name" "$out/$name.tar.gz"
}

# What the Helm chart's scripts, the health check, key commands and `kubectl cp` run.
image_programs=(bash base64 cat chmod cp curl date df du env getent grep head ln ls mkdir mv rm sed sleep sync tail tar)

# The image's first layer: the parts of this Debian system that the program uses. It changes only when Debian's packages do.
system_layer() {
    local root=$stage/system programs=("${image_programs[@]/#//usr/bin/}") libraries loader converters file packages
    libraries=$(system_libraries_of "$binary" "${programs[@]}")
    loader=$(ldd "$binary" | awk '$1 ~ /^\// { print $1 }')
    for file in "${programs[@]}" $libraries "$loader"; do put 755 "$file" "system/usr${file#/usr}"; done
    for file in bin lib lib64; do
        if [[ -d $root/usr/$file ]]; then ln -s "usr/$file" "$root/$file"; fi
    done
    ln -s bash "$root/usr/bin/sh"
    # SQL needs glibc's character set converters and the time zones.
    converters=$(dirname "$(realpath "$(grep '/libc\.so' <<<"$libraries")")")/gconv
    cp -r --parents "$converters" /usr/share/zoneinfo /usr/lib/os-release "$root"
    mkdir -p "$root"/{etc/ssl/certs,usr/lib/ssl,var/lib/dpkg,dev,proc,run,sys}
    mkdir -m 1777 "$root/tmp"
    # Only Mozilla's list: this machine's own bundle may have private CAs.
    (export LC_ALL=C && awk 1 /usr/share/ca-certificates/mozilla/*.crt) >"$root/etc/ssl/certs/ca-certificates.crt"
    ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
    ln -s /usr/share/zoneinfo/UTC "$root/etc/localtime"
    ln -s ../usr/lib/os-release "$root/etc/os-release"
    echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
    printf '%s\n' root:x:0:0::/:/bin/bash coterie:x:10001:10001::/var/lib/coterie:/bin/bash >"$root/etc/passwd"
    printf '%s\n' root:x:0: coterie:x:10001: >"$root/etc/group"
    packages="$(packages_of "${programs[@]}" $libraries) ca-certificates tzdata"
    # Vulnerability scanners read the packages' versions from this file.
    dpkg-query --status $packages >"$root/var/lib/dpkg/status"
    licenses system/usr $packages
}

image() {
    local package=$out/coterie-$version-linux-$machine.oci.tar
    system_layer
    mkdir -p "$stage"/coterie/{usr/bin,var/lib/coterie}
    strip --strip-all -o "$stage/coterie/usr/bin/coterie" "$binary"
    chmod 755 "$stage/coterie/usr/bin/coterie"
    put 644 "$source/LICENSE" coterie/usr/share/doc/coterie/copyright
    put 644 "$source/NOTICE" coterie/usr/share/doc/coterie/NOTICE
    static_licenses coterie/usr
    gcc_runtime coterie/usr/lib coterie/usr
    "$here/oci.py" --version "$version" --commit "$commit" --format-version "$format_version" \
        --architecture "$architecture" --level "$level" --output "$package" "$stage"/{system,coterie}
    echo "$package"
}

# The same layout as `helm package` writes, so that a release needs no Helm.
chart() {
    cp -r "$source/deploy/helm/coterie" "$stage"
    put 644 "$source/LICENSE" coterie/LICENSE
    sed -i -E "/^#/d; s/^(version|appVersion): .*/\1: \"$version\"/" "$stage/coterie/Chart.yaml"
    printf 'annotations:\n  commit: "%s"\n  format-version: "%s"\n' "$commit" "$format_version" >>"$stage/coterie/Chart.yaml"
    chmod -R u=rwX,go=rX "$stage/coterie"
    archive coterie "$out/coterie-$version.tgz"
}

release() {
    local part files=()
    for part in deb tarball image chart; do files+=("$("$0" "$part" "$binary" "$out" "$version")"); done
    (cd "$out" && sha256sum "${files[@]##*/}" >SHA256SUMS)
    printf '%s\n' "${files[@]}" "$out/SHA256SUMS"
}

case $kind in
deb | tarball | image | chart | release) "$kind" ;;
*) echo "usage: build.sh deb|tarball|image|chart|release BINARY OUTPUT-DIRECTORY [VERSION]" >&2 && exit 1 ;;
esac
