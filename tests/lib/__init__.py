"""Support code of the tests that run real nodes: tests/cluster, etcd, clients and system.

cluster.py starts the nodes, fixtures.py has the pytest fixtures, and programs/ has the helpers in C."""
