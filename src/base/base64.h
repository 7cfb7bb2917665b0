/* Bytes as text: base64 with padding, and the form that is safe in URLs and has none (RFC 4648). */
#ifndef OTTLA_BASE_BASE64_H
#define OTTLA_BASE_BASE64_H

#include <stddef.h>

#include "base/strbuf.h"

void base64_add(struct strbuf *b, const void *bytes, size_t n);
/* Likewise, in the form for URLs. */
void base64_add_url(struct strbuf *b, const void *bytes, size_t n);
/* Appends the decoded bytes. 0 or OE_MALFORMED. */
int base64_decode(const char *text, size_t n, struct strbuf *b);
/* Likewise, of the form for URLs; padding is allowed. */
int base64_decode_url(const char *text, size_t n, struct strbuf *b);

#endif
