#!/bin/sh
# build-older.sh COMMIT DIRECTORY JOBS: the binary of an older commit, built from its sources in a directory of their own.
set -eu
[ -e "$2/CMakeLists.txt" ] || { mkdir -p "$2" && git archive "$1" | tar -x -C "$2"; }
if [ -d build/debian-12 ]; then
    if [ ! -e "$2/cmake/pinned.cmake" ]; then
        echo "build-older: $1 builds only on Debian 12. Run 'make tarball' of that commit there, and pass its bin/coterie as OLD=." >&2
        exit 1
    fi
    mkdir -p "$2/build" && ln -sfn "$PWD/build/debian-12" "$2/build/debian-12"
fi
cd "$2"
[ -e build/release/build.ninja ] || cmake --preset release -Wno-author --log-level=WARNING >/dev/null
echo "Building coterie of $1 in $2; the first time takes minutes."
ninja -C build/release -j "$3" --quiet coterie
