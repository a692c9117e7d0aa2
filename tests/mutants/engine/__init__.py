"""The mutation engine. tests/mutants/run is its command."""
