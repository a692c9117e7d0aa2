# Shared by the scripts that start from a fresh machine: packages and build trees. To be sourced
# by bash with `set -euo pipefail`, in the root of the repository.
# shellcheck shell=bash

# shellcheck source=libraft/cmake/dependencies.sh
source "${BASH_SOURCE[0]%/*}/dependencies.sh"
# shellcheck source=libraft/cmake/jobs.sh
source "${BASH_SOURCE[0]%/*}/jobs.sh"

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
  LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n 's/^  Candidate: //p' |
    grep -v '^(none)$' || true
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

# needs_of PURPOSE...: what libraft/cmake/debian-packages lists for them, and has to come from apt.
needs_of() {
  local purpose
  for purpose in "$@"; do
    if [[ $purpose == build || $purpose == test ]] && uses_conda; then continue; fi
    sed -n "s/^$purpose: //p" libraft/cmake/debian-packages | spare_installed_boost
  done
}

apt_get_as_root() {
  local as_root=()
  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || return 1
    as_root=(sudo)
  fi
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get "$@"
}

# die_after_apt LINE...
die_after_apt() { die_advising_conda "$(tail -n 20 build/apt.log)" "$@"; }

# die_not_offered NEED
die_not_offered() {
  die_after_apt "apt cannot get ${1//|/ or }." \
    "If its package lists are out of date, run this as root, and start again:" "  apt-get update"
}

# install_packages PURPOSE...: installs what libraft/cmake/debian-packages lists and is missing.
# Nothing is touched, and no right is needed, when nothing is missing.
install_packages() {
  local need missing=() packages=() is_updated=true
  if uses_conda; then say "using the conda environment $CONDA_PREFIX"; fi
  if ! has_apt; then
    uses_conda || say "not a Debian system: trusting that the packages are there"
    return 0
  fi
  if [[ " $* " == *" build "* && ! -d $unpacked_boost ]] && uses_unpacked_boost; then
    mkdir -p build
    say "Boost $(installed_boost) is too old and stays installed: unpacking another in $unpacked_boost"
    { unpack_boost || { apt_get_as_root update -qq && unpack_boost; }; } >build/apt.log 2>&1 ||
      die_not_offered "Boost $oldest_boost or newer"
  fi
  for need in $(needs_of "$@"); do
    met_by version_of_installed "$need" >/dev/null || is_provided "$need" || missing+=("$need")
  done
  [ ${#missing[@]} -gt 0 ] || return 0

  mkdir -p build
  say "installing ${missing[*]} (output in build/apt.log)"
  apt_get_as_root update -qq >build/apt.log 2>&1 || is_updated=false
  for need in "${missing[@]}"; do
    packages+=("$(met_by version_of_candidate "$need")") || die_not_offered "$need"
  done
  # Only the owner of the machine may decide that a package is removed.
  if ! $is_updated || ! apt_get_as_root install -y -qq --no-remove --no-install-recommends \
    "${packages[@]}" >>build/apt.log 2>&1; then
    die_after_apt "The packages could not be installed. Run this as root, and start again:" \
      "  apt-get update" "  apt-get install ${packages[*]}"
  fi
}

# configure_tree FOLDER [CMAKE ARGUMENT...]: prints CMake's output only if it fails.
configure_tree() {
  mkdir -p "$1"
  reset_if_dependencies_differ "$1"
  if ! with_dependencies cmake -G Ninja -S . -B "$@" >"$1/configure.log" 2>&1; then
    if has_apt && ! uses_conda; then die "$(cat "$1/configure.log")"; fi
    # Nothing has checked the packages here, so one may be missing.
    die_advising_conda "$(cat "$1/configure.log")"
  fi
  # When a tree gets another compiler, CMake deletes its cache and forgets the other arguments.
  if grep -q 'require your cache to be deleted' "$1/configure.log"; then configure_tree "$@" --fresh; fi
}

# build_tree FOLDER "TARGET ..." [CMAKE ARGUMENT...]: configures and builds; does only what has changed.
build_tree() {
  local folder=$1 targets jobs start=$SECONDS quiet=()
  read -ra targets <<<"$2"
  shift 2
  jobs=$(build_jobs)
  say "building $folder with -j$jobs"
  # On a terminal ninja shows its progress in one line; elsewhere only what goes wrong.
  [ -t 1 ] || quiet=(--quiet)
  configure_tree "$folder" "$@"
  # With huge pages the compilers fault in fewer of them.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C "$folder" "-j$jobs" "${quiet[@]}" "${targets[@]}" ||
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
    reset_if_dependencies_differ "$shared_tree"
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
