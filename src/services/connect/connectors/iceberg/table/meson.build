sources += files('folders.c', 'key_index.c', 'snapshot.c', 'table.c', 'transfer.c', 'workspace.c')
