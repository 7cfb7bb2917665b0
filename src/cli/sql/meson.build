sources += files('editor.c', 'interrupt.c', 'results.c', 'runner.c', 'shell.c', 'splitter.c', 'sql.c')
