#!/usr/bin/env bash
# Follows the Dockerfile's build stage without Docker, up to the first compilation. Catches a stage
# that lacks a file, or that copies the host's build trees, as the classic builder does with `COPY .`.
set -euo pipefail
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "line $LINENO fails: $BASH_COMMAND" >&2' ERR
sed -n '/^FROM .* AS build$/,/^FROM [^ ]*$/p' "$root/kvserver/ops/Dockerfile" >"$work/stage"
mkdir "$work/source" "$work/bin"

while read -r _ from to; do
  [[ $from != . && $from != ./ && $from != build* ]]
  cp -r "$root/$from" "$work$to"
done < <(grep '^COPY ' "$work/stage")

# CMake's own checks get the real ninja. The build gets none, and nothing is installed.
cat >"$work/bin/ninja" <<END
#!/bin/sh
case \$* in *" -t "*) ;; "-C "*) touch '$work/reached' && exit 1 ;; esac
exec '$(command -v ninja)' "\$@"
END
printf '#!/bin/sh\nexit 1\n' >"$work/bin/apt-get"
chmod +x "$work"/bin/*
cd "$work/source"
# Unlike the image, this machine may have its Boost only in unpacked form.
if [ -d "$root/build/boost" ]; then mkdir build && ln -s "$root/build/boost" build; fi
command=$(sed -n '/^COPY /,$s/^RUN //p' "$work/stage")
env -u CXX PATH="$work/bin:$PATH" sh -c "$command" >"$work/output" 2>&1 || true
[ -e "$work/reached" ] || { cat "$work/output" && false; }
