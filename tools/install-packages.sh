#!/usr/bin/env bash
# Installs what Coterie needs on Debian 12 or 13. Only what is missing is installed; when nothing is, no network is used.
# usage: tools/install-packages.sh build|test
#   build  clang and the libraries of the binary
#   test   the same, and the servers, clients and linters that the tests use
# On another system it says what is needed. With COTERIE_OWN_PACKAGES=1 it does nothing.
set -euo pipefail

build=(
    clang-22 mold ccache ninja-build git make dpkg-dev ca-certificates curl
    libssl-dev libsodium-dev libprotobuf-dev protobuf-compiler libnghttp2-dev
    libabsl-dev libcli11-dev libtomlplusplus-dev libfmt-dev libsimdjson-dev libxxhash-dev libisal-dev libjemalloc-dev
    liblua5.1-0-dev libprotobuf-c-dev libcctz-dev libgmp-dev libyaml-dev
    libstemmer-dev libcrypt-dev liblzf-dev
    libmpfr-dev lua-bitop-dev liblz4-dev libsnappy-dev libzstd-dev zlib1g-dev libbz2-dev libgflags-dev libminizip-dev libpugixml-dev libldns-dev libpq-dev tzdata
)
# These decide which requests are valid and which bytes are stored, so every build has Debian 12's versions (docs/building.md).
pinned=(libpg-query-dev librocksdb-dev libicu-dev libre2-dev)
# grpc++ is only the independent client of our own gRPC server's tests.
test=(
    libclang-rt-22-dev llvm-22 libgtest-dev libgmock-dev libbenchmark-dev libgrpc++-dev libgrpc-dev protobuf-compiler-grpc
    etcd-client etcd-server redis-tools redis-server nghttp2-client
    ruby-activerecord ruby-railties ruby-pg prometheus-postgres-exporter
    postgresql-15 kcat librdkafka-dev prometheus rclone restic s3cmd haproxy bind9-dnsutils dnsperf wrk
    chromium chromium-driver fonts-liberation
    clang-format-22 clang-tidy-22
    umoci openssl procps iproute2 xz-utils zsh fish groff-base systemd systemd-container
)
# Superset needs Debian's Python, and Cassandra 5.0 this Java.
older=(python3-pip openjdk-17-jre-headless)
typescript=typescript@7.1.2
tools=$(dirname "$(realpath "$0")")
source=$(dirname "$tools")
home=$source/build/tools unpacked=$source/build/debian-12 python=python$(<"$source/.python-version")

fail() {
    echo "install-packages: $*" >&2
    exit 1
}

installed() { [[ $(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null) == installed ]]; }

# require NAME VERSION COMMAND...: the first version number that the command prints is at least VERSION.
require() {
    local output
    if ! output=$("${@:3}" 2>&1) || [[ ! $output =~ [0-9]+(\.[0-9]+)+ ]]; then
        fail "$1 $2 or later is needed, but '${*:3}' failed; see docs/building.md"
    fi
    printf '%s\n' "$2" "${BASH_REMATCH[0]}" | sort -CV ||
        fail "$1 $2 or later is needed, but '$3' is version ${BASH_REMATCH[0]}; see docs/building.md"
}

# Debian has only older versions of these, so they are checked and not installed.
require_toolchains() {
    require GCC 16 g++ -dumpfullversion
    require CMake 4.4 cmake --version
    require Node.js 26 node --version
    require Python "${python#python}" python3 --version
    [[ $goal == test ]] || return 0
    command -v "$python" >/dev/null || fail "the tests need $python, since some client libraries have no build for later versions"
    require Go 1.27 go env GOVERSION
    require Java 25 javac --version
    require Maven 3.10 mvn --batch-mode --version
}

# The tools that do not come from Debian go below build/tools, whose bin/ the Makefile puts first in PATH.
install_tools() {
    mkdir -p "$home/bin"
    if [[ $debian == 13 ]]; then
        # The tests compare replies with those of Redis 7.0, etcd 3.4 and PostgreSQL 15. Debian 13's packages supply the libraries.
        "$tools/unpack-debian-12.sh" "$unpacked" redis-server redis-tools etcd-server etcd-client
        ln -sfr "$unpacked"/usr/bin/{redis-*,etcd*} "$home/bin"
        ln -sf /usr/lib/postgresql/15/bin/{psql,pg_dump,pg_dumpall,pg_restore,pgbench} "$home/bin"
    fi
    local versions
    versions=$(echo "$python $typescript" && cat "$source/test/requirements.txt")
    [[ $(cat "$home/versions" 2>/dev/null) != "$versions" ]] || return 0
    echo "install-packages: installing test/requirements.txt and $typescript" >&2
    "$python" -m venv --clear "$home/python"
    "$home/python/bin/python" -m pip install --quiet --requirement "$source/test/requirements.txt" || fail "pip failed; see above"
    npm install --prefix "$home/node" --loglevel=error --no-audit --no-fund "$typescript" >/dev/null || fail "npm failed; see above"
    ln -sf ../python/bin/ruff ../python/bin/mypy ../node/node_modules/.bin/tsc "$home/bin"
    echo "$versions" >"$home/versions"
}

