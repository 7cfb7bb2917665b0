"""The sweep of the promise that a hidden column of PostgreSQL stays hidden through migrations."""
