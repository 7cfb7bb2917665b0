/* In a buffer, each message is its struct syslog_arrival, unaligned, and then its text. */
#include "services/collect/syslog/queue.h"

enum { BUFFER_BYTES = 2 << 20 };

int syslog_queue_init(struct syslog_queue *queue) {
    *queue = (struct syslog_queue){0};
    int err = socket_pair(queue->wake);
    if (err) return err;

    mutex_init(&queue->lock);
    cond_init(&queue->has_room);
    strbuf_init(&queue->filling, INT32_MAX);
    strbuf_init(&queue->taken, INT32_MAX);
    return 0;
}

void syslog_queue_free(struct syslog_queue *queue) {
    socket_close(queue->wake[0]);
    socket_close(queue->wake[1]);
    strbuf_free(&queue->filling);
    strbuf_free(&queue->taken);
    cond_destroy(&queue->has_room);
    mutex_destroy(&queue->lock);
}

/* ---- the receiver's thread ---- */

static void wake_agent(const struct syslog_queue *queue) { socket_send(queue->wake[1], "", 1, false); }

bool syslog_queue_wait_for_room(struct syslog_queue *queue) {
    mutex_lock(&queue->lock);
    while (queue->filling.len >= BUFFER_BYTES && !queue->is_abandoned)
        cond_wait(&queue->has_room, &queue->lock);
    bool has_room = !queue->is_abandoned;
    mutex_unlock(&queue->lock);
    return has_room;
}

void syslog_queue_add(struct syslog_queue *queue, const struct syslog_arrival *arrival) {
    struct kstr text = arrival->frame.text;

    mutex_lock(&queue->lock);
    bool was_empty = !queue->filling.len;
    if (!strbuf_reserve(&queue->filling, sizeof *arrival + (size_t)text.len)) queue->lost++;
    strbuf_add(&queue->filling, arrival, sizeof *arrival);
    strbuf_add(&queue->filling, text.s, (size_t)text.len);
    mutex_unlock(&queue->lock);

    if (was_empty) wake_agent(queue);
}

void syslog_queue_end(struct syslog_queue *queue) {
    mutex_lock(&queue->lock);
    queue->has_ended = true;
    mutex_unlock(&queue->lock);
    wake_agent(queue);
}

/* ---- the agent's thread ---- */

/* The signals are read first, so a message that misses the swap leaves one. */
static void swap_buffers(struct syslog_queue *queue) {
    struct strbuf empty = queue->taken;
    char signals[64];

    socket_recv(queue->wake[0], signals, sizeof signals);
    strbuf_reset(&empty);

    mutex_lock(&queue->lock);
    queue->taken = queue->filling;
    queue->filling = empty;
    cond_signal(&queue->has_room);
    mutex_unlock(&queue->lock);
    queue->taken_at = 0;
}

bool syslog_queue_take(struct syslog_queue *queue, struct syslog_arrival *arrival) {
    if (queue->taken_at == queue->taken.len) swap_buffers(queue);
    if (!queue->taken.len) return false;

    const char *at = queue->taken.s + queue->taken_at;
    memcpy(arrival, at, sizeof *arrival);
    arrival->frame.text.s = at + sizeof *arrival;
    queue->taken_at += sizeof *arrival + (size_t)arrival->frame.text.len;
    return true;
}

int64_t syslog_queue_count_bytes(struct syslog_queue *queue) {
    mutex_lock(&queue->lock);
    size_t bytes = queue->filling.len + queue->taken.len - queue->taken_at;
    mutex_unlock(&queue->lock);
    return (int64_t)bytes;
}

bool syslog_queue_is_done(struct syslog_queue *queue) {
    mutex_lock(&queue->lock);
    bool is_done = queue->has_ended && !queue->filling.len && queue->taken_at == queue->taken.len;
    mutex_unlock(&queue->lock);
    return is_done;
}

void syslog_queue_abandon(struct syslog_queue *queue) {
    mutex_lock(&queue->lock);
    queue->is_abandoned = true;
    cond_signal(&queue->has_room);
    mutex_unlock(&queue->lock);
}
