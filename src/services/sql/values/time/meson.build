sources += files('abbreviations.c', 'calendar.c', 'datetime_input.c', 'forms.c', 'interval_input.c', 'tokens.c', 'zone.c',
  'zone_rules.c')
