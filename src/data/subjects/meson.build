sources += files(
  'answer.c', 'associate.c', 'association.c', 'candidate.c', 'compatibility.c', 'contract.c', 'decide.c', 'parsed.c',
  'records.c', 'register.c', 'registry.c', 'settings.c', 'subject.c', 'tagging.c',
)
