unit_tests += files('test_base.c', 'test_json.c', 'test_log_levels.c', 'test_pmap.c', 'test_real_text.c', 'test_regex.c')
exe = executable('test_java_patterns', 'test_java_patterns.c', generated, include_directories: inc, link_with: libottla,
  dependencies: deps + [cmocka])
test('java_patterns', exe, suite: 'unit', timeout: 120, args: [meson.current_source_dir() / 'java_patterns.tsv'])
exe = executable('test_re2j', 'test_re2j.c', generated, include_directories: inc, link_with: libottla,
  dependencies: deps + [cmocka])
test('re2j', exe, suite: 'unit', timeout: 120, args: [meson.current_source_dir() / 're2j_patterns.tsv'])
