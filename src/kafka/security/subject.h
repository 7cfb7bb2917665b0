/* The identity in a certificate: its subject as Java writes it (RFC 2253), and the user that
 * ssl.principal.mapping.rules derive from it. Source: X500Principal.getName, SslPrincipalMapper. */
#ifndef OTTLA_KAFKA_SECURITY_SUBJECT_H
#define OTTLA_KAFKA_SECURITY_SUBJECT_H

#include <stdbool.h>

struct strbuf;
struct subject_rules;
struct x509_st;

/* "CN=alice,OU=orders,O=Example" */
void subject_text(const struct x509_st *certificate, struct strbuf *out);

/* 0, or OE_INVALID with a sentence. What is parsed does not change: any thread may use it. */
int subject_rules_parse(const char *text, struct subject_rules **out, struct strbuf *error);
void subject_rules_free(struct subject_rules *r); /* NULL is allowed */
/* The user name given by the first rule that matches; false: none does, or one cannot be applied. */
bool subject_user(const struct subject_rules *r, const char *subject, struct strbuf *out);

#endif
