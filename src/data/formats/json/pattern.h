/* The regular expressions of JSON Schema (ECMA-262), over PCRE2. Unlike those of base/java/regex.h they match
 * anywhere in a text, and all searches in one record share a budget: PCRE2's own limit starts over at each
 * position of each text. A compiled pattern does not change: any thread may use it. */
#ifndef OTTLA_DATA_FORMATS_JSON_PATTERN_H
#define OTTLA_DATA_FORMATS_JSON_PATTERN_H

#include "base/java/regex.h"
#include "data/formats/json/budget.h"
#include "data/formats/schema.h"
#include "base/json/value.h"

struct pattern {
    const struct jvalue *text;
    void *code;
    uint32_t weight;  /* steps for each item that a search tries */
    bool refers_back; /* an item may compare as much as the whole text */
    bool metered;     /* false: too large to report its progress, so a search pays in advance */
};

/* Borrows the text. OE_MALFORMED with the reason in `why`. */
int pattern_compile(const struct jvalue *text, struct pattern *out, char why[REGEX_WHY]);
size_t pattern_size(const struct pattern *p); /* bytes */
void pattern_free(struct pattern *p);

bool pattern_is_in(const struct pattern *p, const struct jvalue *string, struct budget *s);

#endif
