#include "client/consumer/positions.h"

#include <inttypes.h>
#include <stdlib.h>

#include "api/offset_commit.h"
#include "api/offset_fetch.h"
#include "base/log.h"
#include "base/number.h"
#include "client/admin/groups/reset.h"
#include "client/consumer/uplink.h"
#include "client/fetch/leaders.h"
#include "kafka/wire/kerr.h"

enum { COMMIT_BY_NAME = 9, FETCH_ONE_GROUP = 7 }; /* the last versions of that kind */

#define USER_MARK "ottla" /* precedes the position in the metadata of a user's group */

static int compare(const void *a, const void *b) {
    const struct position *x = a, *y = b;
    int order = kstr_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

int32_t positions_sort(struct position *v, int32_t n) {
    int32_t kept = 0;
    if (n) qsort(v, (size_t)n, sizeof *v, compare);
    for (int32_t i = 0; i < n; i++)
        if (!kept || compare(&v[kept - 1], &v[i])) v[kept++] = v[i];
    return kept;
}

struct position *positions_find(struct position *v, int32_t n, struct kstr topic, int32_t partition) {
    struct position key = {.topic = topic, .partition = partition};
    return n ? bsearch(&key, v, (size_t)n, sizeof *v, compare) : NULL;
}

static bool begins_topic(const struct position *v, int32_t i) {
    return !i || !kstr_equal(v[i - 1].topic, v[i].topic);
}

struct reader_position position_read_to(const struct position *one, int64_t offset) {
    if (offset < 0 || offset > one->read.offset) return reader_position_at(offset, -1);

    struct reader_position read = one->read;
    reader_position_move(&read, offset);
    return read;
}

static void set_offset(struct position *one, int64_t offset) {
    one->offset = one->taken = offset;
    one->read = position_read_to(one, offset);
}

bool positions_assign(struct positions *p, struct position *v, int32_t n, bool keep) {
    struct arena memory;
    arena_init(&memory, p->memory.limit);
    memory.meter = p->memory.meter;
    n = positions_sort(v, n);
    struct position *next = n ? arena_calloc(&memory, (size_t)n, sizeof *next) : NULL;
    for (int32_t i = 0; i < n; i++) {
        const struct position *old = keep ? positions_find(p->v, p->n, v[i].topic, v[i].partition) : NULL;
        const char *name = !next                ? NULL
                           : begins_topic(v, i) ? arena_strndup(&memory, v[i].topic.s, (size_t)v[i].topic.len)
                                                : next[i - 1].topic.s;
        if (!name) {
            arena_free(&memory);
            return false;
        }

        next[i] = (struct position){.partition = v[i].partition, .offset = OFFSET_COMMITTED, .committed = -1};
        if (old) next[i] = *old;
        next[i].topic = (struct kstr){name, v[i].topic.len};
        next[i].leader = -1;
        set_offset(&next[i], next[i].offset);
    }
    arena_free(&p->memory);
    *p = (struct positions){memory, next, n, p->epoch + 1};
    return true;
}

void positions_seek(struct positions *p, struct position *one, int64_t offset) {
    set_offset(one, offset);
    one->cut.verdict = POSITION_SAME;
    p->epoch++;
}

void positions_resume(struct positions *p, struct position *one, const struct reader_position *read) {
    one->read = *read;
    one->read.is_checked = false;
    positions_seek(p, one, read->offset);
}

void positions_settle(struct positions *p, bool is_delivered) {
    for (struct position *one = p->v; one && one < p->v + p->n; one++)
        if (is_delivered)
            one->offset = one->taken;
        else if (one->taken != one->offset)
            positions_seek(p, one, one->offset);
}

/* ---- looking up ---- */

/* false: the broker's metadata is older than what is already known. */
static bool note_leader(struct position *one, const struct uuid *topic_id,
                        const struct metadata_response_metadata_response_partition *reported) {
    /* A topic that is created again counts its epochs from 0. Before Kafka 2.8 no id shows that. */
    bool is_same_topic = !uuid_is_zero(topic_id) && uuid_equal(topic_id, &one->topic_id);
    if (is_same_topic && reported->leader_epoch < one->leader_epoch) return false;

    if (!is_same_topic && !uuid_is_zero(topic_id) && !uuid_is_zero(&one->topic_id)) one->is_recreated = true;
    one->leader = reported->leader_id;
    one->leader_epoch = reported->leader_epoch;
    one->topic_id = *topic_id;
    return true;
}

/* A broker that reports an older epoch is behind, unless a restored controller has taken the epochs back. The
 * partitions' followers know which. */
static void confirm_older_epochs(struct admin *a, struct position *v, int32_t n) {
    struct leaders leaders = {a, arena_calloc(&a->arena, (size_t)n, sizeof *leaders.at), .is_hasty = true};
    for (const struct position *one = v; leaders.at && one < v + n; one++) {
        if (one->leader >= 0 || uuid_is_zero(&one->topic_id)) continue;
        leaders.at[leaders.n] = leader_unknown(one->topic, one->topic_id, one->partition);
        leaders.at[leaders.n++].epoch = one->leader_epoch;
    }
    if (leaders_find(&leaders)) return;

    for (const struct leader *found = leaders.at; found < leaders.at + leaders.n; found++) {
        if (found->node < 0 || found->is_unconfirmed) continue;
        struct position *one = positions_find(v, n, found->topic, found->partition);
        one->leader = found->node;
        one->leader_epoch = found->epoch;
    }
}

int16_t positions_ask_leaders(struct admin *a, struct position *v, int32_t n, struct metadata_response *r) {
    struct kstr *names = arena_calloc(&a->arena, (size_t)n + 1, sizeof *names);
    int32_t names_n = 0;
    if (!names) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n; i++)
        if (begins_topic(v, i)) names[names_n++] = v[i].topic;
    int16_t code = ask_topics(a, names, names_n, r);
    if (code) return code;

    bool is_behind = false;
    for (int32_t t = 0; t < r->topics_n; t++) {
        const struct metadata_response_metadata_response_topic *topic = &r->topics[t];
        if (topic->error_code && !client_retriable(topic->error_code)) code = topic->error_code;
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            struct position *one = positions_find(v, n, topic->name, topic->partitions[i].partition_index);
            if (one && one->leader < 0)
                is_behind |= !note_leader(one, &topic->topic_id, &topic->partitions[i]);
        }
    }
    if (is_behind) client_move_on(a->client);
    if (is_behind && !code) confirm_older_epochs(a, v, n);
    return code;
}

