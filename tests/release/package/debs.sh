#!/usr/bin/env bash
# debs.sh BUILD VERSION: packs a build tree, and checks the contents of all packages and what the
# scripts of kvserver do. Installs nothing: the scripts get a root of their own and stand-ins for
# the commands that would change the machine.
set -euo pipefail
build=$1 version=$2
command -v dpkg-shlibdeps >/dev/null || { echo "skipped: dpkg-shlibdeps is missing" && exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "line $LINENO fails: $BASH_COMMAND" >&2' ERR
source=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
cd "$work"

(umask 022 && cpack --config "$build/CPackConfig.cmake" -B "$work")
for package in kvserver libraft-cpp-dev raftctl; do
  dpkg-deb --raw-extract "${package}_${version}"_*.deb $package
  # All is root's, and everybody may read it.
  dpkg-deb --contents "${package}_${version}"_*.deb >listing
  [ "$(grep -cvE '^(drwxr-xr-x|-rwxr-xr-x|-rw-r--r--) root/root .* \./usr/' listing)" = 0 ]
done
[ -z "$(find kvserver libraft-cpp-dev raftctl -path '*/usr/*' -type f -printf '%P\n' | sort | uniq -d)" ]

# The errors that may remain need a licence, or the address that CPACK_PACKAGE_CONTACT gives.
if command -v lintian >/dev/null; then
  lintian --allow-root --fail-on none --display-level '>=error' ./*.deb | tee errors
  grep -q no-copyright-file errors
  [ "$(grep -cvE ': (no-copyright-file|malformed-contact)\b' errors)" = 0 ]
else
  echo "skipped: lintian is missing"
fi

cd libraft-cpp-dev
diff -r "$source/libraft/include/libraft" usr/include/libraft
for file in libraft-cpp{,-sim,-core}.a libraft-cpp{,-sim}.pc libraft-config{,-version}.cmake; do
  [ -n "$(find usr/lib -name "$file")" ]
done
grep -E '^Depends: libboost1\.[0-9]+-dev, librocksdb-dev \(>= [0-9]+\.[0-9]+\).*libssl-dev' DEBIAN/control

cd ../raftctl
[ "$(usr/bin/raftctl --version)" = "raftctl $version" ]
grep -q '^Depends: .*librocksdb' DEBIAN/control
[ "$(grep -cE '^(Depends|Recommends): .*-dev' DEBIAN/control)" = 0 ]

cd ../kvserver
[ "$(usr/bin/kvserver --version | cut -d' ' -f2 | head -n 1)" = "$version" ]
[ "$(usr/bin/kvctl --version)" = "kvctl $version" ]
cmp "$source/kvserver/kvctl/kvctl.bash" usr/share/bash-completion/completions/kvctl
cmp "$source/kvserver/clients/cache.hpp" usr/include/kvserver/cache.hpp
cmp "$source/kvserver/clients/lock.hpp" usr/include/kvserver/lock.hpp
[ -f usr/share/cmake/kvserver-client/kvserver-client-config.cmake ]
for need in adduser procps libjemalloc librocksdb libssl; do
  grep -q "^Depends: .*$need" DEBIAN/control
done
python3 -B "$source/tests/kvserver/operator/allocator.py" usr/bin/kvserver \
  test_the_data_is_in_jemalloc test_a_heap_profiler_sees_the_data
[ "$(cat ../{raftctl,libraft-cpp-dev}/DEBIAN/control | grep -c jemalloc)" = 0 ]
# Beside an older Boost, the server links Program_options statically and needs no package for it.
if objdump --private-headers usr/bin/kvserver | grep 'NEEDED *libboost_program_options'; then
  grep -q '^Depends: .*libboost-program-options' DEBIAN/control
else
  [ "$(grep -c '^Depends: .*libboost' DEBIAN/control)" = 0 ]
fi
unit=usr/lib/systemd/system/kvserver@.service
grep -q '^ExecStart=/usr/bin/kvserver ' $unit
grep -qx 'User=kvserver' $unit
grep -q '^ExecStart=/usr/bin/kvserver replace ' usr/lib/systemd/system/kvserver-replace@.service
# A node starts again once a passing cause has gone, and never on damaged or newer data.
sed '/^\[Service\]/q' $unit | grep -x 'StartLimitIntervalSec=0'
grep -q '^RestartPreventExitStatus=.* 74 76 ' $unit
[ "$(sed -n 's/^ *restart: //p' "$source/kvserver/ops/compose.yaml")" = '"no"' ]

export DPKG_ROOT=$work/root
mkdir -p "$work/bin" "$DPKG_ROOT/run/systemd/system"
for command in adduser install systemctl; do
  printf '#!/bin/sh\necho "called %s $*"\n' $command >"$work/bin/$command"
done
printf '#!/bin/sh\ntest -e "%s"\n' "$work/has_user" >"$work/bin/getent"
chmod +x "$work"/bin/*

# calls SCRIPT ARGUMENT...: what the script asks of the machine.
calls() {
  local output
  output=$(PATH=$work/bin:$PATH "DEBIAN/$1" "${@:2}") || echo "$1 failed"
  sed -n 's/^called //p' <<<"$output"
}

diff - <(calls postinst configure) <<END
adduser --quiet --system --group --home /var/lib/kvserver --no-create-home kvserver
install -d -m 750 -g kvserver $DPKG_ROOT/etc/kvserver
systemctl daemon-reload
END

# An upgrade neither stops nor restarts a node, and even a purge keeps what the operator has made.
enabled=etc/systemd/system/multi-user.target.wants/kvserver@1.service
kept=(etc/kvserver/node-1.conf var/lib/kvserver/node-1/identity)
for file in $enabled "${kept[@]}"; do install -D /dev/null "$DPKG_ROOT/$file"; done
touch "$work/has_user"
[ "$(calls prerm upgrade 9)" = "" ]
[ "$(calls postrm upgrade 9)" = "systemctl daemon-reload" ]
[ "$(calls postinst configure "$version")" = "systemctl daemon-reload" ]
[ -e "$DPKG_ROOT/$enabled" ]
[ "$(calls prerm remove)" = "systemctl stop kvserver@*.service" ]
[ "$(calls postrm purge)" = "systemctl daemon-reload" ]
[ ! -e "$DPKG_ROOT/$enabled" ]
for file in "${kept[@]}"; do [ -e "$DPKG_ROOT/$file" ]; done

# Without a running systemd, as in a container.
rm -r "$DPKG_ROOT/run"
[ "$(calls postinst configure "$version" && calls prerm remove && calls postrm remove)" = "" ]
