/* Maps Kerberos principals to users by sasl.kerberos.principal.to.local.rules: DEFAULT maps alice/admin@REALM
 * to "alice" in the node's own realm; RULE:[n:$1…](match)s/from/to/g/L is for others. Source:
 * KerberosShortNamer, KerberosRule. What is parsed does not change: any thread may use it. */
#ifndef OTTLA_KAFKA_SECURITY_KERBEROS_NAMES_H
#define OTTLA_KAFKA_SECURITY_KERBEROS_NAMES_H

#include <stdbool.h>

#include "kafka/config/def.h"

struct kerberos_names;
struct strbuf;

/* 0, or OE_INVALID with a sentence. */
int kerberos_names_parse(struct config_list rules, const char *realm, struct kerberos_names **out,
                         struct strbuf *error);
void kerberos_names_free(struct kerberos_names *k); /* NULL is allowed */
/* false: no rule has a name for it. */
bool kerberos_user(const struct kerberos_names *k, const char *principal, struct strbuf *out);

#endif
