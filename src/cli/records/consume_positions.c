#include "cli/records/consume_positions.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/cli.h"
#include "cli/client_config.h"
#include "cli/records/kafka.h"
#include "client/fetch/divergence.h"
#include "kafka/wire/kerr.h"

enum {
    CHECK_EVERY_MS = 3000, /* a log that is filled again up to the position sends no record */
    ASK_MS = 2000,
    ATTEMPTS = 2,
    PAUSE_FACTOR = 3, /* the pause after a check, in times of its length */
    PAUSE_MAX_MS = 100,
    BY_ID = 13, /* the first version of Fetch with topic ids */
};

struct place {
    char *topic;
    const rd_kafka_topic_t *handle; /* taken from the last message; valid while the partition is assigned */
    struct leader leader;
    int64_t next;               /* behind what was taken; negative: not known, or librdkafka's logical one */
    int64_t written;            /* what a group commits; -1: nothing */
    int64_t trusted_end;        /* invariant 1 */
    int64_t gap_offset;         /* `next`, if it was sought again because a later record came; or -1 */
    int64_t silent_offset;      /* `next`, if it was sought again because no record came; or -1 */
    struct log_history history; /* in history_bytes */
    uint8_t *history_bytes;
    struct uuid topic_id;         /* the topic that this history belongs to; zero: not known */
    struct reader_position start; /* counts until there is a history */
    bool is_started, has_record, has_ended, must_seek;
    bool has_sought;  /* and nothing was taken since: librdkafka's own reset may overtake the seek */
    bool is_answered; /* in the last check */
    bool is_excused;  /* that check was for a record, so its leader is up but cannot be asked */
};

struct consume_positions {
    rd_kafka_t *rk;
    const char *group;
    bool reads_committed, may_reset;
    struct admin admin;
    bool can_ask, has_seen_history, has_committed, omits_metadata;
    VEC(struct place) places;
    int last_found;
    int64_t checked_ms, pause_ms;
};

struct consume_positions *consume_positions_create(struct cli *c, rd_kafka_t *rk, bool reads_committed) {
    struct consume_positions *ps = xcalloc(1, sizeof *ps);
    *ps = (struct consume_positions){
        .rk = rk, .group = cli_get(c, "group"), .reads_committed = reads_committed};
    ps->may_reset = !ps->group || client_config_get(c->client_config, "auto.offset.reset");
    ps->can_ask = kafka_can_check(c) && !admin_begin(c, &ps->admin);
    ps->admin.fail = admin_ignore_failure;
    return ps;
}

void consume_positions_free(struct consume_positions *ps) {
    if (!ps) return;
    ASSERT(!ps->places.n);
    if (ps->admin.client) admin_end(&ps->admin);
    vec_free(&ps->places);
    free(ps);
}

/* NULL: the partition is not read. */
static struct place *find_place(struct consume_positions *ps, struct kstr topic, int32_t partition) {
    for (int i = 0; i < ps->places.n; i++) {
        int index = (ps->last_found + i) % ps->places.n;
        struct place *place = &ps->places.at[index];
        if (place->leader.partition != partition || !kstr_equal(place->leader.topic, topic)) continue;

        ps->last_found = index;
        return place;
    }
    return NULL;
}

/* It is called twice for each record, and most records are from the same partition as the one before. */
static struct place *place_of(struct consume_positions *ps, const rd_kafka_message_t *m) {
    struct place *place = ps->last_found < ps->places.n ? &ps->places.at[ps->last_found] : NULL;
    if (place && place->handle == m->rkt && place->leader.partition == m->partition) return place;

    place = find_place(ps, kstr_of(rdk()->topic_name(m->rkt)), m->partition);
    if (place) place->handle = m->rkt;
    return place;
}

static struct reader_position position_at(const struct place *place, int64_t offset) {
    if (place->history.bytes.len) return reader_position_in(&place->history, offset);

    struct reader_position position = place->start;
    reader_position_move(&position, offset);
    return position;
}

/* ---- asking the leaders ---- */

static void forget_leader(struct place *place) {
    place->leader = leader_unknown(kstr_of(place->topic), (struct uuid){0}, place->leader.partition);
}

static void find_leaders(struct consume_positions *ps) {
    VEC(struct leader) unknown = {0};
    vec_each (place, &ps->places)
        if (place->leader.node < 0) vec_push(&unknown, place->leader);

    /* `attempts` shortens the wait for a silent broker. */
    leaders_find(&(struct leaders){&ps->admin, unknown.at, unknown.n, .is_hasty = true, .attempts = 1});
    vec_each (leader, &unknown) find_place(ps, leader->topic, leader->partition)->leader = *leader;
    vec_free(&unknown);
}

