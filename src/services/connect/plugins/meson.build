sources += files('check.c', 'common.c', 'connector.c', 'find.c', 'layout.c', 'masks.c', 'rules.c', 'unknown.c')
