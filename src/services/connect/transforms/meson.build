sources += files('cast.c', 'date_format.c', 'expand_json.c', 'fields.c', 'headers.c', 'nesting.c', 'new_record_state.c', 'outbox.c',
  'predicates.c', 'routing.c', 'table_router.c', 'timestamp_converter.c', 'transform.c')
