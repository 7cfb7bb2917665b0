"""The sweep of the promise that one damaged or absent replica changes nothing that clients can see."""
