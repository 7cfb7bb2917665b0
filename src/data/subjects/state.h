/* What the files of this folder share beyond its public headers. */
#ifndef OTTLA_DATA_SUBJECTS_STATE_H
#define OTTLA_DATA_SUBJECTS_STATE_H

#include "base/pmap.h"
#include "data/subjects/association.h"
#include "data/subjects/settings.h"

/* ---- registry.c ---- */

/* Two parses with equal keys have equal results. */
struct parse_key {
    uint64_t schema, references;
};

struct parse_key registry_parse_key(const struct registry *r, const struct registry_version *v);
struct parsed_cache *registry_cache(const struct registry *r);
/* A version in the subject's context whose schema equals s, which has its guid; or NULL. */
const struct registry_version *registry_by_schema(const struct registry *r, const char *subject,
                                                  const struct registry_schema *s);
/* Whether the subject's context has a CONTEXT record. */
bool registry_lists_context(const struct registry *r, const char *subject);
/* The highest version that a DELETE_SUBJECT record keeps deleted; 0: none. */
int32_t registry_deleted_up_to(const struct registry *r, const char *subject);
/* The subjects of the same name in other contexts, sorted, in an array that the caller frees. None for a
 * subject that names a context. */
const char **registry_namesakes(const struct registry *r, const char *subject, size_t *count);
/* A registry that begins as the snapshot, and is the caller's to replay into and to release. */
struct registry *registry_fork(const struct registry *snapshot);
const struct pmap *registry_association_map(const struct registry *r);

/* ---- association.c ---- */

void associations_init(struct pmap *all);
/* Replays an ASSOC record. A NULL value is a tombstone. May return OE_MALFORMED. */
int associations_replay(struct pmap *all, const char *subject, const struct jvalue *key,
                        const struct jvalue *value, int64_t timestamp);
/* Appends its record or its tombstone to the answer. */
void association_put(struct registry_answer *a, const struct association *x, bool exists);

/* ---- associate.c ---- */

void decide_associate(const struct registry *r, const struct association_request *q,
                      struct registry_answer *a);
/* Both return false: the subject has an association, or would have one without a version. */
bool association_refuse_subject(struct registry_answer *a, const char *subject);
bool association_refuse_no_version(struct registry_answer *a, const char *subject);

/* ---- parsed.c ---- */

struct parsed_cache *parsed_cache_create(void);
struct parsed_cache *parsed_cache_hold(struct parsed_cache *c);
void parsed_cache_release(struct parsed_cache *c);
/* As registry_parse, for a schema that is not registered; `subject` is where it would be. */
int parsed_draft(const struct registry *r, const char *subject, const struct registry_schema *s, bool is_new,
                 struct schema **out, struct schema_problem *why);
/* As registry_parse, for a caller that goes through many versions: it pushes nothing out of the cache. */
int parsed_in_scan(const struct registry *r, const struct registry_version *v, struct schema **out,
                   struct schema_problem *why);
/* Digests of FORM_MEANING. false: there is none. */
bool parsed_meaning(const struct schema *s, uint8_t digest[GUID_BYTES]);
bool parsed_meaning_of(const struct registry *r, const struct registry_version *v,
                       uint8_t digest[GUID_BYTES]);

/* ---- candidate.c: a draft on its way to be compared or registered; false or NULL: refused ---- */

struct candidate {
    const struct registry *registry;
    const char *subject;
    struct registry_answer *answer;
    struct registry_config config; /* that applies to the subject */
    const char *mode;              /* likewise */
    bool normalize, imports;       /* imports: the mode takes ids and versions as they come */
    struct registry_schema schema; /* canonical after candidate_parse */
    const struct jvalue *metadata; /* that of `schema` */
    struct schema *parsed;
    bool is_flawed; /* it may be looked up or imported, but is not fit to be new */
    struct schema_problem flaw;
    bool has_meaning;
    uint8_t meaning[GUID_BYTES];
};

/* Call candidate_end in any case. */
bool candidate_begin(struct candidate *c, const struct registry *r, const char *subject,
                     const struct registry_draft *d, struct registry_answer *a);
void candidate_end(struct candidate *c);
bool candidate_is_empty(const struct candidate *c);
/* The text must outlive the candidate. */
void candidate_set_text(struct candidate *c, const char *text, size_t len);
/* As in data/subjects/contract.h; both must outlive the candidate. */
bool candidate_set_contract(struct candidate *c, const char *metadata, const char *rules);
/* Does nothing the second time. */
bool candidate_parse(struct candidate *c);
/* A new schema may not be flawed, or refer to a deleted one. */
bool candidate_check_new(struct candidate *c);
/* Adds the metadata and rules of the previous version and of the configuration. version: what
 * PROPERTY_VERSION becomes if it is there, or `stamps`; 0 leaves it. */
bool candidate_inherit(struct candidate *c, int32_t version, bool stamps);
/* The newest version that means the same, or NULL without a refusal. latest_only: no older one counts. */
const struct registry_version *candidate_find(struct candidate *c, bool deleted, bool latest_only);

/* ---- compatibility.c ---- */

/* Checks a candidate that has been parsed. only: the one version to check against, or NULL. */
bool compatibility_check(struct candidate *c, const struct registry_version *only);

/* ---- tagging.c ---- */

/* Changes tags and rules as the draft asks. */
bool tagging_apply(struct candidate *c, const struct registry_draft *d);

/* ---- register.c ---- */

void decide_register(const struct registry *r, const char *subject, const struct registry_draft *d,
                     struct registry_answer *a);

/* ---- settings.c ---- */

/* The settings among the members of x; those that it does not understand are left out. *out borrows from x
 * and from `memory`. */
void settings_read_config(const struct jvalue *x, struct arena *memory, struct registry_config *out);
/* The name of a mode as a constant; NULL: there is no such mode. */
const char *settings_mode_named(const char *name);
/* false: refused, because the subject is read-only. */
bool settings_allow_change(const struct registry *r, const char *subject, struct registry_answer *a);
bool settings_check_subject(const char *subject, bool for_settings, struct registry_answer *a);
bool settings_check_rules(const char *text, struct registry_answer *a);
void decide_set_config(const struct registry *r, const struct registry_change *c, struct registry_answer *a);
void decide_delete_config(const struct registry *r, const struct registry_change *c,
                          struct registry_answer *a);
void decide_set_mode(const struct registry *r, const struct registry_change *c, struct registry_answer *a);
void decide_delete_mode(const struct registry *r, const struct registry_change *c, struct registry_answer *a);

/* ---- decide.c ---- */

/* Deletes the version for good, and keeps its id from being given again. */
void decide_drop(const struct registry *r, const struct registry_version *v, struct registry_answer *a);
/* Whether another version refers to it. `deleted`: also a deleted one. except: a subject or context whose
 * versions do not count, or NULL. */
bool decide_is_referenced(const struct registry *r, const struct registry_version *v, bool deleted,
                          const char *except);
void decide_refuse_referenced(const struct registry_version *v, struct registry_answer *a);

#endif
