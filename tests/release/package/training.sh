#!/usr/bin/env bash
# training.sh KVSERVER: catches a training that no longer fits the server, that accepts wrong
# answers, that ends at one missed deadline, or that leaves a node or a file behind.
set -euo pipefail
train=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../../kvserver/ops/train-server")
server=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "line $LINENO fails: $BASH_COMMAND" >&2' ERR
cd "$work"
mkdir temporary
export TMPDIR=$work/temporary

# train [FLAG] trains a server whose nodes note their process ids, and get that flag too.
train() {
  cat >kvserver <<END
#!/bin/sh
case \$1 in --node=*) echo \$\$ >>'$work/nodes' && set -- "\$@" ${1:-} ;; esac
exec '$server' "\$@"
END
  chmod +x kvserver
  "$train" --short kvserver
}

# fails FLAG TEXT: the training fails with that flag, and says the text.
fails() {
  if train "$1" >output 2>&1; then return 1; fi
  grep -F -- "$2" output || { cat output && false; }
}

# This curl reports a 504 in the first writes, as after one slow sync.
mkdir bin
cat >bin/curl <<END
#!/bin/sh
case \$* in *--parallel*PUT*) mkdir '$work/stalled' 2>/dev/null && edit='1s/^20./504/' ;; esac
[ -n "\$edit" ] || exec '$(command -v curl)' "\$@"
'$(command -v curl)' "\$@" | sed "\$edit"
END
chmod +x bin/curl
PATH=$work/bin:$PATH train
[ -d stalled ]
fails --max-value=100 'at: small_values on node 1'
grep -E '^ *200 413 ' output
fails --colour=blue 'node 1 has exited'
grep -F colour output

[ -s nodes ]
while read -r node; do [ ! -e "/proc/$node" ]; done <nodes
rmdir temporary
