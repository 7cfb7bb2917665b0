"""Values arrive unchanged: see ../README.md."""
