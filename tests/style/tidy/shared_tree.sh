#!/usr/bin/env bash
# Configures a tree as the README's two commands do, in both orders. Catches a setting of one command
# that makes the other compile the server again, and a demo that needs a package of the tests.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
source libraft/cmake/bootstrap.sh
shared_tree=$(mktemp -d)
trap 'rm -r "$shared_tree"' EXIT

build_tree() { configure_tree "$1" "${@:3}"; }
commands() { ninja -C "$shared_tree" -t commands "$1"; }

(
  # The demo runs on a machine without ccache and Catch2.
  # shellcheck disable=SC2317
  command() { [ "$*" != '-v ccache' ] && builtin command "$@"; }
  build_shared_tree kvserver -DCMAKE_DISABLE_FIND_PACKAGE_Catch2=ON
)
server=$(commands kvserver)
[[ $server != *ccache* ]] || die "the demo uses ccache, although it is missing"

build_shared_tree raft_quick_tests -DLIBRAFT_BUILD_TESTS=ON -DCMAKE_DISABLE_FIND_PACKAGE_Catch2=OFF
diff <(echo "$server") <(commands kvserver) || die "the tests build the server again"
tests=$(commands raft_quick_tests)

build_shared_tree kvserver
diff <(echo "$tests") <(commands raft_quick_tests) || die "the demo changes the build of the tests"
