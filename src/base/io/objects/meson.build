sources += files(
  'access_keys.c', 'addresses.c', 'answer.c', 'aws_answer.c', 'aws_settings.c', 'bucket.c', 'bucket_read.c', 'bucket_upload.c',
  'credential_process.c', 'credentials.c', 'folder.c', 'open.c', 'profiles.c',
  's3.c', 's3_advice.c', 's3_probe.c', 's3_request.c', 's3_upload.c', 'signature.c', 'store.c', 'sts.c', 'trust.c', 'xml.c',
)
