# Shared by the scripts that start from a fresh machine: packages and build trees. To be sourced
# by bash with `set -euo pipefail`, in the root of the repository.
# shellcheck shell=bash

say() { printf '== %s\n' "$*"; }

die() {
  printf '%s\n' "$*" >&2
  exit 1
}

# version_of_installed PACKAGE: its version, or nothing.
version_of_installed() {
  dpkg-query -W -f '${db:Status-Status} ${Version}' "$1" 2>/dev/null | sed -n 's/^installed //p'
}

# is_provided PACKAGE: whether an installed package stands in for it, as some nodejs do for npm.
is_provided() {
  dpkg-query -W -f '${db:Status-Status} ${Provides},\n' | grep '^installed ' |
    grep -F " $1," >/dev/null
}

# version_of_candidate PACKAGE: the version that apt would install, or nothing.
version_of_candidate() {
  apt-cache policy "$1" 2>/dev/null | sed -n 's/^  Candidate: //p' | grep -v '^(none)$' || true
}

# met_by VERSION_OF NEED: prints the first alternative of a|b>=1.2 that VERSION_OF has new enough.
met_by() {
  local alternative name version
  for alternative in ${2//|/ }; do
    name=${alternative%%>=*}
    version=$("$1" "$name")
    [ -n "$version" ] || continue
    if [ "$name" = "$alternative" ] ||
      dpkg --compare-versions "$version" ge "${alternative#*>=}"; then
      printf '%s\n' "$name"
      return 0
    fi
  done
  return 1
}

# needs_of PURPOSE...: what libraft/cmake/debian-packages lists for them.
needs_of() {
  local purpose
  for purpose in "$@"; do sed -n "s/^$purpose: //p" libraft/cmake/debian-packages; done
}

# install_packages PURPOSE...: installs what libraft/cmake/debian-packages lists and is missing.
# Nothing is touched, and no right is needed, when nothing is missing.
install_packages() {
  local need missing=() packages=() root=()
  if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    say "not a Debian system: trusting that the packages are there"
    return 0
  fi
  for need in $(needs_of "$@"); do
    met_by version_of_installed "$need" >/dev/null || is_provided "$need" || missing+=("$need")
  done
  [ ${#missing[@]} -gt 0 ] || return 0

  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || die "as root: apt-get install ${missing[*]%%[|>]*}"
    root=(sudo)
  fi
  mkdir -p build
  say "installing ${missing[*]} (output in build/apt.log)"
  "${root[@]}" apt-get update -qq >build/apt.log 2>&1 || die "$(tail -n 20 build/apt.log)"
  for need in "${missing[@]}"; do
    packages+=("$(met_by version_of_candidate "$need")") || die "apt does not know $need"
  done
  # Another Boost would have to give way to 1.81: that is for the owner of the machine to decide.
  "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove \
    --no-install-recommends "${packages[@]}" >>build/apt.log 2>&1 ||
    die "$(tail -n 20 build/apt.log)"
}

# configure_tree FOLDER [CMAKE ARGUMENT...]: prints CMake's output only if it fails.
configure_tree() {
  mkdir -p "$1"
  cmake -G Ninja -S . -B "$@" >"$1/configure.log" 2>&1 || die "$(cat "$1/configure.log")"
  # When a tree gets another compiler, CMake deletes its cache and forgets the other arguments.
  if grep -q 'require your cache to be deleted' "$1/configure.log"; then configure_tree "$@" --fresh; fi
}

# build_tree FOLDER "TARGET ..." [CMAKE ARGUMENT...]: configures and builds; does only what has changed.
build_tree() {
  local folder=$1 targets start=$SECONDS quiet=()
  read -ra targets <<<"$2"
  shift 2
  say "building $folder"
  # On a terminal ninja shows its progress in one line; elsewhere only what goes wrong.
  [ -t 1 ] || quiet=(--quiet)
  configure_tree "$folder" "$@"
  # With huge pages the compilers fault in fewer of them.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C "$folder" "${quiet[@]}" "${targets[@]}" ||
    die "building $folder failed"
  say "built $folder in $((SECONDS - start)) s"
}

# The demo and the quick tests share this tree, so that they compile the server only once.
shared_tree=build/release

# build_shared_tree "TARGET ..." [CMAKE ARGUMENT...]: waits while another script builds there.
build_shared_tree() {
  local first=()
  mkdir -p "$shared_tree"
  {
    flock --nonblock 9 || { say "waiting for another build in $shared_tree" && flock 9; }
    # A ccache that is installed later would change each command, and Ninja would run all again.
    [ -f "$shared_tree/build.ninja" ] || first+=("-DLIBRAFT_CCACHE=$(command -v ccache || echo OFF)")
    [ -f "$shared_tree/CTestTestfile.cmake" ] || first+=(-DLIBRAFT_BUILD_TESTS=OFF)
    # -O2, with which the server is shipped, takes half as long again to compile.
    build_tree "$shared_tree" "$1" -DCMAKE_BUILD_TYPE=Release -DCMAKE_CXX_FLAGS_RELEASE=-O1 \
      -DLIBRAFT_PRECOMPILE=ON "-DLIBRAFT_WERROR=${LIBRAFT_WERROR:-OFF}" "${first[@]}" "${@:2}"
  } 9>"$shared_tree/lock"
}

# lend_server KVSERVER FOLDER: puts a copy of that program in the place of the build tree's own
# server. The copy gets an old date, so that the tree's next build replaces it.
lend_server() {
  install "$1" "$2/kvserver/kvserver"
  touch -d 2000-01-01 "$2/kvserver/kvserver"
}