/* The last word of the text, if it begins with the key: *text loses it, and the result is what follows the
 * key. */
static struct kstr take_last_word(struct kstr *text, const char *key) {
    int32_t from = text->len > 0 ? text->len : 0, key_len = (int32_t)strlen(key);
    while (from > 0 && text->s[from - 1] != ' ') from--;
    if (text->len - from < key_len || memcmp(text->s + from, key, (size_t)key_len) != 0) return KSTR("");

    struct kstr value = {text->s + from + key_len, text->len - from - key_len};
    text->len = from ? from - 1 : 0;
    return value;
}

struct kstr position_own_metadata(struct kstr metadata) {
    take_last_word(&metadata, "at:");
    take_last_word(&metadata, TOMBSTONES_TIME_KEY);
    return metadata;
}

static bool has_user_mark(struct kstr metadata) {
    return take_last_word(&metadata, "at:").len && kstr_is(metadata, USER_MARK);
}

struct kstr position_user_metadata(struct kstr metadata) {
    /* `ottla consume` stores its position without the mark. */
    struct reader_position stored;
    bool is_position =
        has_user_mark(metadata) || (reader_position_parse(&stored, metadata) && stored.epochs_n);
    return is_position || metadata.len < 0 ? KSTR("") : metadata;
}

/* A user's position is always committed with its epoch. MirrorMaker drops that, and takes the metadata along
 * to a log of which it says nothing. */
static struct reader_position read_commit(int64_t offset, int32_t epoch, struct kstr metadata) {
    if (epoch < 0 && has_user_mark(metadata)) return reader_position_at(offset, -1);
    return reader_position_of_commit(offset, epoch, metadata);
}

static struct tombstone_watch read_watch(struct kstr metadata) {
    struct tombstone_watch watch = {0};
    take_last_word(&metadata, "at:");
    number_parse(take_last_word(&metadata, TOMBSTONES_TIME_KEY), 0, INT64_MAX, &watch.touched_ms);
    return watch;
}

