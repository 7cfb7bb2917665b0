sources += files(
  'authority.c', 'authorizer.c', 'gssapi.c', 'https.c', 'jaas.c', 'jaas_source.c', 'jks.c', 'jvm.c', 'jwks.c', 'jwks_source.c',
  'jwt.c', 'kerberos.c', 'kerberos_names.c', 'keystore.c', 'oauthbearer.c', 'own_names.c', 'pem.c', 'pkcs12.c', 'pkcs8.c', 'plain.c',
  'refresher.c', 'revocation.c', 'rules.c', 'sasl.c', 'scram.c', 'strimzi.c', 'subject.c', 'tls_change.c', 'tls_context.c',
  'tls_keys.c', 'tls_trust.c',
)
sources += files('allowed_hosts.c', 'allowed_paths.c', 'references.c')
sources += files('acl_copy.c', 'acl_scope.c')
