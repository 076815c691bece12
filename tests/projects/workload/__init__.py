"""The projects and the loopback servers of the benchmark `first_scan.py`."""
