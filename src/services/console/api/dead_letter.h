/* Reads from the headers of a dead letter where it came from. It knows those of ottla's validation, of
 * share groups (KIP-1191), of connectors (KIP-298), of Kafka Streams (KIP-1034) and of Spring. Pure. */
#ifndef OTTLA_SERVICES_CONSOLE_API_DEAD_LETTER_H
#define OTTLA_SERVICES_CONSOLE_API_DEAD_LETTER_H

#include "base/kstr.h"
#include "kafka/record/batch.h"
#include "kafka/record/record.h"

/* A replay adds this header, so a dead letter that has it has failed again. */
#define DEAD_LETTER_REPLAY_HEADER "ottla.replay"

/* The texts borrow from the record. */
struct dead_letter {
    const struct dead_letter_format *format;
    struct kstr topic;
    struct kstr reason; /* may be null */
    int32_t partition;  /* -1: not known */
    int64_t timestamp;  /* ms; the letter's own if it does not tell the original's */
    bool has_returned;  /* after a replay */
    bool lacks_content; /* it is no copy of its record, so a replay would write a tombstone */
};

/* If a record has failed several times, the last failure counts. false: it names no legal topic. */
bool dead_letter_read(const struct record *r, struct dead_letter *out);

/* Was this header added by the failure, or by an earlier replay? */
bool dead_letter_owns_header(const struct dead_letter *letter, const struct record_header *header);

#endif
