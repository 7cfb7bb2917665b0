sources += files('event_log.c', 'recent_changes.c', 'suspect_change.c', 'symptoms.c')
