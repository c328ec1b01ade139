"""The parts of tests/cluster/outages/test_outages.py: a site, what runs there, and the faults."""
