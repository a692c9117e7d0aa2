"""The mutation engine. tests/simulation/mutants/run is its command.

* In a fragment, any white space matches any other.
* Only .cpp files change. The checkers include the same headers, and must not be mutated.
* Only an invariant that `expects:` names kills, so each mutant shows that a certain checker works.
  A failed RAFT_ASSERT counts under the invariant that it names, or else as `assertion`. A run that
  needs more than 60 s of processor time counts as `endless`, and a run may allocate 6 GiB.
* A kill has a control run: the same run must pass without the mutant. Mutants with the same seed
  and options share one.
* A hunt skips seeds that do not reach a mutant. Each run records which switches it evaluates. A run
  that never evaluates its own is a control run, and tells which mutants need not try that seed.
"""
