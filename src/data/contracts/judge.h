/* Judges the records of one batch by their topic's validation, as the inspector of record_check.
 *
 * A judge first works in a hurry, on a network loop. There it can only find that all records are valid. At
 * the first one that needs more (a schema that must be parsed, too much time, a fault) it stops with
 * OE_AGAIN. Another record_check, with more leisure, continues at that record. That one stops, too, after a
 * longer turn, so that other batches get theirs.
 *
 * A record is never found invalid for what the registry lacks unless the snapshot is current: taken after
 * everything was read that had been registered when the batch arrived. No I/O; one thread at a time. */
#ifndef OTTLA_DATA_CONTRACTS_JUDGE_H
#define OTTLA_DATA_CONTRACTS_JUDGE_H

#include "data/contracts/contracts.h"
#include "kafka/config/topic_config.h"
#include "kafka/record/validate.h"

/* How well a snapshot of the registry is known to be up to date. */
enum freshness {
    SNAPSHOT_OLD,    /* good for ids, which keep their meaning */
    SNAPSHOT_RECENT, /* good for a subject's newest schema, too */
    SNAPSHOT_CURRENT,
};

enum cause {
    CAUSE_NO_ID,
    CAUSE_UNKNOWN_ID,
    CAUSE_WRONG_SUBJECT,
    CAUSE_BAD_DATA,
    CAUSE_BROKEN_RULE,
    CAUSE_UNUSABLE_SCHEMA, /* it cannot be parsed, or has a rule that is not understood */
    CAUSES
};

struct finding {
    int32_t index; /* the record's position in its batch */
    enum record_part part;
    enum cause cause;
    const char *text;
};

enum { JUDGE_REMEMBERS = 4 };

struct judge {
    struct inspector inspector;
    /* Set by the caller. */
    struct validation_config config;
    const char *topic;
    struct contracts *contracts;
    const struct registry *registry; /* NULL: nothing is known */
    enum freshness freshness;
    bool hurries;
    int64_t *until;      /* when its turn ends (clock_mono_ns); if that is 0, it sets it when work begins */
    struct arena *arena; /* holds the findings */
    /* May the producer read the subject's schemas? NULL: it may read all. Never called in a hurry. */
    bool (*may_read)(void *producer, const char *subject);
    void *producer;
    /* The outcome. */
    struct finding *findings; /* in the order of the records */
    int32_t finding_count;
    bool wants_current; /* why it has stopped */
    /* private */
    int32_t next; /* the records before it are judged */
    size_t work;  /* since the clock was read */
    struct admitted {
        const struct registry_version *version; /* NULL: the place is empty */
        struct contract *contract;              /* NULL: the level needs none */
        int64_t claim;                          /* the id, or CLAIM_… */
        bool by_message;                        /* each message of a Protobuf file has its own subject */
    } admitted[RECORD_PARTS][JUDGE_REMEMBERS];  /* the latest first */
    struct {
        const struct registry_version *version;
        bool is_readable;
    } last_quoted;
};

/* Continues judging. 0: all records are judged. OE_AGAIN: it has stopped. OE_INVALID: record_check refuses
 * the batch. OE_LIMIT: a record is too large, or too many are invalid. OE_NOMEM. The snapshot is needed only
 * until this returns. */
int judge_batch(struct judge *j, struct validation *v);

#endif
