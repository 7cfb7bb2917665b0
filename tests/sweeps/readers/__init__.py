"""The sweep of the promise that no reader skips, repeats or replaces records in silence."""
