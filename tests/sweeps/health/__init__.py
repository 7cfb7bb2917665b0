"""Health tells the truth: see ../README.md."""