static int16_t fetch_error(const void *response) {
    const struct offset_fetch_response *r = response;
    for (int32_t t = 0; !r->error_code && t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
            int16_t code = r->topics[t].partitions[i].error_code;
            if (code && code != KERR_UNKNOWN_TOPIC_OR_PARTITION) return code;
        }
    return r->error_code;
}

int16_t positions_ask_committed(struct admin *a, const char *group, struct position *v, int32_t n) {
    struct offset_fetch_request request;
    struct offset_fetch_response r;
    int32_t *numbers = arena_calloc(&a->arena, (size_t)n + 1, sizeof *numbers);
    offset_fetch_request_init(&request);
    request.group_id = kstr_of(group);
    request.require_stable = true;
    request.topics = arena_calloc(&a->arena, (size_t)n + 1, sizeof *request.topics);
    if (!numbers || !request.topics) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n; i++) {
        if (begins_topic(v, i))
            request.topics[request.topics_n++] =
                (struct offset_fetch_request_offset_fetch_request_topic){v[i].topic, &numbers[i]};
        request.topics[request.topics_n - 1].partition_indexes_n++;
        numbers[i] = v[i].partition;
        v[i].committed = -1;
    }
    int16_t code = ask_briefly(a, &(struct client_call){.key = API_OFFSET_FETCH,
                                                        .at_most = FETCH_ONE_GROUP,
                                                        .target = CLIENT_GROUP,
                                                        .name = group,
                                                        .request = &request,
                                                        .response = &r,
                                                        .error = fetch_error});
    for (int32_t t = 0; !code && t < r.topics_n; t++)
        for (int32_t i = 0; i < r.topics[t].partitions_n; i++) {
            const struct offset_fetch_response_offset_fetch_response_partition *got =
                &r.topics[t].partitions[i];
            struct position *one = positions_find(v, n, r.topics[t].name, got->partition_index);
            if (!one || got->error_code) continue;
            one->committed = got->committed_offset;
            one->metadata = got->metadata;
            one->read = read_commit(one->committed, got->committed_leader_epoch, got->metadata);
            one->watch = read_watch(got->metadata);
        }
    return code;
}

static int16_t resolve_committed(struct positions *p, struct admin *a, const char *group, int64_t reset) {
    struct position *asked = NULL;
    int32_t n = 0;
    for (int32_t i = 0; i < p->n; i++) {
        if (p->v[i].offset != OFFSET_COMMITTED) continue;
        if (!asked && !(asked = arena_calloc(&a->arena, (size_t)p->n, sizeof *asked)))
            return KERR_UNKNOWN_SERVER_ERROR;
        asked[n++] = p->v[i];
    }
    int16_t code = n ? positions_ask_committed(a, group, asked, n) : 0;
    for (int32_t i = 0; i < n && !code; i++) {
        struct position *one = positions_find(p->v, p->n, asked[i].topic, asked[i].partition);
        one->committed = asked[i].committed;
        one->read = asked[i].read;
        one->watch = asked[i].watch;
        set_offset(one, one->committed >= 0 ? one->committed : reset);
    }
    return code;
}

int16_t positions_resolve(struct positions *p, struct admin *a, const char *group, int64_t reset) {
    struct offset_at *asked = arena_calloc(&a->arena, (size_t)p->n + 1, sizeof *asked);
    int16_t code = asked ? resolve_committed(p, a, group, reset) : KERR_UNKNOWN_SERVER_ERROR;
    int n = 0;
    if (code) return code;
    for (int32_t i = 0; i < p->n; i++) {
        const struct position *one = &p->v[i];
        if (one->offset == OFFSET_EARLIEST || one->offset == OFFSET_LATEST)
            asked[n++] = (struct offset_at){one->topic, one->partition, one->leader, one->offset};
    }
    if (n && offsets_try(a, asked, n)) return KERR_UNKNOWN_SERVER_ERROR;
    for (int i = 0; i < n; i++) {
        struct position *one = positions_find(p->v, p->n, asked[i].topic, asked[i].partition);
        if (!asked[i].error && asked[i].offset >= 0)
            set_offset(one, asked[i].offset);
        else
            one->leader = -1;
        if (asked[i].error && !client_retriable(asked[i].error)) code = asked[i].error;
    }
    return code;
}

/* ---- committing ---- */

