sources += files('check.c', 'common.c', 'connector.c', 'find.c', 'layout.c', 'masks.c', 'pipeline.c', 'rules.c', 'unknown.c')
