/* See read_only.h. */
#include "client/admin/read_only.h"

#include "api/describe_links.h"
#include "base/json/json.h"
#include "base/search.h"
#include "base/sort.h"
#include "client/admin/send.h"

static void add_mirrors(struct read_only_topics *to, const struct describe_links_response_link *link) {
    bool is_paused = kstr_is(link->state, link_state_name(LINK_PAUSED));

    for (int32_t i = 0; i < link->topics_n; i++)
        for (enum mirror_state state = MIRROR_FOLLOWING; state <= MIRROR_STOPPED; state++)
            if (kstr_is(link->topics[i].state, mirror_state_name(state)))
                to->at[to->n++] =
                    (struct read_only_topic){link->topics[i].name, state, link->name, is_paused};
}

static void add_unlinked(struct read_only_topics *to, const struct kstr *names, int32_t n,
                         enum mirror_state state) {
    for (int32_t i = 0; i < n; i++) to->at[to->n++] = (struct read_only_topic){names[i], state, KSTR_NULL};
}

struct read_only_topics read_only_ask(struct admin *a) {
    struct read_only_topics topics = {0};
    struct describe_links_request request = {.name = KSTR_NULL, .own_only = true};
    struct describe_links_response answer;
    if (admin_send(a, API_DESCRIBE_LINKS, &request, &answer) || answer.error_code) return topics;

    size_t most = (size_t)answer.read_only_topics_n + (size_t)answer.restoring_topics_n;
    for (int32_t i = 0; i < answer.links_n; i++) most += (size_t)answer.links[i].topics_n;
    topics.at = arena_calloc(&a->arena, most + 1, sizeof *topics.at);
    if (!topics.at) return topics;

    for (int32_t i = 0; i < answer.links_n; i++) add_mirrors(&topics, &answer.links[i]);
    add_unlinked(&topics, answer.read_only_topics, answer.read_only_topics_n, MIRROR_READ_ONLY);
    add_unlinked(&topics, answer.restoring_topics, answer.restoring_topics_n, MIRROR_RESTORING);
    sort_by(topics.at, topics.n, name);
    return topics;
}

const struct read_only_topic *read_only_find(const struct read_only_topics *topics, struct kstr name) {
    int32_t at = lower_bound(i, topics->n, kstr_compare(topics->at[i].name, name) < 0);
    return at < topics->n && kstr_equal(topics->at[at].name, name) ? &topics->at[at] : NULL;
}

const char *read_only_words(struct admin *a, const struct read_only_topic *topic) {
    if (topic->state == MIRROR_RESTORING) return "read-only until its restore from a backup has finished";
    if (topic->state == MIRROR_READ_ONLY) return "read-only while a link is being reversed";

    const char *words = arena_printf(&a->arena, "a %s mirror of the %slink %s",
                                     topic->state == MIRROR_STOPPED ? "stopped" : "read-only",
                                     topic->is_paused ? "paused " : "", admin_cstr(a, topic->link));
    return words ? words : "a mirror";
}

void read_only_json(const struct read_only_topic *topic, const char *key, struct json *j) {
    json_open_member(j, key, '{');
    json_text(j, "state", mirror_state_name(topic->state));
    json_str(j, "link", topic->link);
    json_close(j, '}');
}
