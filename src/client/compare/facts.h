/* Everything but records is compared as facts: a subject, and its value in each cluster. Facts are read in
 * rounds, because two clusters cannot be read at one moment, and a link needs time.
 *
 *   1. A fact is equal if its values are the same in the first round. Otherwise it differs, unless a running
 *      link copies it: then it is pending.
 *   2. A pending fact becomes equal once a cluster has the value that the other one has now, or had in the
 *      first round. An offset that keeps moving need only reach a number that the other one has passed.
 *   3. Only the first round adds facts, so the wait ends however busy the clusters are.
 *   4. A fact that could not be read on one side is neither equal nor different.
 *
 * Pure; one thread at a time. */
#ifndef OTTLA_CLIENT_COMPARE_FACTS_H
#define OTTLA_CLIENT_COMPARE_FACTS_H

#include "base/hashmap.h"
#include "client/compare/compare.h"

enum fact_kind {
    FACT_FIXED,    /* it changes only if somebody changes it */
    FACT_OFFSET,   /* it has a number that clients keep moving */
    FACT_POSITION, /* it keeps moving too, but has no order: it is enough if it moves in both clusters */
};

/* What one cluster says about a subject. */
struct fact_reading {
    struct compare_subject subject;
    const char *text; /* the value for people; may be "" */
    /* A digest of the value, which is the same in both clusters if the value is. 0: use `text`. */
    uint64_t digest;
    /* What differs if the texts are equal and the digests are not, such as "the metadata". Static. */
    const char *hidden;
    enum fact_kind kind;
    int64_t number;   /* the offset, for FACT_OFFSET */
    bool is_linked;   /* a running link copies it */
    uint64_t variant; /* tells facts apart whose subjects may read the same; else 0 */
};

enum fact_state { FACT_NEW, FACT_PENDING, FACT_EQUAL, FACT_DIFFERENT, FACT_UNREADABLE };

struct fact {
    struct compare_subject subject;
    enum fact_state state;
    enum fact_kind kind;
    const char *hidden;
    bool is_linked;
    struct fact_side {
        const char *text;     /* as read in the last round; NULL: the cluster has no such fact */
        uint64_t first, last; /* digests; 0: it has none */
        int64_t low, high;    /* the range of all numbers seen; low > high: there was none */
        int round;            /* in which it was last read; 0: never */
    } sides[COMPARE_SIDES];
    int64_t gap; /* between the two sides' numbers, in the last round */
};

struct facts {
    struct hashmap by_subject; /* → struct fact */
    struct hashmap unreadable; /* a set of subjects */
    struct arena arena;
    uint64_t seed;
    int round; /* from 1 */
};

void facts_init(struct facts *facts, uint64_t seed);
void facts_free(struct facts *facts);

/* For fact_reading.digest: chains the bytes to a digest, which starts as 0. len -1 is null. Any thread. */
uint64_t facts_digest(const struct facts *facts, uint64_t digest, const void *bytes, int64_t len);
/* Copies what it keeps. */
void facts_add(struct facts *facts, int side, const struct fact_reading *reading);
/* The subject stands for all facts of its part, of its topic, of its partition, or with its name, depending
 * on what it gives. False if it has been marked before. */
bool facts_mark_unreadable(struct facts *facts, const struct compare_subject *subject);

struct facts_round {
    unsigned pending_parts; /* 1 << part for each that must be read in the next round */
    int64_t pending;        /* facts */
    bool has_come_closer;   /* a pending fact has become equal, or its numbers are closer than before */
};

/* Judges what has been read, and begins the next round. */
struct facts_round facts_end_round(struct facts *facts);
/* NULL: neither cluster had it in the first round. */
const struct fact *facts_find(const struct facts *facts, const struct compare_subject *subject);

#endif
