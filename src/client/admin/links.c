/* See links.h. */
#include "client/admin/links.h"

#include <stdio.h>

#include "base/json/json.h"
#include "base/prefix.h"
#include "base/sort.h"
#include "client/admin/send.h"
#include "kafka/link/state.h"
#include "kafka/link/torn.h"
#include "kafka/security/own_names.h"

enum { GRACE_MS = 5000 }; /* for the answer of a broker whose time has run out */

/* ---- requests ---- */

/* Brokers list them for each other. No user loses a right by them. */
static void drop_skipped_claims(struct describe_links_response_link *link) {
    int32_t kept = 0;
    for (int32_t i = 0; i < link->skipped_acls_n; i++)
        if (!kstr_begins_with(link->skipped_acls[i].principal, CLAIM_PRINCIPAL))
            link->skipped_acls[kept++] = link->skipped_acls[i];

    link->skipped_acls_count -= link->skipped_acls_n - kept;
    link->skipped_acls_n = kept;
}

int links_ask(struct admin *a, const char *name, bool with_partitions,
              struct describe_links_response *answer) {
    struct describe_links_request request;
    describe_links_request_init(&request);
    if (name) request.name = kstr_of(name);
    request.with_partitions = with_partitions;
    request.with_acls = name != NULL;

    int err = admin_send(a, API_DESCRIBE_LINKS, &request, answer);
    if (err) return err;

    sort_by(answer->links, answer->links_n, name);
    for (int32_t i = 0; i < answer->links_n; i++) {
        struct describe_links_response_link *link = &answer->links[i];
        sort_by(link->topics, link->topics_n, name);
        drop_skipped_claims(link);

        for (int32_t k = 0; k < link->topics_n; k++) {
            struct describe_links_response_topic *topic = &link->topics[k];
            sort_by(topic->partitions, topic->partitions_n, partition_index);
        }
    }
    return 0;
}

void link_request_init(struct admin *a, enum link_verb verb, const char *name,
                       struct alter_link_request *request) {
    alter_link_request_init(request);
    request->name = kstr_of(name);
    request->verb = (int8_t)verb;
    request->timeout_ms = a->timeout_ms;
}

int link_alter(struct admin *a, const struct alter_link_request *request,
               struct alter_link_response *answer) {
    int err = admin_send_within(a, request->timeout_ms + GRACE_MS, API_ALTER_LINK, request, answer);
    if (!err) sort_by(answer->topics, answer->topics_n, name);
    return err;
}

const char *link_verb_name(enum link_verb verb) {
    static const char *const names[LINK_VERBS] = {
        [LINK_VERB_CREATE] = "create",   [LINK_VERB_ALTER] = "alter",     [LINK_VERB_PAUSE] = "pause",
        [LINK_VERB_RESUME] = "resume",   [LINK_VERB_PROMOTE] = "promote", [LINK_VERB_FAILOVER] = "failover",
        [LINK_VERB_REVERSE] = "reverse", [LINK_VERB_DELETE] = "delete",
    };
    return (unsigned)verb < LINK_VERBS ? names[verb] : "unknown";
}

/* ---- a link at a glance ---- */

/* The figures are a broker's, so their sum may be anything. */
static int64_t add_capped(int64_t sum, int64_t n) { return n > INT64_MAX - sum ? INT64_MAX : sum + n; }

struct link_summary link_summarize(const struct describe_links_response_link *link) {
    struct link_summary sum = {0};
    bool records_known = true, time_known = true;

