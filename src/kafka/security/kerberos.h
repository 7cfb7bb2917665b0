/* A Kerberos service or client, using MIT's library (libgssapi_krb5),
 * which is loaded when the first one is opened. A service has its key in a keytab; a user has a key there,
 * too, or the tickets that kinit has got. Realms are in /etc/krb5.conf, or where KRB5_CONFIG says. Does not
 * change; any thread. */
#ifndef OTTLA_KAFKA_SECURITY_KERBEROS_H
#define OTTLA_KAFKA_SECURITY_KERBEROS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "kafka/config/def.h"

struct jaas;
struct kerberos;
struct kerberos_login;
struct strbuf;

/* From Krb5LoginModule's options keyTab and principal, and sasl.kerberos.principal.to.local.rules. 0, or
 * OE_INVALID with one line in *error. */
int kerberos_open(const struct jaas *jaas, struct config_list rules, struct kerberos **out,
                  struct strbuf *error);
/* A client that logs in to services of that name. From Krb5LoginModule's options keyTab and principal, or
 * useTicketCache and ticketCache. As above. */
int kerberos_open_user(const struct jaas *jaas, const char *service, struct kerberos **out,
                       struct strbuf *error);
void kerberos_free(struct kerberos *k); /* NULL is allowed */

/* A login (GSS-API), on either side. */
struct kerberos_login *kerberos_begin(struct kerberos *k);
/* A client's step: first its ticket for the service on that host, then its replies to the service. It
 * contacts the KDC, which may take long. OE_AGAIN with *out for the service; 0: both sides are authenticated,
 * and *out may still be for it; OE_INVALID with the reason. */
int kerberos_enter(struct kerberos_login *l, const char *host, const uint8_t *in, size_t n,
                   struct strbuf *out, struct strbuf *why);
/* The client's ticket. OE_AGAIN with *out for the client; 0: the client is authenticated, and *out may
 * still be for it; OE_INVALID with the reason for the log. */
int kerberos_accept(struct kerberos_login *l, const uint8_t *in, size_t n, struct strbuf *out,
                    struct strbuf *why);
/* Signed with the session's key, in both directions. */
bool kerberos_wrap(struct kerberos_login *l, const void *in, size_t n, struct strbuf *out);
bool kerberos_unwrap(struct kerberos_login *l, const void *in, size_t n, struct strbuf *out);
/* The ticket's principal, and the user that the rules map it to; false: no rule matches. */
bool kerberos_who(struct kerberos_login *l, struct strbuf *principal, struct strbuf *user);
void kerberos_end(struct kerberos_login *l); /* NULL is allowed */

#endif
