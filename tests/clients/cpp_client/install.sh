#!/usr/bin/env bash
# install.sh CMAKE COMPILER: installs a copy of the client's folder, and builds user/ against it.
set -euo pipefail
cmake=$1
export CXX=$2
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "line $LINENO fails: $BASH_COMMAND" >&2' ERR
cd "$work"

cp -r "$here/../../../kvserver/clients" client
"$cmake" -G Ninja -S client -B client-build
"$cmake" --install client-build --prefix prefix

# Both ways find the target without OpenSSL.
user=(-G Ninja -S "$here/user" -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON)
"$cmake" "${user[@]}" -B subdirectory -DCLIENT="$work/client"
"$cmake" "${user[@]}" -B installed -DCMAKE_PREFIX_PATH="$work/prefix"
"$cmake" --build installed
[ "$(installed/user)" = "https://127.0.0.1:1 needs TLS: define KVSERVER_CLIENT_TLS" ]

"$cmake" -B installed -S "$here/user" -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=OFF -DTARGET=client_tls
"$cmake" --build installed
[ "$(installed/user)" = "opened" ]
