"""Sweeps: tests that generate their cases, and have a judge that is independent of the product. See README.md."""