    for (int32_t i = 0; i < link->topics_n; i++) {
        const struct describe_links_response_topic *topic = &link->topics[i];
        if (topic->lost_records > 0) sum.lost_records = add_capped(sum.lost_records, topic->lost_records);

        if (kstr_is(topic->state, LINK_TOPIC_LEFT_ALONE)) {
            sum.left_alone++;
        } else if (kstr_is(topic->state, mirror_state_name(MIRROR_ENDED))) {
            sum.ended++;
        } else {
            sum.mirrors++;
            sum.stopped += kstr_is(topic->state, mirror_state_name(MIRROR_STOPPED));
            records_known &= topic->lag_records >= 0;
            time_known &= topic->lag_ms >= 0;
            if (topic->lag_records > 0) sum.lag_records = add_capped(sum.lag_records, topic->lag_records);
            if (topic->lag_ms > sum.lag_ms) sum.lag_ms = topic->lag_ms;
        }
    }

    if (!records_known || !sum.mirrors) sum.lag_records = -1;
    if (!time_known || !sum.mirrors) sum.lag_ms = -1;
    return sum;
}

/* ---- JSON ---- */

/* As a string, because JavaScript's numbers cannot hold every offset. */
static void add_offset(struct json *j, const char *key, int64_t offset) {
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)offset);
    json_text(j, key, offset < 0 ? NULL : text);
}

static void add_unless_empty(struct json *j, const char *key, struct kstr s) {
    json_str(j, key, s.len > 0 ? s : KSTR_NULL);
}

static void add_partition(struct json *j, const struct describe_links_response_partition *partition) {
    json_open(j, '{');
    json_int(j, "partition", partition->partition_index);
    json_int_or_nil(j, "leader", partition->leader);
    add_offset(j, "end", partition->end_offset);
    add_offset(j, "source_end", partition->source_end_offset);
    json_int_or_nil(j, "lag", partition->lag_records);
    json_seconds_or_nil(j, "lag_seconds", partition->lag_ms);
    json_int_or_nil(j, "lost", partition->lost_records);
    add_unless_empty(j, "problem", partition->problem);
    json_close(j, '}');
}

static void add_topic(struct json *j, const struct describe_links_response_topic *topic) {
    json_open(j, '{');
    json_str(j, "name", topic->name);
    json_str(j, "state", topic->state);
    json_int_or_nil(j, "lag", topic->lag_records);
    json_seconds_or_nil(j, "lag_seconds", topic->lag_ms);
    json_int_or_nil(j, "lost", topic->lost_records);
    add_unless_empty(j, "reason", topic->reason);

    if (topic->partitions_n > 0) {
        json_open_member(j, "partitions", '[');
        for (int32_t i = 0; i < topic->partitions_n; i++) add_partition(j, &topic->partitions[i]);
        json_close(j, ']');
    }
    json_close(j, '}');
}

static void add_skipped_acl(struct json *j, struct kstr rule, bool is_narrowed, struct kstr reason) {
    json_open(j, '{');
    json_str(j, "acl", rule);
    json_bool(j, "narrowed", is_narrowed);
    json_str(j, "reason", reason);
    json_close(j, '}');
}

static void add_acls(struct json *j, const struct describe_links_response_link *link) {
    json_int_or_nil(j, "skipped_acls_count", link->skipped_acls_count);
    json_open_member(j, "skipped_acls", '[');
    for (int32_t i = 0; i < link->skipped_acls_n; i++) {
        const struct describe_links_response_skipped_acl *acl = &link->skipped_acls[i];
        add_skipped_acl(j, acl->rule, acl->is_narrowed, acl->reason);
    }
    json_close(j, ']');

    json_open_member(j, "acl_warnings", '[');
    for (int32_t i = 0; i < link->acl_warnings_n; i++) json_str(j, NULL, link->acl_warnings[i]);
    json_close(j, ']');
}

static void add_torn_partition(struct json *j, const struct torn_line *line) {
    json_open(j, '{');
    json_str(j, "topic", line->topic);
    json_int(j, "partition", line->partition);
    json_text(j, "state", torn_role_name(line->role));
    add_offset(j, "first", line->first);
    add_offset(j, "last", line->last);
    json_close(j, '}');
}

static void close_torn_producer(struct json *j) {
    json_close(j, ']');
    json_close(j, '}');
}

