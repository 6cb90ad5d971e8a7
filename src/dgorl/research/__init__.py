"""The baselines, experiments and theory behind the paper and the benchmarks."""