static bool end_alike(const struct log_history *a, const struct log_history *b) {
    if (!a->epochs_n || !b->epochs_n) return a->epochs_n == b->epochs_n;

    struct epoch_start x = log_history_at(a, a->epochs_n - 1), y = log_history_at(b, b->epochs_n - 1);
    return x.epoch == y.epoch && x.tag == y.tag;
}

static int act_on_verdict(struct consume_positions *ps, struct place *place,
                          const struct position_check *check) {
    char text[DIVERGENCE_TEXT_MAX];
    divergence_describe(text, place->leader.topic, place->leader.partition, place->next, check);

    if (check->verdict != POSITION_UNKNOWN) {
        cli_fail("warning: %s; continuing at offset %lld", text, (long long)check->offset);
        place->next = place->written = check->offset;
        place->must_seek = true;
    } else if (ps->may_reset && !place->is_started && !place->start.epochs_n) { /* beyond the end */
        place->next = RD_KAFKA_OFFSET_INVALID;
    } else {
        return cli_fail("%s; choose where to continue with %s", text,
                        ps->group ? "`ottla group reset`" : "--from");
    }
    return 0;
}

/* A log without epochs answers with OFFSET_OUT_OF_RANGE, and then without its offsets. */
static int take_answer(struct consume_positions *ps, struct place *place,
                       const struct fetch_response_partition_data *answer) {
    struct log_history history;
    if (!log_history_parse(&history, answer->history)) {
        place->is_answered = !answer->error_code || answer->error_code == KERR_OFFSET_OUT_OF_RANGE;
        if (place->is_answered) { /* by another version, whose epochs would pass for the last known one */
            place->history = history;
            place->start = reader_position_at(0, -1);
        }
        return 0;
    }
    ps->has_seen_history = true;

    if (place->next >= 0) {
        struct reader_position position = position_at(place, place->next);
        struct position_check check;
        int16_t code = divergence_check(&ps->admin, &place->leader, &position, answer, &check);
        if (code && code != KERR_OFFSET_OUT_OF_RANGE) return 0;

        /* Records without tags do not show that their topic was created again. */
        bool has_new_id =
            !uuid_is_zero(&place->topic_id) && !uuid_equal(&place->topic_id, &place->leader.topic_id);
        if (has_new_id && !check.is_proven && place->next > history.start)
            check = (struct position_check){POSITION_UNRELATED, history.start};
        if (!code && check.verdict != POSITION_SAME && act_on_verdict(ps, place, &check)) return CLI_FAILED;
    }

    place->must_seek |= !end_alike(&place->history, &history);
    place->history_bytes = xrealloc(place->history_bytes, (size_t)history.bytes.len);
    memcpy(place->history_bytes, history.bytes.p, (size_t)history.bytes.len);
    log_history_parse(&place->history, (struct kbytes){place->history_bytes, history.bytes.len});
    place->trusted_end = answer->error_code ? history.end : answer->high_watermark;
    place->topic_id = place->leader.topic_id;
    place->is_answered = true;

    if (place->next == RD_KAFKA_OFFSET_END && !place->is_started && !answer->error_code)
        place->next = ps->reads_committed ? answer->last_stable_offset : answer->high_watermark;
    return 0;
}

static struct kstr name_of(struct consume_positions *ps,
                           const struct fetch_response_fetchable_topic_response *topic) {
    if (topic->topic.len > 0) return topic->topic;

    /* The last one that was found mostly belongs to it. */
    for (int i = 0; i < ps->places.n; i++) {
        const struct leader *leader = &ps->places.at[(ps->last_found + i) % ps->places.n].leader;
        if (uuid_equal(&leader->topic_id, &topic->topic_id)) return leader->topic;
    }
    return KSTR("");
}

/* One Fetch for all unanswered partitions of the leader. It names a diverging epoch, so the answer has
 * histories, and neither records nor errors. */
static int ask_leader(struct consume_positions *ps, struct leader leader) {
    VEC(struct fetch_request_fetch_topic) topics = {0};
    struct fetch_request_fetch_partition *partitions = xcalloc((size_t)ps->places.n, sizeof *partitions);
    struct fetch_request_fetch_partition *asked = partitions;
    vec_each (place, &ps->places) {
        if (place->is_answered || place->leader.node != leader.node) continue;
        if (!topics.n || !kstr_equal(topics.at[topics.n - 1].topic, place->leader.topic))
            vec_push(&topics, (struct fetch_request_fetch_topic){.topic = place->leader.topic,
                                                                 .topic_id = place->leader.topic_id,
                                                                 .partitions = asked});

        topics.at[topics.n - 1].partitions_n++;
        fetch_request_fetch_partition_init(asked);
        asked->partition = place->leader.partition;
        asked->current_leader_epoch = place->leader.epoch;
        asked->fetch_offset = INT64_MAX;
        asked->last_fetched_epoch = 0;
        asked++->wants_history = HISTORY_ALWAYS;
    }

    struct fetch_request request;
    struct fetch_response response;
    fetch_request_init(&request);
    request.topics = topics.at;
    request.topics_n = topics.n;
    int16_t code =
        leader_call(&ps->admin, &leader,
                    (struct client_call){API_FETCH, BY_ID, .request = &request, .response = &response,
                                         .timeout_ms = ASK_MS, .arena = &ps->admin.arena});
    vec_free(&topics);
    free(partitions);

    int status = 0;
    for (int32_t t = 0; !code && t < response.responses_n; t++)
        for (int32_t i = 0; !status && i < response.responses[t].partitions_n; i++) {
            const struct fetch_response_partition_data *answer = &response.responses[t].partitions[i];
            struct place *place =
                find_place(ps, name_of(ps, &response.responses[t]), answer->partition_index);
            if (place) status = take_answer(ps, place, answer);
        }

    vec_each (place, &ps->places)
        if (!place->is_answered && place->leader.node == leader.node) forget_leader(place);
    return status;
}

