"""A workload that mixes all features, and its model.

The test's process runs `deployment`, `faults`, `applications` and `audit_trail`. Each application is
a process of its own, `actor`, which runs the other modules. `site` is what both sides share.
"""
