sources += files(
  'copies.c', 'damage_report.c', 'repair_check.c', 'repairer.c', 'replica_repair.c', 'scrubber.c',
)
