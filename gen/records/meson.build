# One header and one source file for each family of records: #include "records/metadata.h".
names = [
  'consumer_protocol', 'control', 'group', 'metadata', 'principal', 'producer_snapshot', 'raft',
  'remote_log', 'share', 'streams', 'txn']
inputs = []
headers = []
codecs = ['table.c']
foreach name : names
  inputs += files('../../spec' / 'records' / name)
  headers += name + '.h'
  codecs += name + '.c'
endforeach
records_gen = custom_target('records',
  input: inputs,
  output: headers + codecs,
  depend_files: message_gen + api_inputs,
  command: [python, message_gen[0], 'records', meson.project_source_root() / 'spec/records', '@OUTDIR@'])
generated += records_gen[0] # any header: all come from one run
foreach i : range(headers.length(), headers.length() + codecs.length())
  sources += records_gen[i]
endforeach