# What follows the installation of the system's packages.
finish() {
    # RocksDB's CMake files insist that its shared library exists, and libre2-9 has RE2's licence.
    if [[ $debian == 13 ]]; then "$tools/unpack-debian-12.sh" "$unpacked" "${pinned[@]}" librocksdb7.8 libre2-9; fi
    if [[ $goal == test ]]; then install_tools; fi
}

explain_other_system() {
    echo "install-packages: the automatic set-up needs Debian 12 or 13. Run 'make tarball' in a container of Debian 12, which gives a program" \
        "for any Linux with glibc 2.36 or later. Or install the following, and run make with COTERIE_OWN_PACKAGES=1 (docs/building.md)."
    printf '\n%s\n' "GCC 16, CMake 4.4, Node.js 26 and $python." \
        "In these versions: clang 22, libpg_query 15-4.0.0, RocksDB 7.8 as a static library, ICU 72 and RE2 2022-06-01." \
        "By Debian's names: ${build[*]}"
    if [[ $goal == test ]]; then
        printf '\n%s\n' "For the tests, with Redis 7.0 and etcd 3.4: ${test[*]} ${older[*]}, Go 1.27, Java 25, Maven 3.10," \
            "$typescript, and test/requirements.txt in a virtual environment at build/tools/python."
    fi
}

goal=${1:-}
[[ $goal == build || $goal == test ]] || fail "usage: tools/install-packages.sh build|test"
[[ ${COTERIE_OWN_PACKAGES:-} != 1 ]] || exit 0

debian=$(cut -d. -f1 /etc/debian_version 2>/dev/null || true)
wanted=("${build[@]}")
case $debian in
12) wanted+=("${pinned[@]}") ;;
13)
    # Names such as US/Eastern have moved out of tzdata.
    wanted+=(tzdata-legacy)
    ;;
*)
    explain_other_system | fold -s -w 100 >&2
    exit 1
    ;;
esac
require_toolchains
if [[ $goal == test ]]; then wanted+=("${test[@]}" "${older[@]}"); fi

missing=()
for package in "${wanted[@]}"; do
    installed "$package" || missing+=("$package")
done
if ((${#missing[@]} == 0)); then
    finish
    exit 0
fi

root=()
if ((EUID != 0)); then
    command -v sudo >/dev/null ||
        fail "run it as root, or install sudo; missing packages: ${missing[*]}"
    root=(sudo)
    if ! sudo -n true 2>/dev/null && [[ ! -t 0 ]]; then
        fail "sudo asks for a password and there is no terminal; as root run: apt-get install ${missing[*]}"
    fi
fi
as_root() { "${root[@]}" "$@"; }

# The etcd and redis packages start a service when they are installed. Coterie's own nodes use those
# ports, so services are forbidden to start for as long as the installation runs.
policy=/usr/sbin/policy-rc.d
own_policy= sources=
if [[ ! -e $policy ]]; then
    printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
    as_root chmod 755 "$policy"
    own_policy=yes
fi
cleanup() {
    if [[ -n $own_policy ]]; then as_root rm -f "$policy"; fi
    if [[ -n $sources ]]; then rm -f "$sources"; fi
}
trap cleanup EXIT

echo "install-packages: installing ${missing[*]}" >&2
options=(-y -q --no-install-recommends -o Dpkg::Use-Pty=0 -o Acquire::Retries=3)
as_root apt-get -q update >&2 || fail "apt-get update failed; see above"

# Whether the package is to be installed, and none of this machine's sources has it.
unavailable() { [[ " ${missing[*]} " == *" $1 "* && $(apt-cache show "$1" 2>/dev/null) != *Filename:* ]]; }

if [[ $debian == 13 ]] && { unavailable postgresql-15 || unavailable openjdk-17-jre-headless; }; then
    # Versions of PostgreSQL and Java install side by side. apt takes from Debian 12 only the packages that Debian 13 lacks.
    more_sources=$("$tools/debian-12-sources.sh")
    options+=(-o 'APT::Default-Release=/^trixie(-security|-updates)?$/')
    # For this installation only.
    sources=$(mktemp --suffix=.list)
    { cat /etc/apt/sources.list 2>/dev/null || true; printf '\n%s\n' "$more_sources"; } >"$sources"
    options+=(-o "Dir::Etc::SourceList=$sources")
    as_root apt-get "${options[@]}" update >&2 || fail "apt-get update failed for the additional sources; see above"
fi
as_root env DEBIAN_FRONTEND=noninteractive apt-get "${options[@]}" install "${missing[@]}" \
    </dev/null >&2 || fail "apt-get install failed; see above"

# Only services that this run brought in are kept from starting at the next boot; one that was here
# before belongs to somebody.
for package in etcd-server redis-server prometheus prometheus-postgres-exporter haproxy; do
    [[ " ${missing[*]} " == *" $package "* ]] || continue
    service=${package/etcd-server/etcd}
    if [[ -d /run/systemd/system ]]; then
        as_root systemctl disable --now "$service" >/dev/null 2>&1 || true
    elif command -v update-rc.d >/dev/null; then
        as_root update-rc.d "$service" disable >/dev/null 2>&1 || true
    fi
done
finish
