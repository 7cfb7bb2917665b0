/* A fetch names the topic's id and the leader's epoch, so neither can change unnoticed. A new leader may not
 * know yet how much is committed; it refuses ListOffsets until it does (KIP-207). */
#include "client/state/reader.h"

#include "api/describe_causes.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "client/admin/access/hidden.h"
#include "client/fetch/replay.h"
#include "kafka/link/state.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

enum { UNCHECKED = INT32_MIN }; /* in place of an epoch */
enum { STARTS_MAX = 10 };       /* in one call */

bool state_is_retriable(int16_t code) { return client_retriable(code) && code != KERR_CORRUPT_MESSAGE; }

void state_reader_rewind(struct state_reader *reader) { reader->is_valid = false; }

void state_reader_free(struct state_reader *reader) {
    vec_free(&reader->leaders);
    vec_free(&reader->partitions);
}

struct state_place state_reader_place(const struct state_reader *reader) {
    ASSERT(reader->exists);
    return (struct state_place){reader->leaders.at[0], reader->partitions.at[0].next, reader->chain};
}

int32_t state_reader_era(const struct state_reader *reader) { return era_of(reader->leaders.at[0].epoch); }

bool state_reader_has_own_batch(const struct state_reader *reader, int32_t era) {
    for (int i = 0; reader->exists && i < reader->partitions.n && i < reader->leaders.n; i++) {
        int32_t written = reader->partitions.at[i].era;
        if (written >= era && written == era_of(reader->leaders.at[i].epoch)) return true;
    }
    return false;
}

int64_t state_reader_copied_end(const struct state_reader *reader) {
    ASSERT(reader->exists);
    const struct state_progress *progress = reader->partitions.at;
    return era_of(reader->leaders.at[0].epoch) > progress->era ? progress->next : progress->era_start;
}

/* ---- the leaders ---- */

static struct leaders leaders_of(struct state_reader *reader, struct admin *admin) {
    return (struct leaders){admin,
                            reader->leaders.at,
                            reader->leaders.n,
                            .is_hasty = reader->topic->prefers_availability,
                            .is_silent = reader->is_silent,
                            .ctx = reader->ctx};
}

static int16_t find_leaders(struct state_reader *reader, struct admin *admin) {
    struct leaders leaders = leaders_of(reader, admin);
    return reader->is_located ? leaders_recheck(&leaders) : leaders_find(&leaders);
}

/* From now on, it looks for whichever topic has the name. */
static void forget_topic(struct state_reader *reader) {
    reader->leaders.n = 0;
    vec_push(&reader->leaders, leader_unknown(kstr_of(reader->topic->name), (struct uuid){0}, 0));
    reader->exists = reader->is_located = reader->is_valid = false;
}

static int16_t locate(struct state_reader *reader, struct admin *admin) {
    if (!reader->leaders.n) forget_topic(reader);

    /* Services try their topics with the login of any user, who has not asked for them. */
    struct kstr name = kstr_of(reader->topic->name);
    bool is_first_read = !reader->exists && !reader->is_valid;
    if (is_first_read && !reader->logs_denial && !hidden_move_last(admin, ACL_TOPIC, &name, 1))
        return KERR_TOPIC_AUTHORIZATION_FAILED;

    int16_t code = find_leaders(reader, admin);

    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION && reader->exists) {
        forget_topic(reader);
        code = find_leaders(reader, admin);
    }
    if (code) return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? 0 : code;
    reader->exists = true;

    struct leader first = reader->leaders.at[0];
    if (reader->topic->partitions == STATE_PARTITION_FIRST || reader->leaders.n >= first.partitions_n)
        return 0;

    for (int32_t partition = reader->leaders.n; partition < first.partitions_n; partition++)
        vec_push(&reader->leaders, leader_unknown(first.topic, first.topic_id, partition));
    reader->is_located = false;
    return find_leaders(reader, admin);
}

/* ---- one partition ---- */

struct reading {
    struct state_reader *reader;
    struct admin *admin;
    const struct leader *leader;
    struct state_progress *progress;
    int64_t high_watermark; /* when the reading began; -1: not known yet */
    int16_t error;          /* an error in handling the records, as opposed to a failed request */
    bool has_new_leader;
    struct replay replay;
};

/* Does this leader know where its log ends? The next fetch compares that log with what has been read. */
static int16_t check_leader(struct reading *reading) {
    struct leader leader = *reading->leader;
    struct offset_at end = {.timestamp = OFFSET_LATEST};
    reading->progress->position.is_checked = false;
    return leaders_ask_offsets(&(struct leaders){reading->admin, &leader, 1}, &end, false);
}

