# The steps of tests/run, their times, and the summary at the end. To be sourced by bash with
# `set -euo pipefail`, after libraft/cmake/bootstrap.sh.
# shellcheck shell=bash

# The packages of the quick tier, as libraft/cmake/debian-packages names them.
# shellcheck disable=SC2034
quick_purposes=(build test)

# begin_steps TITLE skips_pass|skips_fail: the script now ends with a summary, however it ends.
begin_steps() {
  title=$1 skips=$2 background='' tested_tree=build/test running_step=''
  notes=$(mktemp -d)
  touch "$notes"/{steps,ctest,skipped,costs}
  trap end_steps EXIT
  trap 'exit 130' INT TERM
}

as_minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# step NAME COMMAND...: runs the command and notes its time. Its failure ends the script.
step() {
  local start=$SECONDS status
  say "$1"
  running_step=$1
  # A subshell within a condition would ignore `set -e`.
  set +e
  (
    set -e
    "${@:2}"
  )
  status=$?
  set -e
  running_step=''
  printf '%7s  %s%s%s\n' "$(as_minutes $((SECONDS - start)))" "$1" "${step_remark:-}" \
    "$([ "$status" -eq 0 ] || echo ': FAILED')" >>"$notes/steps"
  return "$status"
}

# test_step NAME CTEST_ARGUMENT...: runs tests. Their failure shows in the summary and the exit code.
test_step() { step "$1" run_ctest "${@:2}"; }

# results_in FILE: a line such as "Passed NAME" for each test that has ended in this output of ctest.
results_in() {
  sed -nE 's/^ *[0-9]+\/[0-9]+ Test +#[0-9]+: ([^ ]+) \.* *(\*\*\*)?([A-Za-z]+).*/\3 \1/p' "$1"
}

# lines_of_tests PREFIX LOG: each line that a test has printed with this prefix, as "NAME: REST".
lines_of_tests() {
  awk -v prefix="^$1" '/^[0-9]+\/[0-9]+ Test: / { name = $3 }
    sub(prefix, "") { print name ": " $0 }' "$2" | uniq
}

run_ctest() {
  local log=$tested_tree/Testing/Temporary/LastTest.log status=0
  rm -f "$log" "$notes/these"
  # Some tests call the compiler without CMake.
  if uses_unpacked_boost; then
    CPLUS_INCLUDE_PATH=$(dependency_prefix)/include${CPLUS_INCLUDE_PATH:+:$CPLUS_INCLUDE_PATH}
    export CPLUS_INCLUDE_PATH
  fi
  # Three for each core, since tests with real servers mostly wait. ctest's own summary is left out.
  with_dependencies ctest --test-dir "$tested_tree" --parallel $((3 * $(nproc))) --output-on-failure \
    --no-tests=ignore --no-label-summary "$@" 2>&1 | tee -a "$notes"/{ctest,these} |
    sed -uE '/^ +Start +[0-9]+: |^Internal ctest|^Test project/d; /^[0-9]+% tests passed/,$d' ||
    status=$?
  if [ -f "$log" ]; then
    lines_of_tests 'skipped: ' "$log" >>"$notes/skipped"
    lines_of_tests 'processor time: ' "$log" >>"$notes/costs"
  fi
  # An error that no test explains, such as a wrong argument, ends the script.
  grep -qvE '^(Passed|Skipped) ' <(results_in "$notes/these") || return "$status"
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
  running_step='the steps in the background'
  wait "$background" || status=$?
  background='' running_step=''
  cat "$notes/background"
  return "$status"
}

print_costs() {
  [ -s "$notes/costs" ] || return 0
  sort -k2,2nr "$notes/costs" >"$tested_tree/processor-times.txt"
  printf '\n== the tests took %d s of processor time; the first lines of %s:\n' \
    "$(awk '{ sum += $2 } END { print sum }' "$notes/costs")" "$tested_tree/processor-times.txt"
  head "$tested_tree/processor-times.txt"
}

# repeat_failure NAME: the test's first complaint and its last lines, since CI may keep only the end
# of a long log. ctest prints a failed test's output below its result.
repeat_failure() {
  awk -v name="$1" '/^ *[0-9]+\/[0-9]+ Test +#|^[0-9]+% tests passed/ { is_its = $4 == name }
    is_its && NF && !/^ +Start +[0-9]+: |^processor time: |^[-.=~]+$/' "$notes/ctest" >"$notes/output"
  printf '\n== output of %s\n' "$1"
  if [ "$(wc -c <"$notes/output")" -le 1500 ]; then
    cat "$notes/output"
    return
  fi
  grep -a -m 1 -B 3 -A 12 -E 'FAILED|Sanitizer:|[Ee]rror[: ]|warning: |Traceback' "$notes/output" |
    head -c 1000
  printf '\n[...]\n%s\n' "$(tail -c 500 "$notes/output")"
}

end_steps() {
  local status=$? passed failed skipped name
  set +e
  trap '' INT TERM
  [ -z "$background" ] || { kill -- "-$background" && wait "$background"; } 2>/dev/null
  results_in "$notes/ctest" >"$notes/results"
  sed -nE '/^(Passed|Skipped) /!s/^[^ ]+ //p' "$notes/results" >"$notes/failed"
  while read -r _ name; do
    grep -q "^$name: " "$notes/skipped" || echo "$name: it gave no reason" >>"$notes/skipped"
  done < <(grep '^Skipped ' "$notes/results")
  passed=$(grep -c '^Passed ' "$notes/results")
  failed=$(wc -l <"$notes/failed")
  skipped=$(wc -l <"$notes/skipped")

  print_costs
  # The first failure comes last, where it is the least likely to be cut off.
  head -n 3 "$notes/failed" | tac | while read -r name; do repeat_failure "$name"; done
  printf '\n== summary of %s\n' "$title"
  cat "$notes/steps"
  printf '%7s  in all\n' "$(as_minutes "$SECONDS")"
  [ -z "$running_step" ] || echo "interrupted: $running_step"
  sed -nE 's/^ +Start +[0-9]+: //p' "$notes/ctest" |
    grep -vxFf <(cut -d ' ' -f 2 "$notes/results") | sed 's/^/still running: /'
  sed 's/^/failed: /' "$notes/failed"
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
