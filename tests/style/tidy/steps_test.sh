#!/usr/bin/env bash
# Runs the steps of tests/run on made-up tests. Catches a run that is green although a test has failed,
# has been skipped or has never run.
set -euo pipefail
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
mkdir -p build/test
cat >build/test/CTestTestfile.cmake <<'END'
add_test(passes true)
add_test(fails false)
add_test(crashes sh -c "kill -SEGV $$")
add_test(absent /no/such/program)
add_test(partly sh -c "echo 'skipped: no IPv6'")
add_test(silent sh -c "exit 77")
set_tests_properties(silent PROPERTIES SKIP_RETURN_CODE 77)
add_test(verbose sh -c "seq 2000; echo 'FAILED: the reason'; seq 2000; exit 1")
add_test(hangs $ENV{RUN_TEST} 1 tail -f /dev/null)
add_test(measured $ENV{RUN_TEST} 60 true)
add_test(interrupts sh -c "until grep -q interrupts $NOTES/ctest; do sleep 0.1; done; kill -TERM -$GROUP")
END
export RUN_TEST=$root/tests/support/run_test

# expect EXIT_CODE TEXT SKIPS STEPS: a script with these steps ends so, with that text in the last
# 2,000 bytes of its closing report.
expect() {
  local code=0
  setsid --wait bash -euo pipefail -c "source '$root/libraft/cmake/bootstrap.sh'
    source '$root/tests/support/steps.sh'; begin_steps sample $3; $4" >output 2>&1 || code=$?
  if [ "$code" -ne "$1" ] ||
    ! sed -nE '/^== (summary|output of|the tests took)/,$p' output | tail -c 2000 | grep -qF "$2"; then
    echo "'$4' ends with $code, and '$2' with $1 is expected:"
    sed 's/^/  /' output
    exit 1
  fi
}

expect 0 '1 tests passed, 0 failed, 0 skipped: PASSED' skips_fail 'test_step a -R passes'
for name in fails crashes absent; do
  expect 1 "failed: $name" skips_pass "test_step a -R $name; test_step b -R passes"
done
expect 0 'partly: no IPv6' skips_pass 'test_step a -R partly'
expect 1 'partly: no IPv6' skips_fail 'test_step a -R partly; test_step b -R passes'
expect 1 'silent: it gave no reason' skips_fail 'test_step a -R "silent|passes"'
expect 1 'no test of this tier has run' skips_pass 'test_step a -R nothing'
expect 1 'build: FAILED' skips_pass 'both() { false; true; }; step build both; test_step a -R passes'
expect 1 'build, in the background: FAILED' skips_pass \
  'lane() { step build false; }; start_in_background lane; test_step a -R passes; wait_for_background'
expect 1 'FAILED: the reason' skips_pass 'test_step a -R verbose; step b seq 2000'
expect 1 'the test hangs' skips_pass 'test_step a -R hangs; step b seq 2000'
expect 0 'measured: 0 s' skips_pass 'test_step a -R measured'
for text in 'interrupted: a' 'still running: interrupts'; do
  expect 130 "$text" skips_pass "export NOTES=\$notes GROUP=\$\$; test_step a -R interrupts"
done
