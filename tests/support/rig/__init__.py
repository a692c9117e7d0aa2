"""Starts servers on loopback for the Python tests and benchmarks. ../README.md shows its use."""
