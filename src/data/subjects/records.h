/* The records of `_schemas`, byte for byte as Confluent's registry writes them. Keys must be, because
 * compaction compares bytes.
 *
 *   keytype         key also has       value
 *   SCHEMA          subject, version   subject, version, id, schemaType, references, metadata, ruleSet,
 *                                      schema, deleted; a tombstone deletes the version for good
 *   DELETE_SUBJECT  subject            subject, version: all versions up to that one are deleted softly
 *   CLEAR_SUBJECT   subject            subject: its versions that are deleted softly are gone
 *   CONFIG, MODE    subject            subject, and the settings; global ones have no subject
 *   CONTEXT         tenant, context    the same
 *   ASSOC           topic, subject     see association.c
 *   NOOP                               none
 *   NOOP            context            maxId
 *
 * The last one is ottla's own, and other registries skip it as any NOOP. It outlives compaction, so the
 * highest id is not given again after its schema was deleted for good. Pure. */
#ifndef OTTLA_DATA_SUBJECTS_RECORDS_H
#define OTTLA_DATA_SUBJECTS_RECORDS_H

#include <jansson.h>

#include "data/subjects/answer.h"

#define NOOP_KEY "{\"keytype\":\"NOOP\",\"magic\":0}"

/* Each appends a record to the answer, or refuses it for lack of memory. */
void records_put(struct registry_answer *a, json_t *key, json_t *value, bool is_tombstone); /* takes both */
void records_put_version(struct registry_answer *a, const struct registry_version *v);
void records_drop_version(struct registry_answer *a, const struct registry_version *v);
/* DELETE_SUBJECT, CLEAR_SUBJECT, CONFIG or MODE. Takes over `members`; NULL makes a tombstone. */
void records_put_of_subject(struct registry_answer *a, const char *keytype, const char *subject,
                            json_t *members);
/* Of the subject's context. */
void records_put_context(struct registry_answer *a, const char *subject, bool exists);
/* The highest id that may have been given there, also by a lost record. */
void records_put_max_id(struct registry_answer *a, const struct registry *r, const char *subject);

/* The value of its record, which the caller releases. NULL: no memory. */
json_t *records_version(const struct registry_version *v);
/* Appends compact JSON, escaped as Jackson does it. Numbers must be whole. */
void records_dump(const json_t *x, struct strbuf *out);
void records_quote(const char *s, size_t len, struct strbuf *out); /* as a string */
/* As records_dump, in the arena. NULL if x is, or if the arena is full. */
const char *records_text(const json_t *x, struct arena *memory);

/* A parsed value takes up to a hundred times the bytes of its text, so they are counted first. */
struct records_count {
    size_t values, containers, strings; /* members and items; objects and lists; names too */
};
struct records_count records_count(const char *text, size_t len);
/* Parses the JSON object of a record or a request. The caller releases *out, which is NULL after
 * OE_MALFORMED, OE_NOMEM, or OE_LIMIT: it has more than `most` members and items. */
int records_load(const char *text, size_t len, size_t most, json_t **out);
/* Reads the members schema, schemaType, references, metadata and ruleSet of a record or a request; *s borrows
 * from x and the arena. Returns the name of a member that has the wrong shape, or NULL. */
const char *records_read_schema(const json_t *x, struct arena *memory, struct registry_schema *s);
/* A number, or a string that holds one. If x is NULL or null, *v stays. */
bool records_read_int(const json_t *x, int32_t *v);

/* MD5 of the text, references, metadata and rules. false: no memory. */
bool records_guid(const struct registry_schema *s, uint8_t guid[GUID_BYTES]);
bool records_digest(const struct strbuf *bytes, uint8_t digest[GUID_BYTES]);
bool records_same_references(const struct registry_schema *a, const struct registry_schema *b);
/* All that a guid covers, and the type. */
bool records_same_schema(const struct registry_schema *a, const struct registry_schema *b);

#endif