/* A partition that does not exist is no reason to try again. */
static int16_t coordinator_error(const void *response) {
    int16_t code = group_commit_error(response);
    return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? 0 : code;
}

/* KSTR_NULL: the arena is full. */
static struct kstr add_position(struct arena *arena, const struct position *one) {
    char text[POSITION_TEXT_MAX];
    int64_t touched_ms = tombstone_watch_time(&one->watch, one->offset);
    const char *time = touched_ms ? arena_printf(arena, TOMBSTONES_TIME_KEY "%" PRId64 " ", touched_ms) : "";
    struct reader_position read = position_read_to(one, one->offset);
    struct kstr own = one->metadata.len > 0 ? one->metadata : KSTR("");

    return kstr_of(arena_printf(arena, "%.*s%s%s%s", own.len, own.s, own.len ? " " : "", time ?: "",
                                reader_position_format(&read, text).s));
}

/* KSTR_NULL: the arena is full. */
static struct kstr mark_position(struct arena *arena, const struct reader_position *read) {
    char text[POSITION_TEXT_MAX];
    return kstr_of(arena_printf(arena, USER_MARK " %s", reader_position_format(read, text).s));
}

static int16_t commit_list(struct admin *a, const struct committer *who, const struct position *v, int32_t n,
                           bool adds_positions) {
    struct offset_commit_request request;
    struct offset_commit_response r;
    if (!n) return 0;
    struct offset_commit_request_offset_commit_request_partition *to =
        arena_calloc(&a->arena, (size_t)n, sizeof *to);
    offset_commit_request_init(&request);
    request.group_id = kstr_of(who->group);
    request.member_id = kstr_of(who->member);
    request.generation_id_or_member_epoch = who->generation;
    request.topics = arena_calloc(&a->arena, (size_t)n, sizeof *request.topics);
    if (!to || !request.topics) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n; i++) {
        if (begins_topic(v, i))
            request.topics[request.topics_n++] = (struct offset_commit_request_offset_commit_request_topic){
                .name = v[i].topic, .partitions = &to[i]};
        request.topics[request.topics_n - 1].partitions_n++;
        struct reader_position read = position_read_to(&v[i], v[i].offset);
        to[i] = (struct offset_commit_request_offset_commit_request_partition){
            .partition_index = v[i].partition,
            .committed_offset = v[i].offset,
            .committed_leader_epoch = reader_position_last_epoch(&read).epoch,
            .committed_metadata = v[i].metadata};
        bool takes_position = who->stores_positions || (v[i].metadata.len <= 0 && read.epochs_n);
        if (!adds_positions || !takes_position) continue;

        to[i].committed_metadata =
            who->stores_positions ? add_position(&a->arena, &v[i]) : mark_position(&a->arena, &read);
        if (!to[i].committed_metadata.s) return KERR_UNKNOWN_SERVER_ERROR;
    }
    int16_t code = ask_briefly(a, &(struct client_call){.key = API_OFFSET_COMMIT,
                                                        .at_most = COMMIT_BY_NAME,
                                                        .target = CLIENT_GROUP,
                                                        .name = who->group,
                                                        .request = &request,
                                                        .response = &r,
                                                        .error = coordinator_error});
    return code ? code : group_commit_error(&r);
}

int16_t positions_commit_list(struct admin *a, const struct committer *who, const struct position *v,
                              int32_t n) {
    int16_t code = commit_list(a, who, v, n, true);
    if (code != KERR_OFFSET_METADATA_TOO_LARGE) return code;

    code = commit_list(a, who, v, n, false);
    if (code) return code;

    LOG_LIMITED(
        LOG_WARN, "consumer",
        "group %s: offset.metadata.max.bytes leaves no room for its positions, so it may not notice a "
        "restored disk. Raise that to 4096",
        who->group);
    return 0;
}

int16_t positions_commit(struct positions *p, struct admin *a, const struct committer *who) {
    struct position *moved = arena_calloc(&a->arena, (size_t)p->n + 1, sizeof *moved);
    int32_t n = 0;
    if (!moved) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < p->n; i++)
        if (position_has_moved(&p->v[i])) moved[n++] = p->v[i];
    int16_t code = positions_commit_list(a, who, moved, n);
    for (int32_t i = 0; i < p->n && !code; i++)
        if (position_has_moved(&p->v[i])) p->v[i].committed = p->v[i].offset;
    return code;
}