static void add_torn(struct json *j, const struct kstr *lines, int32_t n) {
    int64_t producer_id = -1;
    json_open_member(j, "torn_transactions", '[');

    for (int32_t i = 0; i < n; i++) {
        struct torn_line line;
        if (!torn_line_parse(lines[i], &line)) continue;

        if (line.producer_id != producer_id) {
            if (producer_id >= 0) close_torn_producer(j);
            producer_id = line.producer_id;
            json_open(j, '{');
            json_int(j, "producer_id", producer_id);
            json_open_member(j, "partitions", '[');
        }
        add_torn_partition(j, &line);
    }

    if (producer_id >= 0) close_torn_producer(j);
    json_close(j, ']');
}

void link_json(const struct describe_links_response_link *link, struct json *j) {
    json_open(j, '{');
    json_str(j, "name", link->name);
    json_str(j, "state", link->state);
    json_str(j, "source", link->source);
    json_str(j, "source_cluster_id", link->source_cluster_id);
    add_unless_empty(j, "topic_pattern", link->topic_pattern);
    add_unless_empty(j, "group_pattern", link->group_pattern);
    json_bool(j, "acls", link->acls);
    json_int_or_nil(j, "throttle", link->throttle > 0 ? link->throttle : -1);

    json_int_or_nil(j, "driver", link->driver);
    json_seconds_or_nil(j, "synced_seconds_ago", link->synced_ago_ms);
    add_unless_empty(j, "error", link->error);

    struct link_summary sum = link_summarize(link);
    json_int(j, "mirrors", sum.mirrors);
    json_int(j, "stopped", sum.stopped);
    json_int_or_nil(j, "lag", sum.lag_records);
    json_seconds_or_nil(j, "lag_seconds", sum.lag_ms);
    json_int(j, "lost", sum.lost_records);

    json_open_member(j, "topics", '[');
    for (int32_t i = 0; i < link->topics_n; i++) add_topic(j, &link->topics[i]);
    json_close(j, ']');

    if (link->acls || link->acl_warnings_n > 0) add_acls(j, link);
    if (link->torn_count > 0) {
        add_torn(j, link->torn, link->torn_n);
        json_int(j, "torn_partitions_omitted", link->torn_count - link->torn_n);
    }
    json_close(j, '}');
}

void link_outcome_json(const struct alter_link_request *request, const struct alter_link_response *answer,
                       struct json *j) {
    json_open(j, '{');
    json_str(j, "name", request->name);
    json_text(j, "verb", link_verb_name((enum link_verb)request->verb));
    json_bool(j, "done", !request->validate_only && !answer->error_code);

    json_open_member(j, "topics", '[');
    for (int32_t i = 0; i < answer->topics_n; i++) {
        const struct alter_link_response_effect *effect = &answer->topics[i];
        json_open(j, '{');
        json_str(j, "name", effect->name);
        json_int_or_nil(j, "lost", effect->lost_records);
        json_seconds_or_nil(j, "lost_seconds", effect->lost_ms);
        json_int_or_nil(j, "cut", effect->cut_records);
        add_unless_empty(j, "note", effect->note);
        json_close(j, '}');
    }
    json_close(j, ']');

    if (answer->skipped_acls_count >= 0) {
        json_int(j, "skipped_acls_count", answer->skipped_acls_count);
        json_open_member(j, "skipped_acls", '[');
        for (int32_t i = 0; i < answer->skipped_acls_n; i++) {
            const struct alter_link_response_skipped_acl *acl = &answer->skipped_acls[i];
            add_skipped_acl(j, acl->rule, acl->is_narrowed, acl->reason);
        }
        json_close(j, ']');
    }

    if (answer->torn_n > 0) add_torn(j, answer->torn, answer->torn_n);

    json_open_member(j, "warnings", '[');
    for (int32_t i = 0; i < answer->warnings_n; i++) json_str(j, NULL, answer->warnings[i]);
    json_close(j, ']');
    json_close(j, '}');
}
