/* JSON as Confluent's REST proxy reads it. Its clients have come to rely on what Jackson's default
 * ObjectMapper and Guava let through. Pure. */
#ifndef OTTLA_SERVICES_HTTP_LENIENT_H
#define OTTLA_SERVICES_HTTP_LENIENT_H

#include "base/json/value.h"

/* ---- texts ---- */

/* A body in UTF-8 or UTF-16, with or without a byte order mark, as UTF-8 without one. Like the body it has a
 * NUL after it; it is a part of the body, or in the arena. */
struct kstr lenient_utf8(struct kstr body, struct arena *a);
/* Overwrites each \u escape that is half of a character with one for "?", as Java encodes those. JavaScript
 * writes them when it has cut a string. */
void lenient_replace_surrogates(char *json, size_t len);
/* jvalue_load, but it does the same to strings, and takes numbers of any size. numbers_as_strings: so that a
 * number can be read as whatever is wanted, also as a text with all its digits. */
const struct jvalue *lenient_parse(struct kstr text, bool numbers_as_strings, struct arena *a, char *why);

/* ---- values ---- */

/* Is it missing or null? Where a number, a boolean or a time is wanted, "" and "null" count as null. */
bool lenient_is_absent(const struct jvalue *x);

/* These return false if x cannot be read like that. */

/* 3, "3", " +3 "; a fraction is cut off. */
bool lenient_integer(const struct jvalue *x, int64_t *v);
/* true, "true", "True", 1. */
bool lenient_boolean(const struct jvalue *x, bool *v);
/* A boolean or a whole number as text, constant or in the arena. */
bool lenient_text(const struct jvalue *x, struct arena *a, struct kstr *v);
/* A time of time_parse, as ms since 1970. Jackson takes a number for seconds, and ottla's own clients mean
 * ms. So one with a fraction, or with ten digits, is seconds: as ms, it would lie in the spring of 1970. */
bool lenient_time(const struct jvalue *x, int64_t now_ms, int64_t *ms);
/* The sentence that refuses a timestamp, constant or in the arena. */
const char *lenient_time_refusal(const struct jvalue *x, struct arena *a);
/* Appends a record's data, in base64 with any number of "=" at its end (Guava). */
bool lenient_base64(const struct jvalue *x, struct strbuf *out);
/* Appends a header's value (Jackson's byte[]): the same, also in several lines; or a list of numbers. */
bool lenient_bytes(const struct jvalue *x, struct strbuf *out);

/* Is the text that constant's name, whatever its case and the blanks around it? */
bool lenient_is_name(struct kstr text, const char *name);

/* ---- members ---- */

/* The name of an unknown member that may have been meant for a missing one; NULL: there is none. A missing
 * value deletes a key or resets a configuration, so such a member must not be passed over, as others are.
 *
 * known: the members' names, separated by spaces. Any name may have been meant for the first, and a similar
 * one for each of the others. */
const char *lenient_stray_member(const struct jvalue *object, const char *known);

#endif
