sources += files('java_case.c', 'java_pattern.c', 'java_sets.c', 'jstring.c', 're2j.c', 'regex.c')
