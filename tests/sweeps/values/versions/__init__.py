"""Schemas that change at every depth, and the formats' official libraries as their readers."""
