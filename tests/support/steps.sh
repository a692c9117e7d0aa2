# The steps of tests/run, their times, and the summary at the end. To be sourced by bash with
# `set -euo pipefail`, after libraft/cmake/bootstrap.sh.
# shellcheck shell=bash

# The packages of the quick tier, as libraft/cmake/debian-packages names them.
# shellcheck disable=SC2034
quick_purposes=(build test)

# begin_steps TITLE skips_pass|skips_fail: the script now ends with a summary, however it ends.
begin_steps() {
  title=$1 skips=$2 background=''
  notes=$(mktemp -d)
  touch "$notes"/{steps,results,skipped}
  trap end_steps EXIT
  trap 'exit 130' INT TERM
}

as_minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# step NAME COMMAND...: runs the command and notes its time. Its failure ends the script.
step() {
  local start=$SECONDS status
  say "$1"
  # A subshell within a condition would ignore `set -e`.
  set +e
  (
    set -e
    "${@:2}"
  )
  status=$?
  set -e
  printf '%7s  %s%s%s\n' "$(as_minutes $((SECONDS - start)))" "$1" "${step_remark:-}" \
    "$([ "$status" -eq 0 ] || echo ': FAILED')" >>"$notes/steps"
  return "$status"
}

# test_step NAME CTEST_ARGUMENT...: runs tests. Their failure shows in the summary and the exit code.
test_step() { step "$1" run_ctest "${@:2}"; }

run_ctest() {
  local log=build/test/Testing/Temporary/LastTest.log status=0
  rm -f "$log"
  # Three for each core, since tests with real servers mostly wait. ctest's own summary is left out.
  ctest --test-dir build/test --parallel $((3 * $(nproc))) --output-on-failure --no-tests=ignore \
    --no-label-summary "$@" 2>&1 | tee "$notes/ctest" |
    sed -uE '/^ +Start +[0-9]+: |^Internal ctest|^Test project/d; /^[0-9]+% tests passed, /,$d' ||
    status=$?
  sed -nE 's/^ *[0-9]+\/[0-9]+ Test +#[0-9]+: ([^ ]+) \.* *(\*\*\*)?([A-Za-z]+).*/\3 \1/p' \
    "$notes/ctest" | tee -a "$notes/results" >"$notes/these"
  if [ -f "$log" ]; then
    awk '/^[0-9]+\/[0-9]+ Test: / { name = $3 } sub(/^skipped: /, "") { print name ": " $0 }' \
      "$log" | uniq >>"$notes/skipped"
  fi
  # An error that no test explains, such as a wrong argument, ends the script.
  grep -qvE '^(Passed|Skipped) ' "$notes/these" || return "$status"
}

# start_in_background FUNCTION: runs steps at the lowest priority, in a process group of their own.
start_in_background() {
  set -m
  (
    renice -n 19 -p "$BASHPID" >/dev/null
    step_remark=', in the background' "$1"
  ) >"$notes/background" 2>&1 </dev/null &
  background=$!
  set +m
}

wait_for_background() {
  local status=0
  say "waiting for the steps in the background"
  wait "$background" || status=$?
  background=''
  cat "$notes/background"
  return "$status"
}

end_steps() {
  local status=$? passed failed skipped name
  set +e
  [ -z "$background" ] || { kill -- "-$background" && wait "$background"; } 2>/dev/null
  while read -r _ name; do
    grep -q "^$name: " "$notes/skipped" || echo "$name: it gave no reason" >>"$notes/skipped"
  done < <(grep '^Skipped ' "$notes/results")
  passed=$(grep -c '^Passed ' "$notes/results")
  failed=$(grep -cvE '^(Passed|Skipped) ' "$notes/results")
  skipped=$(wc -l <"$notes/skipped")

  printf '\n== summary of %s\n' "$title"
  cat "$notes/steps"
  printf '%7s  in all\n' "$(as_minutes "$SECONDS")"
  sed -nE '/^(Passed|Skipped) /!s/^[^ ]+ /failed: /p' "$notes/results"
  sed 's/^/skipped: /' "$notes/skipped"
  local verdict=PASSED
  if [ "$status" -ne 0 ]; then
    verdict='FAILED, a step did not finish'
  elif [ "$failed" -gt 0 ]; then
    verdict=FAILED
  elif [ "$skipped" -gt 0 ] && [ "$skips" = skips_fail ]; then
    verdict='FAILED, every test of this tier has to run'
  elif [ "$passed" -eq 0 ]; then
    verdict='FAILED, no test of this tier has run'
  fi
  printf '%d tests passed, %d failed, %d skipped: %s\n' "$passed" "$failed" "$skipped" "$verdict"
  rm -r "$notes"
  [ "$verdict" = PASSED ] || exit $((status == 0 ? 1 : status))
}