/* Apache Kafka has no mirrors, and an older ottla does not report them. */
static int16_t ask_whether_mirror(const struct reading *reading) {
    enum { ANSWER_BYTES = 1 << 20 };
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = ACL_TOPIC;
    request.rights_on.name = reading->leader->topic;

    struct describe_causes_response response;
    struct arena arena;
    arena_init(&arena, ANSWER_BYTES);
    int err = client_do(reading->admin->client, &(struct client_call){.key = API_DESCRIBE_CAUSES,
                                                                      .target = CLIENT_NODE,
                                                                      .node = reading->leader->node,
                                                                      .request = &request,
                                                                      .response = &response,
                                                                      .arena = &arena});
    if (!err) reading->reader->is_mirror = response.takes_no_records;
    arena_free(&arena);
    return err && err != OE_UNSUPPORTED ? KERR_NETWORK_EXCEPTION : 0;
}

static void take_batch(void *context, const uint8_t *batch) {
    struct reading *reading = context;
    struct state_reader *reader = reading->reader;
    struct state_progress *progress = reading->progress;

    bool has_gap = batch_magic(batch) >= 2 && (batch_base_offset(batch) != progress->next ||
                                               batch_count(batch) != batch_last_offset_delta(batch) + 1);
    if (has_gap && progress->has_reached_end) reader->is_valid = false;

    if (batch_magic(batch) >= 2 && era_of(batch_leader_epoch(batch)) > progress->era) {
        progress->era = era_of(batch_leader_epoch(batch));
        progress->era_start = batch_base_offset(batch);
    }

    progress->has_read = true;
    progress->next = batch_last_offset(batch) + 1;
    if (!reading->leader->partition) reader->chain = state_chain_after(reader->topic, batch);
    if (reader->each_batch) reader->each_batch(reader->ctx, batch);
}

static void take_record(void *context, const struct record *record) {
    struct reading *reading = context;
    if (!reading->error && !reading->reader->each(reading->reader->ctx, record))
        reading->error = KERR_RECORD_LIST_TOO_LARGE;
}

/* Records have been deleted or replaced. If any of this partition's were read before, they may be among
 * them. */
static void skip_to_log_start(void *context, int64_t offset) {
    struct reading *reading = context;
    if (reading->progress->has_read) reading->reader->is_valid = false;
    reading->progress->next = reading->reader->deleted_below = offset;
}

static void pass_damage(struct reading *reading, const struct admin_fetch *fetch) {
    struct state_reader *reader = reading->reader;
    bool is_left_out = reader->topic->survives_damage;
    if (!reader->is_damaged) {
        reader->damaged_offset = fetch->damaged_offset;
        LOG_LIMITED(LOG_ERROR, "state", ADMIN_DAMAGED "%s", reader->topic->name, fetch->partition,
                    (long long)fetch->damaged_offset, is_left_out ? ", and is left out" : "");
    }

    reader->is_damaged = true;
    reader->chain = (struct state_chain){0}; /* that batch may have continued it */
    reading->progress->next = fetch->next;
    if (!is_left_out) reading->error = KERR_CORRUPT_MESSAGE;
}

static bool check_fetch(void *context, const struct admin_fetch *fetch) {
    struct reading *reading = context;
    if (reading->high_watermark < 0) reading->high_watermark = fetch->high_watermark;
    if (fetch->unreadable) pass_damage(reading, fetch);

    /* Another process would find none of the records that this one has read. */
    bool is_emptied = reading->progress->has_read && fetch->log_start >= reading->progress->next;
    if (reading->error || (is_emptied && reading->has_new_leader)) reading->reader->is_valid = false;
    return reading->reader->is_valid;
}

static int16_t replay_once(struct reading *reading, int wait_ms) {
    reading->replay = (struct replay){.fetch = {.from = reading->progress->next,
                                                .position = &reading->progress->position,
                                                .wait_ms = wait_ms,
                                                .each = take_record,
                                                .each_batch = take_batch,
                                                .passes_holes = reading->reader->each_batch != NULL,
                                                .ctx = reading},
                                      .restart = skip_to_log_start,
                                      .fetched = check_fetch};
    replay_aim(&reading->replay.fetch, reading->leader);

    int16_t code = replay_to_end(reading->admin, &reading->replay);
    if (reading->error) reading->reader->is_valid = false;
    return reading->error ? reading->error : code;
}

/* A committed record may lie behind somebody else's open transaction, and a reader that stopped at the last
 * stable offset would not know that it had missed one. */
static int16_t read_past_transactions(struct reading *reading) {
    struct state_reader *reader = reading->reader;
    int64_t until_ms = clock_mono_ms() + reader->transaction_wait_ms;

    for (const struct admin_fetch *fetch = &reading->replay.fetch; reader->is_valid;) {
        /* Compaction may have left nothing between here and the end. */
        bool is_drained = fetch->next == fetch->from && fetch->last_stable >= reading->high_watermark;
        if (fetch->next >= reading->high_watermark || is_drained) break;
        if (clock_mono_ms() >= until_ms) {
            reader->has_open_transaction = true;
            break;
        }

        int16_t code = replay_once(reading, reader->transaction_wait_ms);
        if (code) return code;
    }
    return 0;
}

