# Where the libraries come from if not from the system: a conda environment, or a Boost that is
# unpacked beside an older one. A part of bootstrap.sh.
# shellcheck shell=bash

oldest_boost=1.81
unpacked_boost=build/boost

has_apt() { command -v dpkg-query >/dev/null && command -v apt-get >/dev/null; }

# Many shells always have an active environment, so it counts only if it has all three libraries.
uses_conda() {
  local header
  [ -n "${CONDA_PREFIX:-}" ] || return 1
  for header in rocksdb/db.h boost/version.hpp openssl/ssl.h; do
    [ -f "$CONDA_PREFIX/include/$header" ] || return 1
  done
}

# die_advising_conda LINE...
die_advising_conda() {
  die "$(printf '%s\n' "$@")

The demo and the quick tests also run in a conda environment, which needs no root:
  micromamba create -y -f libraft/environment.yml
  micromamba run -n libraft kvserver/demo
  micromamba run -n libraft tests/run
See \"Installation\" in docs/library/README.md."
}

# Prints a release such as 1.74, or nothing. Debian allows the headers of only one Boost at a time.
installed_boost() {
  dpkg-query -W -f '${db:Status-Status} ${Package}\n' 'libboost1.*-dev' 2>/dev/null |
    sed -nE '/^installed libboost([0-9.]+)-dev$/{s//\1/p;q}' || true
}

uses_unpacked_boost() {
  ! uses_conda && has_apt && dpkg --compare-versions "$(installed_boost)" lt-nl "$oldest_boost"
}

# Filters a list of needs, so that apt need not remove the Boost that is installed.
spare_installed_boost() {
  local release
  release=$(installed_boost)
  if uses_unpacked_boost; then
    sed 's/libboost[^ ]*//g'
  else
    sed "s/$oldest_boost-dev/${release:-$oldest_boost}-dev/g"
  fi
}

# Needs no root. The folder appears only once it is complete.
unpack_boost() (
  package=$(met_by version_of_candidate "libboost$oldest_boost-dev|libboost-dev>=$oldest_boost") &&
    [[ $(version_of_candidate "$package") =~ [0-9]+\.[0-9]+ ]] || exit
  offered=${BASH_REMATCH[0]}
  staging=$(mktemp -d "$unpacked_boost.XXXXXX") || exit
  trap 'rm -rf "$staging"' EXIT
  env -C "$staging" apt-get download -qq libboost{,-program-options}"$offered-dev" || exit
  for package in "$staging"/*.deb; do dpkg-deb -x "$package" "$staging/files" || exit; done
  # Only the static library remains, so that no program needs this folder in order to run.
  rm -f "$staging"/files/usr/lib/*/{*.so,cmake/*/*-shared.cmake}
  # Another script may have unpacked it meanwhile.
  mv -T "$staging/files" "$unpacked_boost" || [ -d "$unpacked_boost" ]
)

# Prints the prefix whose libraries go before those of the system, or nothing.
dependency_prefix() {
  if uses_conda; then
    realpath "$CONDA_PREFIX"
  elif uses_unpacked_boost; then
    realpath -m "$unpacked_boost/usr"
  fi
}

# with_dependencies COMMAND...: any CMake that the command starts searches that prefix first.
with_dependencies() (
  prefix=$(dependency_prefix)
  [ -z "$prefix" ] || export CMAKE_PREFIX_PATH=$prefix${CMAKE_PREFIX_PATH:+:$CMAKE_PREFIX_PATH}
  "$@"
)

# reset_if_dependencies_differ TREE: CMake would keep the compiler and the libraries that it has
# found first. Without its log, Ninja builds everything again.
reset_if_dependencies_differ() {
  local record=$1/dependency-prefix old='' new
  new=$(dependency_prefix)
  [ ! -f "$record" ] || old=$(<"$record")
  [ "$old" != "$new" ] || return 0
  if [ -f "$1/CMakeCache.txt" ]; then
    say "$1 used the libraries of ${old:-the system}: starting again with ${new:-the system}"
    rm -rf "$1"/{CMakeFiles,CTestTestfile.cmake,build.ninja,.ninja_log,CMakeCache.txt}
  fi
  printf '%s\n' "$new" >"$record"
}
