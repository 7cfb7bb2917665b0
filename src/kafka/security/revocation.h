/* The revocation lists (CRLs) that certificates name as their distribution points, by http, https or file. A
 * list is fetched when it is first needed, and from then on refreshed in the background. If that fails, the
 * old one stays; whoever uses a list checks its signature and its end. Any thread. Source: Java's
 * DistributionPointFetcher and URICertStore. */
#ifndef OTTLA_KAFKA_SECURITY_REVOCATION_H
#define OTTLA_KAFKA_SECURITY_REVOCATION_H

#include <openssl/x509.h>
#include <stdbool.h>

struct revocation;

/* Counts its references, so that contexts can share the lists. It costs nothing until it is used. */
struct revocation *revocation_create(void);
struct revocation *revocation_ref(struct revocation *r);
void revocation_unref(struct revocation *r); /* NULL is allowed */

/* Begins to fetch the certificate's lists. false: one of them is being fetched for the first time, and
 * revocation_lists_of would wait for it.
 *
 * The certificate chooses what is fetched, so its signature must have been verified before. */
bool revocation_prepare(struct revocation *r, const X509 *certificate);
/* The same, but it waits, for a few seconds at most, and adds the lists to *lists, each with a reference. */
void revocation_lists_of(struct revocation *r, const X509 *certificate, STACK_OF(X509_CRL) * lists);

/* Adds the lists in n bytes with a NUL after them: one in DER, or any number in PEM. Returns how many. */
int revocation_parse(const char *bytes, size_t n, STACK_OF(X509_CRL) * lists);

#endif
