sources += files('checksum_file.c', 'checksums.c', 'checksums_load.c', 'offset_sums.c')
