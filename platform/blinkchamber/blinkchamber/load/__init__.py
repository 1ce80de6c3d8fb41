"""Measures a platform's capacity: adds Locust users step by step until throughput stops growing."""
