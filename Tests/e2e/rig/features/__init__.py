"""A workload that mixes all features, and its model."""
