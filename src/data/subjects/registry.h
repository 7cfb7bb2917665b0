/* The state of a schema registry: subjects with their versions, ids, contexts and settings. It changes only
 * by replaying the records of the topic `_schemas` (data/subjects/records.h). No I/O.
 *
 * One thread owns a registry and replays into it. Others read snapshots, which cost nothing to take, never
 * change, and need no lock. Whatever a function returns lives as long as the snapshot (in the owner's
 * registry: until the next replay). Subjects are qualified as in data/subjects/subject.h. */
#ifndef OTTLA_DATA_SUBJECTS_REGISTRY_H
#define OTTLA_DATA_SUBJECTS_REGISTRY_H

#include "data/formats/schema.h"

#define SCHEMAS_TOPIC "_schemas"

enum { REFERENCES_MAX = 1000 }; /* per schema */
enum { VERSION_LATEST = -1, GUID_BYTES = 16, GUID_TEXT = 37 };

struct record;
struct registry;

struct registry_reference {
    const char *name;
    const char *subject; /* without a context, it is in that of the schema that has the reference */
    int32_t version;
};

/* What an id stands for. */
struct registry_schema {
    const char *type; /* "AVRO", "JSON" or "PROTOBUF"; a topic that was taken over may have others */
    const char *text; /* with a NUL after it */
    size_t len;
    const struct registry_reference *references;
    size_t reference_count;
    const char *metadata, *rule_set; /* JSON objects (data/subjects/contract.h), or NULL */
    uint8_t guid[GUID_BYTES];
};

struct registry_version {
    const char *subject;
    int32_t version, id;
    bool deleted;      /* softly: its id still resolves */
    int64_t timestamp; /* the time of its record, in ms since 1970 */
    const struct registry_schema *schema;
};

/* ---- the owner ---- */

struct registry *registry_create(void);
/* OE_MALFORMED: the record cannot be read; OE_EXISTS: it gives an id to a second schema; OE_NOMEM. The state
 * is unchanged then. Kinds of records that it does not know are no error. */
int registry_replay(struct registry *r, const struct record *record);
/* The caller's to release. */
struct registry *registry_snapshot(struct registry *r);

/* ---- any thread ---- */

struct registry *registry_hold(struct registry *snapshot);
void registry_release(struct registry *r); /* r may be NULL */

/* These return NULL if there is none. `deleted`: versions that were deleted softly count, too. */

/* VERSION_LATEST is never a deleted one. */
const struct registry_version *registry_version(const struct registry *r, const char *subject,
                                                int32_t version, bool deleted);
/* The newest version of exactly this subject that has the id, deleted or not. */
const struct registry_version *registry_id_in_subject(const struct registry *r, const char *subject,
                                                      int32_t id);
/* A version with the id, deleted or not. `hint` is NULL, a context or a subject. If it names no context, its
 * namesakes in other contexts are tried before the default context's other subjects. */
const struct registry_version *registry_by_id(const struct registry *r, int32_t id, const char *hint);
/* context: "" or ":.name:"; NULL for the first that has it. */
const struct registry_version *registry_by_guid(const struct registry *r, const uint8_t guid[GUID_BYTES],
                                                const char *context);
/* The version that a reference of a schema in the subject `from` names, deleted or not. */
const struct registry_version *registry_referenced(const struct registry *r, const char *from,
                                                   const struct registry_reference *reference);

/* All versions of a subject, ascending, with the deleted ones. Returns how many. */
size_t registry_versions(const struct registry *r, const char *subject,
                         const struct registry_version *const **versions);
/* Whether it has a version. For a context: whether one of its subjects has. */
bool registry_has(const struct registry *r, const char *subject, bool deleted);
/* The highest id that was ever given in the subject's context; 0: none. */
int32_t registry_max_id(const struct registry *r, const char *subject);
/* The id for a new schema there. It skips one for each lost record that may have given one. */
int64_t registry_next_id(const struct registry *r, const char *subject);
/* The highest id that was ever given in any context; 0: none. */
int32_t registry_highest_id(const struct registry *r);
/* The same snapshot, except that it gives no id below this one. The caller's to release. */
struct registry *registry_with_min_id(const struct registry *snapshot, int64_t min_id);
/* Replays a hole: this many records are lost here (kafka/record/hole.h). */
void registry_replay_loss(struct registry *r, int64_t records);

/* Calls `visit` in no particular order, deleted versions included, until it returns false. Returns whether it
 * came to the end. */
typedef bool registry_visit(void *context, const struct registry_version *v);
/* The versions that have the same id as v, v too. */
bool registry_each_with_id(const struct registry *r, const struct registry_version *v, registry_visit *visit,
                           void *context);
/* The versions that have a reference to v. */
bool registry_each_referrer(const struct registry *r, const struct registry_version *v, registry_visit *visit,
                            void *context);
/* The same at any distance: also those that refer to these, each once. */
bool registry_each_dependent(const struct registry *r, const struct registry_version *v,
                             registry_visit *visit, void *context);

enum registry_names { NAMES_SUBJECTS, NAMES_CONTEXTS, NAMES_WITH_CONFIG, NAMES_WITH_MODE };
/* Sorted, in an array that the caller frees. Subjects include deleted ones. prefix: as subject_has_prefix;
 * NULL for all. Contexts are named ":.name:", without the default one. */
const char **registry_names(const struct registry *r, enum registry_names kind, const char *prefix,
                            size_t *count);

/* What is set for exactly this subject or context ("": globally), or NULL. data/subjects/settings.h says what
 * applies. The configuration is a JSON object. */
const char *registry_own_config(const struct registry *r, const char *subject);
const char *registry_own_mode(const struct registry *r, const char *subject);

/* The parsed schema with its references, which the caller releases. It is parsed on first use, and kept in a
 * bounded cache that a registry shares with its snapshots; so is a failure. OE_MALFORMED, OE_LIMIT,
 * OE_NOMEM. */
int registry_parse(const struct registry *r, const struct registry_version *v, struct schema **out,
                   struct schema_problem *why);

/* "AVRO" is SCHEMA_AVRO, and so is NULL. SCHEMA_TYPES: none of them. */
enum schema_type registry_type(const char *name);
/* As a UUID: "8e6b4e4c-…". Returns text. */
char *guid_format(const uint8_t guid[GUID_BYTES], char text[GUID_TEXT]);
bool guid_parse(const char *text, uint8_t guid[GUID_BYTES]);

#endif
