# Fuzz targets: fuzz_<name>.c with its kept corpus in corpus/<name>. Always built: replay_<name>, which gives the corpus to
# the target, as a test of the suite `fuzz`. With clang and -Dfuzz=true: the libFuzzer program fuzz_<name> (see ./run).
fuzz_targets = {
  'messages': files('../wire/check_message.c'),
  'record': files(),
  'compress': files(),
  'otlp': files(),
  'jks': files(),
  'pem': files(),
  'jwt': files(),
  'jaas': files(),
  'sasl': files(),
  'syslog': files(),
  'names': files(),
  'avro': files(),
  'registry': files(),
  'json_schema': files(),
  'protobuf': files(),
  'cel': files(),
  'conversions': files('../connect/conversions/pipeline.c'),
  'mappings': files(),
  'lenient': files('../../src/services/http/lenient.c'),
  'forwarded': files(),
  'sql_wire': files(),
  'sql_values': files(),
  'validation': files(),
  'produce_input': files(),
  'sql_time': files(),
  'sql_text': files(),
  'sql_compiler': files(),
  'sql_members': files(),
  'pgoutput': files(),
  'checksums': files(),
  'audit_state': files(),
  'manifest': files(),
  'journal': files('used_directory.c'),
  'log_directory': files('used_directory.c'),
  'iceberg': files(),
  'point': files(),
  's3': files(),
  'tiering': files(),
  'stored_state': files(),
  'typed_text': files(),
}
fuzz_link_args = {'s3': ['-Wl,--wrap=http_send']}
fuzz_inc = [inc, include_directories('../..')]
foreach name, more : fuzz_targets
  source = files('fuzz_' + name + '.c')
  link_args = fuzz_link_args.get(name, [])
  replay = executable('replay_' + name, source, more, 'replay.c', generated, include_directories: fuzz_inc,
    link_with: libottla, dependencies: deps, link_args: link_args)
  corpus = meson.current_source_dir() / 'corpus' / name
  test('replay ' + name, replay, args: [corpus], suite: 'fuzz', timeout: 120,
    env: {'OTTLA_SQL_LIBRARIES': meson.project_build_root() / 'sql'})
  if get_option('fuzz')
    executable('fuzz_' + name, source, more, generated, include_directories: fuzz_inc, link_with: libottla,
      dependencies: deps, link_args: link_args + ['-fsanitize=fuzzer'])
  endif
endforeach
if get_option('fuzz')
  executable('golden_seeds', 'golden_seeds.c', '../wire/golden.c', generated, include_directories: fuzz_inc,
    link_with: libottla, dependencies: deps)
endif