static int ask_leaders(struct consume_positions *ps) {
    int64_t early_ms = ps->checked_ms + ps->pause_ms - clock_mono_ms();
    if (early_ms > 0) clock_sleep_ms((int)early_ms);

    int64_t began_ms = clock_mono_ms();
    int status = 0;
    vec_each (place, &ps->places) {
        place->is_answered = place->is_excused = false;
        place->trusted_end = INT64_MAX; /* invariant 3 */
    }
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        find_leaders(ps);
        vec_each (place, &ps->places)
            if (!status && !place->is_answered && place->leader.node >= 0)
                status = ask_leader(ps, place->leader);
    }
    arena_reset(&ps->admin.arena);

    vec_each (place, &ps->places)
        if (place->is_answered && !ps->has_seen_history) ps->can_ask = false;
    ps->checked_ms = clock_mono_ms();
    ps->pause_ms = (ps->checked_ms - began_ms) * PAUSE_FACTOR;
    if (ps->pause_ms > PAUSE_MAX_MS) ps->pause_ms = PAUSE_MAX_MS;
    return status;
}

/* ---- reading ---- */

/* Invariant 2. A place whose offset is not known seeks when its first record comes. */
static int seek_places(struct consume_positions *ps) {
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(1);
    vec_each (place, &ps->places) {
        if (!place->must_seek || place->next < 0) continue;

        rdk()->topic_partition_list_add(list, place->topic, place->leader.partition)->offset = place->next;
        place->must_seek = place->has_ended = false;
        place->has_sought = true;
    }

    rd_kafka_error_t *error = list->cnt ? rdk()->seek_partitions(ps->rk, list, -1) : NULL;
    int status = error ? cli_fail("cannot go back in the log: %s", rdk()->error_string(error)) : 0;
    rdk()->error_destroy(error);

    /* A partition refuses while librdkafka starts it. */
    for (int i = 0; i < list->cnt; i++)
        if (list->elems[i].err)
            find_place(ps, kstr_of(list->elems[i].topic), list->elems[i].partition)->must_seek = true;
    rdk()->topic_partition_list_destroy(list);
    return status;
}

static bool is_outside(const struct place *place, const rd_kafka_message_t *m) {
    return m->offset + !m->err > place->trusted_end; /* the offset of an end is behind the last record */
}

/* A gap in the log looks the same, so only a second seek can tell. */
static bool may_have_jumped(const struct place *place, const rd_kafka_message_t *m) {
    return place->has_sought && m->offset > place->next && place->next != place->gap_offset;
}

/* After a reset to the end has overtaken a seek, nothing comes until somebody writes again. Markers and open
 * transactions look the same, so each offset gets only one more seek. */
static void repeat_silent_seeks(struct consume_positions *ps) {
    vec_each (place, &ps->places) {
        bool is_behind = place->is_answered && place->history.bytes.len && place->next < place->trusted_end;
        bool is_silent = place->has_sought && !place->has_ended && !place->must_seek;
        if (!is_behind || !is_silent || place->next == place->silent_offset) continue;

        place->silent_offset = place->next;
        place->must_seek = true;
    }
}

bool consume_positions_doubt(struct consume_positions *ps, const rd_kafka_message_t *m) {
    const struct place *place = ps->can_ask ? place_of(ps, m) : NULL;
    if (!place) return false;

    bool leader_may_be_back = !place->is_answered && !place->is_excused;
    bool is_out_of_turn = m->offset < place->next || may_have_jumped(place, m);
    return leader_may_be_back || place->must_seek || is_out_of_turn || is_outside(place, m);
}

