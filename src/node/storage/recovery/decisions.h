/* What a recovery decides, as tables. recover.c gathers facts about a log, looks up the row for them, and
 * applies it. Nothing here reads or changes anything, so a test can try every combination. */
#ifndef OTTLA_NODE_STORAGE_RECOVERY_DECISIONS_H
#define OTTLA_NODE_STORAGE_RECOVERY_DECISIONS_H

#include <stdint.h>

enum recovery_fact {
    /* How the log was left, and what kind of log it is. */
    CRASHED = 1 << 0,     /* its trust is not TRUST_ALL */
    POWER_CUT = 1 << 1,   /* its trust is TRUST_FLUSHED */
    WRITES_KEPT = 1 << 2, /* no power cut has come since it was last open */
    IN_ORDER = 1 << 3,    /* see struct verify_limits */
    REPLICATED = 1 << 4,
    TIERED = 1 << 5,
    COMPACTED = 1 << 6,

    /* Its markers (markers.h) and checksums. */
    KEEPS_GAPS = 1 << 7,
    LACKS_FILES = 1 << 8,    /* and has not started over yet */
    WAS_INCOMPLETE = 1 << 9, /* before this recovery */
    IS_INCOMPLETE = 1 << 10,
    SUMS_LOST = 1 << 11,       /* it had a checksum file, which cannot be used */
    SUMS_DAMAGED = 1 << 12,    /* and a full disk is not the reason */
    EPOCHS_UNPROVEN = 1 << 13, /* the checksums are damaged, or were and not all has been read since */
    EPOCHS_WRONG = 1 << 14,    /* Kafka's list of epochs is lost, or the batches contradict it */

    /* Its segments. */
    HAS_SEGMENTS = 1 << 15,
    HAS_TOPIC_DATA = 1 << 16,     /* it has bytes, and is not the metadata log */
    HAS_DELETIONS = 1 << 17,      /* there is a .log.deleted file */
    HAD_RECORDS = 1 << 18,        /* it had reached an offset above its start */
    NEW_IN_JOURNAL = 1 << 19,     /* it starts at 0 without checksums, and the journal has had its records */
    ENDS_BELOW_START = 1 << 20,   /* the start is what the checkpoints say, or 0 */
    BEGINS_ABOVE_START = 1 << 21, /* its first segment does */

    /* The next segment, and the one before it, which has just been read. */
    NEXT_OVERLAPS = 1 << 22,
    NEXT_AFTER_GAP = 1 << 23,
    NEXT_WAS_REACHED = 1 << 24, /* the log is known to have reached its base */
    NEXT_WAS_CLEANED = 1 << 25, /* the clean point has reached its base */
    NEXT_IS_PLAIN = 1 << 26,    /* the checksums say that no gap was written from there on */
    PREVIOUS_TORN = 1 << 27,
    PREVIOUS_SUMMED = 1 << 28, /* the checksums cover all of it */
    PREVIOUS_SHORT = 1 << 29,  /* it ends earlier than they say */

    ROLL_UNFINISHED = 1 << 30, /* the checksums lack the last of several segments (roll.h) */
};

enum recovery_action {
    KEEP_AS_FOUND,
    READ_TAIL,         /* only the batches from the active segment's last index entry on */
    READ_INCOMPLETE,   /* all segments from the offset in .ottla-incomplete on */
    READ_ROLLED,       /* those too, and all from the last one in the checksums on */
    READ_UNFLUSHED,    /* those too, and all from the one with the record before the recovery point on */
    ADD_STAND_IN,      /* an empty segment takes the place of the missing ones, which become damage */
    CUT_SEGMENTS,      /* the next segment and all later ones are put aside (aside.h) and removed */
    RESET_TO_EMPTY,    /* any segments are deleted, and the log is empty at its start */
    RESET_START,       /* the start in the checkpoints is discarded */
    RAISE_START,       /* the log starts with its first segment */
    RAISE_LOCAL_START, /* only its local part does (remote_part.h) */
    DISTRUST_FILES,    /* the log is incomplete (damage.h) until a worker has read all of it */
};

/* A row applies if all facts of `with` are true, and none of `without`. */
struct recovery_row {
    const char *name; /* NULL ends a table */
    enum recovery_action action;
    uint32_t with, without;
    const char *cut;  /* why segments are cut, for the node's log */
    const char *loss; /* why the log lacks files from now on (loss.h); NULL: this row finds no loss */
};

/* The tables, in the order in which a recovery uses them. */
extern const struct recovery_row reading_rows[], no_segment_rows[], next_segment_rows[], log_end_rows[],
    log_start_rows[], proof_rows[];

/* Returns the first row that applies. Every table has one for any facts. */
const struct recovery_row *recovery_find_row(const struct recovery_row *rows, uint32_t facts);

#endif
