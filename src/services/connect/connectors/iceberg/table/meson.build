sources += files('folders.c', 'key_identity.c', 'key_index.c', 'snapshot.c', 'table.c', 'transfer.c', 'workspace.c')
