/* As much XML as the answers of S3 and STS need: elements by name. Pure. */
#ifndef OTTLA_BASE_IO_OBJECTS_XML_H
#define OTTLA_BASE_IO_OBJECTS_XML_H

#include "base/kstr.h"
#include "base/strbuf.h"

static inline struct kstr xml_of(const struct strbuf *body) {
    return (struct kstr){strbuf_str(body), (int32_t)body->len};
}

/* Finds the next element of that name, at any depth, and moves *rest past it. false: there is none, or it has
 * no end tag. */
bool xml_next(struct kstr *rest, const char *name, struct kstr *content);
/* The content of the first one, as it is written; null if there is none. */
struct kstr xml_find(struct kstr xml, const char *name);
/* The same with its entities decoded. The caller frees it. NULL also if it is not text. */
char *xml_text(struct kstr xml, const char *name);
/* Reads the time in an element, such as "2026-01-31T12:00:00.000Z". false: there is none. */
bool xml_time(struct kstr xml, const char *name, int64_t *ms);

#endif
