"""Tests of the query optimizer on generated data and everyday queries.

    datasets.py, filters.py, queries.py    the generator
    work.py                                compares keys and documents examined with MongoDB's

Operations have the form that `rig.differential` describes.
"""
