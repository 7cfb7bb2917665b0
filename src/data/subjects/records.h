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

#include "base/json/value.h"
#include "data/subjects/answer.h"

#define NOOP_KEY "{\"keytype\":\"NOOP\",\"magic\":0}"

/* ---- writing ---- */

/* As json_init, with the escapes of Jackson's UTF-8. */
void records_json_init(struct json *j);

/* A record that is being written. Its key and its value are open objects. */
struct record_writer {
    struct json key, value;
};

/* The key has its keytype then. */
void records_begin(struct record_writer *w, const char *keytype);
/* For DELETE_SUBJECT, CLEAR_SUBJECT, CONFIG or MODE. The key is complete, and the value has the subject. */
void records_begin_of_subject(struct record_writer *w, const char *keytype, const char *subject);

/* Each appends a record to the answer, or refuses it for lack of memory. */
void records_put(struct registry_answer *a, struct record_writer *w, bool is_tombstone); /* ends the writer */
void records_put_version(struct registry_answer *a, const struct registry_version *v);
void records_drop_version(struct registry_answer *a, const struct registry_version *v);
/* A tombstone for CONFIG or MODE. */
void records_drop_setting(struct registry_answer *a, const char *keytype, const char *subject);
/* Adds a record for the context that the subject is in. */
void records_put_context(struct registry_answer *a, const char *subject, bool exists);
/* The highest id that may have been given there, also by a lost record. */
void records_put_max_id(struct registry_answer *a, const struct registry *r, const char *subject);

/* These write members into an open object: those of the version's record, and of them schemaType, references,
 * metadata, ruleSet and schema. */
void records_write_version(struct json *j, const struct registry_version *v);
void records_write_schema(struct json *j, const struct registry_schema *s);

/* ---- reading ---- */

/* A parsed value takes up to a hundred times the bytes of its text, so they are counted first. */
struct records_count {
    size_t values, containers, strings; /* members and items; objects and lists; names too */
};
struct records_count records_count(const char *text, size_t len);
/* Parses the JSON object of a record or a request into the arena, with c_types. *out is NULL after
 * OE_MALFORMED, OE_NOMEM, or OE_LIMIT: it has more than `most` members and items. */
int records_load(const char *text, size_t len, size_t most, struct arena *memory, const struct jvalue **out);
/* The text of a JSON string, up to its first NUL. Returns NULL if x is NULL or not a string. */
static inline const char *records_text(const struct jvalue *x) {
    return jvalue_is(x, J_STRING) ? x->text : NULL;
}
static inline const char *records_text_at(const struct jvalue *object, const char *name) {
    return records_text(jvalue_get(object, name));
}
static inline bool records_flag_at(const struct jvalue *object, const char *name) {
    return jvalue_is(jvalue_get(object, name), J_TRUE);
}
/* Reads the members schema, schemaType, references, metadata and ruleSet of a record or a request; *s borrows
 * from x and the arena. Returns the name of a member that has the wrong shape, or NULL. */
const char *records_read_schema(const struct jvalue *x, struct arena *memory, struct registry_schema *s);
/* A number, or a string that holds one. If x is NULL or null, *v stays. */
bool records_read_int(const struct jvalue *x, int32_t *v);

/* ---- equality ---- */

/* MD5 of the text, references, metadata and rules. false: no memory. */
bool records_guid(const struct registry_schema *s, uint8_t guid[GUID_BYTES]);
bool records_digest(const struct strbuf *bytes, uint8_t digest[GUID_BYTES]);
bool records_same_references(const struct registry_schema *a, const struct registry_schema *b);
/* All that a guid covers, and the type. */
bool records_same_schema(const struct registry_schema *a, const struct registry_schema *b);

#endif
