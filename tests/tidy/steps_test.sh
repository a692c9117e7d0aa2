#!/usr/bin/env bash
# Runs the steps of tests/run on made-up tests. Catches a run that is green although a test has failed,
# has been skipped or has never run.
set -euo pipefail
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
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
END

# expect EXIT_CODE TEXT SKIPS STEPS: a script with these steps ends so, with that text in its summary.
expect() {
  local code=0
  bash -euo pipefail -c "source '$root/libraft/cmake/bootstrap.sh'
    source '$root/tests/support/steps.sh'; begin_steps sample $3; $4" >output 2>&1 || code=$?
  if [ "$code" -ne "$1" ] || ! sed -n '/^== summary/,$p' output | grep -qF "$2"; then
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
