/* What the registry says to a request, with the codes and bodies of Confluent's API. One owner. */
#ifndef OTTLA_DATA_SUBJECTS_ANSWER_H
#define OTTLA_DATA_SUBJECTS_ANSWER_H

#include "base/arena.h"
#include "base/json/json.h"
#include "data/subjects/registry.h"

/* Clients branch on these. The first three digits are the HTTP status. */
enum registry_code {
    REGISTRY_BAD_REQUEST = 400,
    REGISTRY_NO_ADDRESS = 404,
    REGISTRY_NO_BODY = 422,
    REGISTRY_DENIED = 40301,
    REGISTRY_NO_SUBJECT = 40401,
    REGISTRY_NO_VERSION = 40402,
    REGISTRY_NO_SCHEMA = 40403,
    REGISTRY_SUBJECT_DELETED = 40404,
    REGISTRY_SUBJECT_NOT_DELETED = 40405,
    REGISTRY_VERSION_DELETED = 40406,
    REGISTRY_VERSION_NOT_DELETED = 40407,
    REGISTRY_NO_CONFIG = 40408,
    REGISTRY_NO_MODE = 40409,
    REGISTRY_NO_ASSOCIATION = 40410,
    REGISTRY_INCOMPATIBLE = 40901,
    REGISTRY_TOO_MANY_ASSOCIATIONS = 40902,
    REGISTRY_RESOURCE_ASSOCIATED = 40903,
    REGISTRY_SUBJECT_ASSOCIATED = 40904,
    REGISTRY_SUBJECT_TAKEN = 40905,
    REGISTRY_NO_ACTIVE_VERSION = 40907,
    REGISTRY_FROZEN = 40908,
    REGISTRY_BAD_SCHEMA = 42201,
    REGISTRY_BAD_VERSION = 42202,
    REGISTRY_BAD_LEVEL = 42203,
    REGISTRY_BAD_MODE = 42204,
    REGISTRY_NOT_PERMITTED = 42205,
    REGISTRY_REFERENCED = 42206,
    REGISTRY_BAD_SUBJECT = 42208,
    REGISTRY_TOO_LARGE = 42209,
    REGISTRY_BAD_RULES = 42210,
    REGISTRY_CONTEXT_NOT_EMPTY = 42211,
    REGISTRY_BAD_ASSOCIATION = 42212,
    REGISTRY_STORE_FAILED = 50001,
    REGISTRY_TIMED_OUT = 50002,
};

/* One reason why a new schema may not follow a version; see struct schema_conflict. */
struct registry_conflict {
    struct registry_conflict *next;
    int32_t version;
    const char *rule, *path, *text;
};

struct registry_record {
    struct registry_record *next;
    const char *key, *value; /* value NULL: a tombstone */
};

struct registry_answer {
    int code;            /* 0 or enum registry_code */
    bool lacks_acl;      /* with REGISTRY_STORE_FAILED: the login may not use the topic */
    const char *message; /* if there is a code; it may quote the request */
    int32_t id, version; /* the result of a registration */
    struct json body;    /* the response to a change that has succeeded */
    /* With REGISTRY_INCOMPATIBLE: the level that applies, and the first conflicts with the newest version
     * that has any. */
    const char *level;
    struct registry_conflict *conflicts;
    const char *details; /* the same in Confluent's words: a JSON array of strings */
    struct registry_record *records, *last_record; /* what a change appends to the topic, all or none */
    struct arena arena;                            /* holds all of the above */
};

void registry_answer_init(struct registry_answer *a);
void registry_answer_free(struct registry_answer *a);
/* Sets code and message, and drops the records. Returns false. */
bool registry_refuse(struct registry_answer *a, enum registry_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The refusals that many requests share. */
bool registry_refuse_subject(struct registry_answer *a, const char *subject); /* not found */
bool registry_refuse_version(struct registry_answer *a, int32_t version);
bool registry_refuse_member(struct registry_answer *a, const char *name); /* it has the wrong form */
bool registry_refuse_memory(struct registry_answer *a);
static inline int registry_status(int code) { return code >= 1000 ? code / 100 : code; }

#endif