int consume_positions_check(struct consume_positions *ps, const rd_kafka_message_t *m, bool *is_outdated) {
    *is_outdated = false;
    if (!ps->can_ask) return 0;

    int status = ask_leaders(ps);
    if (!m) repeat_silent_seeks(ps);

    struct place *place = m ? place_of(ps, m) : NULL;
    if (place && !place->is_answered)
        vec_each (other, &ps->places) other->is_excused = true;
    if (place && is_outside(place, m)) {
        place->must_seek = true;
        forget_leader(place); /* it may have been replaced */
    }

    /* The log has all that was taken. So librdkafka has gone back by itself, after an offset out of range. */
    bool is_proven = place && place->is_answered && place->history.bytes.len;
    if (is_proven && m->offset < place->next) place->must_seek = true;

    /* Or it has gone to the end. */
    if (place && !place->must_seek && may_have_jumped(place, m)) {
        place->gap_offset = place->next;
        place->must_seek = true;
    }

    if (place && place->must_seek) {
        *is_outdated = true;
        if (place->next < 0) place->next = m->offset < place->trusted_end ? m->offset : place->trusted_end;
    }
    return status ? status : seek_places(ps);
}

void consume_positions_take(struct consume_positions *ps, const rd_kafka_message_t *m) {
    struct place *place = place_of(ps, m);
    if (!place) return;

    if (m->err) {
        place->has_ended = true;
    } else {
        place->next = m->offset + 1;
        place->has_record = true;
        place->has_sought = false;
        place->gap_offset = place->silent_offset = -1;
    }
}

void consume_positions_written(struct consume_positions *ps) {
    vec_each (place, &ps->places)
        if (place->has_record) place->written = place->next;
}

bool consume_positions_have_ended(const struct consume_positions *ps) {
    for (int i = 0; i < ps->places.n; i++)
        if (!ps->places.at[i].has_ended) return false;
    return ps->places.n > 0;
}

bool consume_positions_are_stale(const struct consume_positions *ps, int64_t now_ms) {
    return ps->can_ask && now_ms - ps->checked_ms >= CHECK_EVERY_MS;
}

/* ---- partitions that come and go ---- */

int consume_positions_add(struct consume_positions *ps, rd_kafka_topic_partition_list_t *list) {
    int first = ps->places.n;
    for (rd_kafka_topic_partition_t *p = list->elems; p < list->elems + list->cnt; p++) {
        struct place place = {.topic = xstrdup(p->topic),
                              .leader.partition = p->partition,
                              .next = p->offset,
                              .written = -1,
                              .gap_offset = -1,
                              .silent_offset = -1};
        if (p->offset >= 0)
            place.start = reader_position_of_commit(p->offset, -1,
                                                    (struct kstr){p->metadata, (int32_t)p->metadata_size});
        forget_leader(&place);
        vec_push(&ps->places, place);
    }

    int status = ps->can_ask ? ask_leaders(ps) : 0;
    for (int i = 0; i < list->cnt; i++) {
        struct place *place = &ps->places.at[first + i];
        if (place->next >= 0) list->elems[i].offset = place->next;
        place->must_seek = false;
        place->is_started = true;
    }
    return status;
}

static bool is_listed(const rd_kafka_topic_partition_list_t *list, const struct place *place) {
    return !list || rdk()->topic_partition_list_find(list, place->topic, place->leader.partition);
}

static void commit_places(struct consume_positions *ps, const rd_kafka_topic_partition_list_t *only,
                          bool waits) {
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(1);
    vec_each (place, &ps->places) {
        if (place->written < 0 || !is_listed(only, place)) continue;

        rd_kafka_topic_partition_t *p =
            rdk()->topic_partition_list_add(list, place->topic, place->leader.partition);
        struct reader_position position = position_at(place, p->offset = place->written);
        if (!position.epochs_n || ps->omits_metadata) continue;

        p->metadata = xmalloc(POSITION_TEXT_MAX); /* the list frees it */
        p->metadata_size = (size_t)reader_position_format(&position, p->metadata).len;
    }

    rd_kafka_resp_err_t err = list->cnt ? rdk()->commit(ps->rk, list, !waits) : RD_KAFKA_RESP_ERR_NO_ERROR;
    ps->has_committed |= list->cnt > 0;
    rdk()->topic_partition_list_destroy(list);
    if (err == RD_KAFKA_RESP_ERR_OFFSET_METADATA_TOO_LARGE && !ps->omits_metadata) {
        ps->omits_metadata = true;
        commit_places(ps, only, waits);
    }
}

void consume_positions_commit(struct consume_positions *ps) { commit_places(ps, NULL, !ps->has_committed); }

void consume_positions_remove(struct consume_positions *ps, const rd_kafka_topic_partition_list_t *list) {
    if (ps->group) commit_places(ps, list, true);

    int kept = 0;
    vec_each (place, &ps->places) {
        if (!is_listed(list, place)) {
            ps->places.at[kept++] = *place;
            continue;
        }
        free(place->topic);
        free(place->history_bytes);
    }
    ps->places.n = kept;
}
