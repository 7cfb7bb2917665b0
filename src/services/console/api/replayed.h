/* Remembers which dead letters have been replayed, in a compacted topic. The offsets of a group would not do:
 * they expire, count as lag, and cannot have the gaps that a filter or a failure leaves.
 *
 *   key    TOPIC_ID/PARTITION/LEADER_EPOCH/FIRST_OFFSET/TIME_OF_THE_REPLAY
 *   value  "1769860800000 0-4 7-7": the newest timestamp of these letters, and their offsets
 *
 *   1. A record is never changed, so replays that run at the same time keep each other's records.
 *   2. An offset that is used again is not taken for replayed: a recreated topic has another id, and a letter
 *      that follows a truncation has another leader epoch. Timestamps alone would not do, because a dead
 *      letter may keep that of its original. They decide only where epochs are missing or used again.
 *   3. A replay deletes the records about letters that are gone, and about topics that are.
 *
 * It uses the user's login, blocks, and runs on the request's worker. Memory is from the request's arena. */
#ifndef OTTLA_SERVICES_CONSOLE_API_REPLAYED_H
#define OTTLA_SERVICES_CONSOLE_API_REPLAYED_H

#include "client/state/topics.h"
#include "services/http/request.h"

struct replayed_range {
    int32_t partition;
    int32_t leader_epoch; /* leader epoch of the letters' batches, or -1 */
    int64_t first, last;  /* offsets, both included */
    int64_t newest_ms;    /* no letter in it has a later timestamp */
    int64_t reach;        /* the highest `last` of the partition up to here, because ranges may overlap */
    const char *key;      /* key of its record, if it is that record's last range; otherwise NULL */
};

/* What has been replayed from one topic of dead letters. */
struct replayed {
    struct admin *admin;
    char topic_id[UUID_TEXT];
    char signature[20];            /* random; the keys of the records that it saves end with it */
    struct replayed_range *ranges; /* by partition and first offset */
    int ranges_n;
    const char **other_keys; /* the keys of the records about other topics, sorted */
    int other_keys_n;

    const char *unreadable; /* why earlier replays are not known, or NULL */
    const char *unwritable; /* why this one cannot be recorded, or NULL */
    bool has_failed;        /* it is unreadable for now, and not for lack of a right */
};

/* Sets no error answer: see `unreadable`. */
void replayed_load(struct replayed *out, struct web_request *q, const struct uuid *topic_id);

/* letter: a range of one offset. */
bool replayed_has(const struct replayed *replayed, struct replayed_range letter);

/* Records letters that their target has confirmed; it sorts them. A failure sets `unwritable`, but no error
 * answer. log_start: gives a partition's first offset, or less; what lies before that is forgotten. */
void replayed_save(struct replayed *replayed, struct replayed_range *letters, int n,
                   int64_t (*log_start)(const void *ctx, int32_t partition), const void *ctx);
/* Reads again, but leaves out what `own` has saved. Of two replays that write a letter at once, at least the
 * one that saves later finds it here. */
void replayed_load_others(struct replayed *out, const struct replayed *own);

#endif
