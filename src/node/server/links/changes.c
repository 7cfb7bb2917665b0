/* Builds and sends AlterMirrors (kafka/link/operations.h). The controller's answer may come before this
 * broker's metadata has the change, so whoever builds on a change waits for that. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/secret.h"
#include "node/server/links/work.h"
#include "node/server/node.h"

enum { CONTROLLER_MS = 30000, IMAGE_MS = 5000, IMAGE_POLL_MS = 5 };

struct alter_mirrors_request *change_begin(struct work *w, enum mirrors_operation operation, int32_t room) {
    struct alter_mirrors_request *q = work_array(&w->scratch, 1, sizeof *q);
    alter_mirrors_request_init(q);
    q->operation = (int8_t)operation;
    q->link = kstr_of(w->name);
    q->link_id = w->link.id;
    q->topics = work_array(&w->scratch, room, sizeof *q->topics);
    q->topics_n = room < 0 ? -1 : 0;
    return q;
}

struct alter_mirrors_request_topic *change_add_name(struct alter_mirrors_request *q, struct kstr name) {
    struct alter_mirrors_request_topic *topic = &q->topics[q->topics_n++];
    alter_mirrors_request_topic_init(topic);
    topic->name = name;
    return topic;
}

struct alter_mirrors_request_topic *change_add(struct alter_mirrors_request *q,
                                               const struct linked_topic *t) {
    struct alter_mirrors_request_topic *topic = change_add_name(q, linked_name(t));
    topic->topic_id = t->topic->id;
    topic->revision = t->mirror.revision;
    return topic;
}

void change_set_link(struct work *w, struct alter_mirrors_request *q, const struct link_config *link) {
    /* The buffer never moves, so one wipe reaches every copy of the secrets. A value that is cut short here
     * is still too long for the controller, which says so. */
    struct strbuf text;
    strbuf_init(&text, 2 * LINK_VALUE_MAX);
    strbuf_reserve(&text, 2 * LINK_VALUE_MAX - 1);
    link_config_print(link, &text);

    if (!w->secrets.limit) secret_arena_init(&w->secrets);
    q->link_id = link->id;
    q->value = kstr_of(strbuf_ok(&text) ? work_text(&w->secrets, kstr_of(strbuf_str(&text))) : "");
    wipe_strbuf(&text);
}

/* ---- sending ---- */

static bool refused(struct work *w, int16_t error, struct kstr message) {
    return work_fail(w, error, "%s", message.len > 0 ? work_text(&w->scratch, message) : kerr_name(error));
}

static const struct alter_mirrors_response *ask_controller_once(struct work *w,
                                                                const struct alter_mirrors_request *q) {
    void *response;
    int64_t deadline = clock_mono_ms() + work_timeout(w, CONTROLLER_MS);
    int err = task_ask_controller(w->task, API_ALTER_MIRRORS, q, deadline, &w->scratch, &response);
    if (!err) return response;

    if (err == OE_UNSUPPORTED)
        work_fail(w, KERR_POLICY_VIOLATION,
                  "The active controller runs Apache Kafka or an older ottla, which does not support links.");
    else if (err == OE_LIMIT)
        work_fail(w, KERR_INVALID_REQUEST, "The change is too large for the metadata log.");
    else
        work_fail(w, KERR_REQUEST_TIMED_OUT,
                  "The controller has not answered in time. It may still make the change.");
    return NULL;
}

static const struct alter_mirrors_response *send_all(struct work *w, const struct alter_mirrors_request *q,
                                                     bool to_source) {
    for (;;) {
        const struct alter_mirrors_response *r =
            to_source ? work_ask_source(w, API_ALTER_MIRRORS, q) : ask_controller_once(w, q);
        if (!r) return NULL;

        if (r->error_code && to_source)
            work_fail(w, r->error_code, "The source refuses: %s",
                      r->error_message.len > 0 ? work_text(&w->scratch, r->error_message)
                                               : kerr_name(r->error_code));
        if (r->error_code) {
            refused(w, r->error_code, r->error_message);
            return NULL;
        }
        if (!r->more) return r;
    }
}

const struct alter_mirrors_response *change_send(struct work *w, const struct alter_mirrors_request *q) {
    return send_all(w, q, false);
}

const struct alter_mirrors_response *change_send_to_source(struct work *w,
                                                           const struct alter_mirrors_request *q) {
    return send_all(w, q, true);
}

bool change_succeeded(struct work *w, const struct alter_mirrors_response *r) {
    for (int32_t i = 0; r && i < r->topics_n; i++)
        if (r->topics[i].error_code) return refused(w, r->topics[i].error_code, r->topics[i].error_message);
    return r;
}

/* ---- waiting for the metadata ---- */

static bool has_epochs(const struct topic *topic, const struct alter_mirrors_request_topic *asked) {
    for (int32_t i = 0; i < asked->epochs_n; i++) {
        const struct partition *p = topic_partition(topic, asked->epochs[i].partition_index);
        if (p && p->leader_epoch < asked->epochs[i].leader_epoch) return false;
    }
    return true;
}

static bool has_topic_change(const struct image *image, enum mirrors_operation operation,
                             const struct alter_mirrors_request_topic *asked) {
    const struct topic *topic = image_topic_by_name(image, asked->name.s, (size_t)asked->name.len);
    if (!topic) return operation != MIRRORS_CREATE;

    switch (operation) {
    case MIRRORS_CREATE:
    case MIRRORS_ADD_PARTITIONS: return topic->partitions_n >= asked->partition_count;
    case MIRRORS_RAISE_EPOCHS: return has_epochs(topic, asked);
    case MIRRORS_DELETE: return !uuid_equal(&topic->id, &asked->topic_id);
    case MIRRORS_END: return !mirror_state_is_mirror(image_mirror(image, topic).state);
    case MIRRORS_REWIND:
    case MIRRORS_FOLLOW: return image_mirror(image, topic).revision != asked->revision;
    default: return true;
    }
}

static bool has_link_change(const struct work *w, const struct image *image,
                            const struct alter_mirrors_request *q) {
    struct link_config link;
    struct arena secrets;
    secret_arena_init(&secrets);
    bool exists = !image_link(image, q->link, &secrets, &link) && uuid_equal(&link.id, &q->link_id);
    secret_arena_free(&secrets);

    switch ((enum mirrors_operation)q->operation) {
    case MIRRORS_CREATE_LINK: return exists;
    case MIRRORS_CHANGE_LINK: return !exists || link.revision != w->link.revision;
    case MIRRORS_DELETE_LINK: return !exists;
    case MIRRORS_END: return !exists || link.state == LINK_ENDED;
    default: return true;
    }
}

static bool has_change(const struct work *w, const struct alter_mirrors_request *q) {
    struct image *image = node_image(w->task->node);
    bool has = q->topics_n >= 0 || has_link_change(w, image, q);
    for (int32_t i = 0; has && i < q->topics_n; i++)
        has = has_topic_change(image, (enum mirrors_operation)q->operation, &q->topics[i]);
    image_unref(image);
    return has;
}

void change_await(struct work *w, const struct alter_mirrors_request *q) {
    int64_t until = clock_mono_ms() + work_timeout(w, IMAGE_MS);
    while (!has_change(w, q) && clock_mono_ms() < until)
        if (!task_sleep(w->task, IMAGE_POLL_MS)) break;
}

bool change_apply(struct work *w, const struct alter_mirrors_request *q) {
    if (!q->topics_n) return true;
    if (!change_succeeded(w, change_send(w, q))) return false;

    if (!q->validate_only) change_await(w, q);
    return true;
}
