#include "client/admin/groups/commit.h"

#include "base/assert.h"
#include "client/admin/groups/reset.h"
#include "kafka/wire/kerr.h"

enum {
    COMMIT_BY_NAME = 9,
    RECORD_BYTES = 64,        /* at most, besides the names and the metadata */
    PART_BYTES_MAX = 1000000, /* fits the default limit */
};

static int16_t commit_error(const void *answer) {
    const struct offset_commit_response *response = answer;
    return response->topics_n ? group_commit_error(response) : KERR_UNKNOWN_SERVER_ERROR;
}

/* Makes *part the request for `count` offsets from the one with the index `first` on. It has room for all
 * topics. */
static void cut_part(const struct offset_commit_request *whole, int64_t first, int64_t count,
                     struct offset_commit_request *part) {
    part->topics_n = 0;
    for (int32_t i = 0; i < whole->topics_n && count > 0; i++) {
        typeof(*whole->topics) topic = whole->topics[i];
        if (first >= topic.partitions_n) {
            first -= topic.partitions_n;
            continue;
        }

        topic.partitions += first;
        topic.partitions_n =
            (int32_t)(topic.partitions_n - first < count ? topic.partitions_n - first : count);
        part->topics[part->topics_n++] = topic;
        count -= topic.partitions_n;
        first = 0;
    }
    ASSERT(!count);
}

int group_send_commits(struct admin *a, const struct offset_commit_request *request, int16_t *code) {
    struct offset_commit_request part = *request;
    part.topics = arena_calloc(&a->arena, (size_t)request->topics_n + 1, sizeof *part.topics);
    *code = 0;
    if (!part.topics) return admin_fail(a, "too many partitions");

    int64_t total = 0, bytes = 0;
    for (int32_t i = 0; i < request->topics_n; i++) {
        const typeof(*request->topics) *topic = &request->topics[i];
        total += topic->partitions_n;
        for (int32_t k = 0; k < topic->partitions_n; k++)
            bytes += RECORD_BYTES + request->group_id.len + topic->name.len +
                     topic->partitions[k].committed_metadata.len;
    }

    /* Offsets differ in size, and the limit may be lower, so a refusal halves the parts. Since Apache Kafka
     * 4.0, a coordinator has no error of its own for that. */
    int64_t most = total / (1 + bytes / PART_BYTES_MAX) ?: 1;
    for (int64_t sent = 0; sent < total && !*code;) {
        int64_t count = total - sent < most ? total - sent : most;
        struct offset_commit_response response;
        cut_part(request, sent, count, &part);
        if (admin_call(a, &(struct client_call){.key = API_OFFSET_COMMIT,
                                                .at_most = COMMIT_BY_NAME,
                                                .target = CLIENT_GROUP,
                                                .name = request->group_id.s,
                                                .request = &part,
                                                .response = &response,
                                                .arena = &a->arena,
                                                .error = commit_error}))
            return ADMIN_FAILED;

        int16_t refusal = commit_error(&response);
        bool may_be_too_large =
            refusal == KERR_INVALID_COMMIT_OFFSET_SIZE || refusal == KERR_UNKNOWN_SERVER_ERROR;
        if (may_be_too_large && count > 1) {
            most = count / 2;
        } else {
            *code = refusal;
            sent += count;
        }
    }
    return 0;
}
