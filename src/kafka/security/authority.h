/* A private certificate authority: keys on the curve P-256, its certificate, and those that it signs for
 * servers and clients. OpenSSL's objects; the caller frees them. No I/O; NULL only without memory. */
#ifndef OTTLA_KAFKA_SECURITY_AUTHORITY_H
#define OTTLA_KAFKA_SECURITY_AUTHORITY_H

#include <stdint.h>

struct evp_pkey_st; /* OpenSSL's EVP_PKEY, */
struct x509_st;     /* and X509 */

struct evp_pkey_st *authority_key(void);

/* The authority's own certificate, for this many days from now on. It may be made again with the same key and
 * name: a client that trusts the old one then also trusts what the new one signs, until the old one
 * expires. */
struct x509_st *authority_root(struct evp_pkey_st *key, const char *name, int days);

/* names: the hosts and addresses for which the certificate is valid, separated by commas. */
struct x509_st *authority_sign(struct x509_st *root, struct evp_pkey_st *root_key, struct evp_pkey_st *key,
                               const char *subject, const char *names, int days);
/* A copy of `old` that expires later. */
struct x509_st *authority_renew(struct x509_st *root, struct evp_pkey_st *root_key, struct evp_pkey_st *key,
                                const struct x509_st *old, int days);

/* Its remaining validity; negative if it has expired. */
int authority_days_left(const struct x509_st *certificate);
/* The day on which it ends, "2027-01-25". */
enum { AUTHORITY_DATE = 11 };
void authority_end(const struct x509_st *certificate, char text[AUTHORITY_DATE]);

#endif
