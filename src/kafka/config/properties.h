/* Java's .properties files: server.properties, meta.properties.
 *
 * Lines are `key=value`, `key: value` or `key value`; white space around the key and before the value is
 * dropped, at the end of the value it stays; a line that ends in an odd number of backslashes continues on
 * the next; # and ! begin comments; \t \n \r \f \uXXXX and backslash-anything are escapes. Of equal keys the
 * last wins. Source: java.util.Properties, which reads ISO-8859-1. So does this, with two differences: bytes
 * that form a character of UTF-8 are that character, and a byte order mark before a line is passed over.
 * One owner. */
#ifndef OTTLA_KAFKA_CONFIG_PROPERTIES_H
#define OTTLA_KAFKA_CONFIG_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/kstr.h"

struct strbuf;

enum { PROPERTIES_MAX_BYTES = 4 << 20, PROPERTIES_MAX_KEYS = 16384 }; /* per file */

struct property {
    const char *name, *value; /* UTF-8; value never NULL */
    int32_t line;             /* from 1; where it begins */

    /* What its writer may not have meant. A backslash before the # or the quote says that it was meant. */
    int32_t earlier_line; /* where the same key stood before; 0: nowhere */
    bool has_utf8;        /* Java reads other characters here */
    bool has_comment;     /* the value has a # after white space, outside of quotes */
    bool is_quoted;       /* the value begins and ends with the same quote */
};

struct properties {
    struct arena arena;
    const char *path;       /* borrowed, for errors */
    struct property *items; /* in the order of the text */
    int32_t n;
};

/* Initializes *p, also when it fails. path names the text in errors. Returns 0; OE_LIMIT or OE_MALFORMED with
 * one sentence. */
int properties_parse(struct properties *p, const char *text, size_t length, const char *path,
                     struct strbuf *error);
void properties_free(struct properties *p);
/* The part of a value that Kafka's ConfigDef takes: it trims. Spaces stay in two kinds of settings that Kafka
 * does not have: librdkafka's sasl.password, and the log agent's collect.*, which may be patterns. */
struct kstr property_trim(const char *name, const char *value);
/* Does that to all values. */
void properties_trim(struct properties *p);
/* The value of a name, or NULL. */
const char *properties_get(const struct properties *p, const char *name);
/* Appends one line `name=value\n`, escaped as Properties.store does. */
void properties_write(struct strbuf *to, const char *name, const char *value);

#endif
