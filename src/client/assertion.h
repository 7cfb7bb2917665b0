/* An assertion (RFC 7523): a token that a client presents to an identity provider instead of a secret. It is
 * read from a file, or created and signed here. Source: AssertionSupplierFactory with its creators and
 * templates. */
#ifndef OTTLA_CLIENT_ASSERTION_H
#define OTTLA_CLIENT_ASSERTION_H

#include <stdbool.h>

#include "base/strbuf.h"

struct assertion;

/* Reads the settings sasl.oauthbearer.assertion.…. If they name neither a file nor an issuer, that is an
 * error if `needed`, and otherwise *out is NULL. 0, or OE_INVALID with one line in *error. */
int assertion_read(struct assertion **out, const char *(*get)(const void *from, const char *name),
                   const void *from, bool needed, struct strbuf *error);
void assertion_free(struct assertion *a); /* NULL is allowed */
/* Appends an assertion that is valid from now on. 0, or OE_INVALID with one line. */
int assertion_make(const struct assertion *a, struct strbuf *out, struct strbuf *error);

#endif
