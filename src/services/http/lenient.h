/* JSON as Confluent's REST proxy reads it. Its clients have come to rely on what Jackson's default
 * ObjectMapper and Guava let through. Pure. */
#ifndef OTTLA_SERVICES_HTTP_LENIENT_H
#define OTTLA_SERVICES_HTTP_LENIENT_H

#include <jansson.h>

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"

/* ---- texts ---- */

/* A body in UTF-8 or UTF-16, with or without a byte order mark, as UTF-8 without one. Like the body it has a
 * NUL after it; it is a part of the body, or in the arena. */
struct kstr lenient_utf8(struct kstr body, struct arena *a);
/* Appends the JSON with "?" for each \u escape that is half of a character, as Java encodes those. JavaScript
 * writes them when it has cut a string. The length stays the same. */
void lenient_replace_surrogates(struct kstr text, struct strbuf *out);
/* Appends the JSON with each number in quotes, so that it keeps its digits if a text was meant. */
void lenient_quote_numbers(struct kstr text, struct strbuf *out);
/* json_loadb, but it also takes such escapes, and numbers beyond a double. All numbers become reals, and of
 * members with the same name the last counts. */
json_t *lenient_parse(struct kstr text, size_t flags, json_error_t *why);

/* ---- values ---- */

/* Is it missing or null? Where a number, a boolean or a time is wanted, "" and "null" count as null. */
bool lenient_is_absent(const json_t *x);

/* These return false if x cannot be read like that. */

/* 3, "3", " +3 "; a fraction is cut off. */
bool lenient_integer(const json_t *x, int64_t *v);
/* true, "true", "True", 1. */
bool lenient_boolean(const json_t *x, bool *v);
/* A boolean or a whole number as text, constant or in the arena. */
bool lenient_text(const json_t *x, struct arena *a, struct kstr *v);
/* A time of times_parse, as ms since 1970. Jackson takes a number for seconds, and ottla's own clients mean
 * ms. So one with a fraction, or with ten digits, is seconds: as ms, it would lie in the spring of 1970. */
bool lenient_time(const json_t *x, int64_t now_ms, int64_t *ms);
/* Appends a record's data, in base64 with any number of "=" at its end (Guava). */
bool lenient_base64(const json_t *x, struct strbuf *out);
/* Appends a header's value (Jackson's byte[]): the same, also in several lines; or a list of numbers. */
bool lenient_bytes(const json_t *x, struct strbuf *out);

/* Is the text that constant's name, whatever its case and the blanks around it? */
bool lenient_is_name(struct kstr text, const char *name);

/* ---- members ---- */

/* The name of an unknown member that may have been meant for a missing one; NULL: there is none. A missing
 * value deletes a key or resets a configuration, so such a member must not be passed over, as others are.
 *
 * known: the members' names, separated by spaces. Any name may have been meant for the first, and a similar
 * one for each of the others. */
const char *lenient_stray_member(json_t *object, const char *known);

#endif
