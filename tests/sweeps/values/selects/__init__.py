"""Random SELECTs, from PostgreSQL's own synopsis and catalog, and their judge."""