/* After 0, the reader may have to start over. */
static int16_t read_partition(struct reading *reading) {
    struct state_reader *reader = reading->reader;
    const struct leader *leader = reading->leader;
    if (leader->node < 0 || (reader->is_silent && reader->is_silent(reader->ctx, leader->node)))
        return KERR_LEADER_NOT_AVAILABLE;

    reading->has_new_leader = !reader->is_located || reading->progress->checked_epoch != leader->epoch;
    int16_t code = reading->has_new_leader ? check_leader(reading) : 0;
    if (code) return code;

    /* A topic becomes a mirror only with a new epoch. */
    bool asks = reader->topic->as_mirror != STATE_MIRROR_ALIKE && !leader->partition;
    if (asks && (reading->has_new_leader || reader->is_mirror) && (code = ask_whether_mirror(reading)))
        return code;
    reading->progress->checked_epoch = leader->epoch;

    if (reader->is_mirror && reader->topic->as_mirror == STATE_MIRROR_EMPTY) {
        reader->is_valid = !reading->progress->has_read;
        return 0;
    }

    code = replay_once(reading, 0);
    if (!code && reader->transaction_wait_ms) code = read_past_transactions(reading);
    if (!code) reading->progress->has_reached_end = true;
    return code;
}

/* ---- the topic ---- */

static void start_over(struct state_reader *reader) {
    reader->partitions.n = 0;
    reader->chain = (struct state_chain){0};
    reader->is_damaged = reader->is_mirror = false;
    reader->deleted_below = 0;
    reader->is_valid = true;
    reader->start_over(reader->ctx);
}

static int16_t explain(const struct reading *reading, int16_t code, struct state_message *message) {
    const struct admin_fetch *fetch = &reading->replay.fetch;
    const char *name = reading->reader->topic->name;
    if (code == KERR_RECORD_LIST_TOO_LARGE)
        return state_say(message, code, "the topic %s holds more state than fits into memory", name);
    if (fetch->withheld || reading->error == KERR_CORRUPT_MESSAGE)
        return state_say(message, code, ADMIN_DAMAGED "%s", name, fetch->partition,
                         (long long)fetch->damaged_offset, fetch->withheld ? ", and waits for a repair" : "");
    return state_fail(message, reading->admin, code, "read", name);
}

static int16_t read_partitions(struct state_reader *reader, struct admin *admin,
                               struct state_message *message) {
    int starts = 0;
    do {
        if (++starts > STARTS_MAX)
            return state_say(message, KERR_OFFSET_NOT_AVAILABLE,
                             "the topic %s keeps changing while it is read", reader->topic->name);
        if (!reader->is_valid) start_over(reader);
        reader->has_open_transaction = false;

        for (int i = 0; reader->exists && reader->is_valid && i < reader->leaders.n; i++) {
            if (i == reader->partitions.n)
                vec_push(&reader->partitions, (struct state_progress){.checked_epoch = UNCHECKED});

            struct reading reading = {reader, admin, &reader->leaders.at[i], &reader->partitions.at[i], -1};
            int16_t code = read_partition(&reading);
            if (code) return explain(&reading, code, message);
        }
    } while (!reader->is_valid);
    return 0;
}

static int16_t locate_and_read(struct state_reader *reader, struct admin *admin,
                               struct state_message *message) {
    int16_t code = locate(reader, admin);
    if (code)
        state_fail(message, admin, code, "read", reader->topic->name);
    else
        code = read_partitions(reader, admin, message);

    reader->is_located = !code && reader->exists;
    return code;
}

int16_t state_reader_catch_up(struct state_reader *reader, struct admin *admin,
                              struct state_message *message) {
    bool was_located = reader->is_located;
    int16_t code = locate_and_read(reader, admin, message);

    /* A broker has said that the place is out of date, which need not trouble the caller. */
    if (was_located && state_is_retriable(code) && code != KERR_NETWORK_EXCEPTION)
        code = locate_and_read(reader, admin, message);

    struct leaders leaders = leaders_of(reader, admin);
    if (state_is_retriable(code)) leaders_doubt(&leaders);
    reader->unconfirmed = reader->exists ? leaders_first_unconfirmed(&leaders) : NULL;
    if (code || !reader->unconfirmed) return code;

    state_say(message, 0, LEADER_UNCONFIRMED " (ottla cluster health)",
              LEADER_UNCONFIRMED_ARGS(reader->unconfirmed));
    return reader->trusts_leader || reader->topic->prefers_availability ? 0 : STATE_UNCONFIRMED;
}
