"""A node in a control group of 1.25 times `memory`, under a seeded mix of the heaviest legal requests.

    kinds.py    the data, and each kind of request with its known result
    clients.py  clients that read, never read, or disconnect
    points.py   the point reader, a process of its own
    run.py      one run and its report

By hand: PYTHONPATH=Tests/e2e python -m rig.stress --memory 256MiB --seconds 20 --seed 1 --only sort,facet
"""
