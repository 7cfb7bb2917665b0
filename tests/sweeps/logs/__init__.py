"""The sweep of the promise that each line of a log arrives once, whichever library writes and rotates it."""
