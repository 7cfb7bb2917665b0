sources += files(
  'bench.c', 'consume.c', 'consume_positions.c', 'consume_print.c', 'csv_row.c', 'find.c', 'histogram.c', 'idempotence.c', 'kafka.c',
  'librdkafka.c', 'librdkafka_carrier.c', 'librdkafka_security.c',
  'librdkafka_headers.c', 'lines.c', 'produce.c', 'produce_csv.c', 'produce_json.c', 'produce_record.c',
  'produce_object.c', 'produce_sender.c', 'produce_sheet.c', 'record_schemas.c', 'refused_batch.c', 'share_consumer.c',
  'limits.c', 'sheet_columns.c', 'sheet_header.c', 'sheet_number.c',
)
