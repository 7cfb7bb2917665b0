sources += files(
  'credentials.c', 'folder.c', 'open.c', 's3.c', 's3_request.c', 's3_upload.c', 'signature.c', 'store.c', 'trust.c', 'xml.c',
)
