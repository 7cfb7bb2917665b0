/* The registry's decisions. Each reads a snapshot and fills in an answer, with the records to append if
 * something changes. Behaviour and codes are those of Confluent's Schema Registry 8. No I/O; any thread. */
#ifndef OTTLA_DATA_SUBJECTS_DECIDE_H
#define OTTLA_DATA_SUBJECTS_DECIDE_H

#include "data/subjects/answer.h"

struct association_request;
struct schema_tags;
struct jvalue;

/* A schema as a client sends it. All but the text may be left zero. */
struct registry_draft {
    /* type NULL: Avro. Without a text, a registration takes that of the latest version. References may name
     * VERSION_LATEST. The guid is not read. */
    struct registry_schema schema;
    bool normalize;
    bool has_id; /* in IMPORT mode */
    int32_t id;
    int32_t version; /* the number that it must get; 0 or VERSION_LATEST: the next */
    /* For a registration; see data/subjects/tagging.h. */
    const struct schema_tags *tags;                        /* changes to the text */
    bool propagates_tags;                                  /* from the latest version */
    bool is_always_new;                                    /* also if the subject has the schema */
    const struct jvalue *rules_to_merge, *rules_to_remove; /* into and from those of the latest version */
};

/* Reads the body of a request: {"schema":…,"schemaType":…,"references":…,"metadata":…,"ruleSet":…}. The draft
 * borrows from the body and from `memory`. false: refused. */
bool registry_draft_read(struct registry_draft *d, const struct jvalue *body, struct arena *memory,
                         struct registry_answer *a);

/* ---- questions; NULL or false: refused ---- */

/* As registry_version, but a subject that names no context is looked for in all of them. */
const struct registry_version *registry_find(const struct registry *r, const char *subject, int32_t version,
                                             bool deleted, struct registry_answer *a);
/* The version of the subject that means the same as the draft. Contexts as above. */
const struct registry_version *registry_look_up(const struct registry *r, const char *subject,
                                                const struct registry_draft *d, bool deleted,
                                                struct registry_answer *a);
/* Whether the subject's level allows the draft after that version, or with version 0 after all that the level
 * names. If not, the code is REGISTRY_INCOMPATIBLE. */
bool registry_check(const struct registry *r, const char *subject, int32_t version,
                    const struct registry_draft *d, struct registry_answer *a);

/* ---- changes ---- */

enum registry_verb {
    CHANGE_REGISTER,
    CHANGE_DELETE_VERSION,
    CHANGE_DELETE_SUBJECT,
    CHANGE_SET_CONFIG,
    CHANGE_DELETE_CONFIG,
    CHANGE_SET_MODE,
    CHANGE_DELETE_MODE,
    CHANGE_DELETE_CONTEXT,
    CHANGE_ASSOCIATE,
};

struct registry_change {
    enum registry_verb verb;
    const char *subject;                /* as subject_qualify spells it; for settings also a context */
    const struct registry_draft *draft; /* CHANGE_REGISTER */
    int32_t version;                    /* CHANGE_DELETE_VERSION */
    bool permanent;                     /* both deletions */
    const struct jvalue *config;        /* CHANGE_SET_CONFIG: {"compatibility":"FULL",…} */
    const char *mode;                   /* CHANGE_SET_MODE */
    bool force;                         /* CHANGE_SET_MODE: IMPORT although there are schemas */
    bool recursive;                     /* CHANGE_DELETE_MODE: of the context's subjects, too */
    const struct association_request *associations; /* CHANGE_ASSOCIATE, which has no subject */
};

/* The answer holds once its records directly follow those that made the snapshot. */
void registry_decide(const struct registry *r, const struct registry_change *c, struct registry_answer *a);

#endif
