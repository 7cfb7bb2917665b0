sources += files(
  'access_keys.c', 'addresses.c', 'answer.c', 'aws_answer.c', 'aws_settings.c', 'bucket.c', 'bucket_read.c', 'bucket_upload.c',
  'azure.c', 'azure_request.c', 'azure_tokens.c', 'cloud_account.c', 'cloud_store.c', 'credential_process.c', 'credentials.c', 'folder.c',
  'google.c', 'google_tokens.c', 'google_upload.c', 'lifecycle.c', 'open.c', 'profiles.c',
  's3.c', 's3_advice.c', 's3_probe.c', 's3_request.c', 's3_upload.c', 'signature.c', 'store.c', 'sts.c', 'tokens.c', 'trust.c', 'xml.c',
)
