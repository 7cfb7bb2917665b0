sources += files('cloud_keys.c', 'machine_keys.c', 'object_sink.c', 'parquet_columns.c', 'parquet_infer.c', 'parquet_file.c', 'parquet_rows.c',
                 'range.c', 'settings.c', 'sink.c', 'target.c')
subdir('confluent')
