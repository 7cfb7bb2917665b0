#include "services/host/stored_keys.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { ANSWER_MS = 10000 };

struct stored_keys {
    int fd;
    struct mutex lock; /* one question at a time */
    uint64_t asked;
};

struct stored_keys *stored_keys_create(int fd) {
    struct stored_keys *keys = xcalloc(1, sizeof *keys);
    keys->fd = fd;
    mutex_init(&keys->lock);
    return keys;
}

void stored_keys_free(struct stored_keys *keys) {
    if (!keys) return;
    mutex_destroy(&keys->lock);
    free(keys);
}

/* Passes over late answers to earlier questions. */
static int receive_answer(int fd, uint64_t number, int64_t deadline_ms, struct stored_key *out) {
    for (;;) {
        ssize_t got = socket_recv(fd, out, sizeof *out);
        if (got == sizeof *out && out->number == number) return 0;
        if (got != sizeof *out && got != OE_AGAIN) return OE_CLOSED;

        int err = connect_wait(fd, false, (int)(deadline_ms - clock_mono_ms()));
        if (err) return err;
    }
}

int stored_keys_ask(struct stored_keys *keys, const char *user, struct stored_key *out) {
    int64_t deadline_ms = clock_mono_ms() + ANSWER_MS;

    /* A name that is too long is asked for as the empty one, which no user has. */
    struct stored_key_question question;
    memset(&question, 0, sizeof question);
    size_t len = strlen(user);
    if (len < sizeof question.user) memcpy(question.user, user, len + 1);

    mutex_lock(&keys->lock);
    question.number = ++keys->asked;
    bool is_sent = socket_send(keys->fd, &question, sizeof question, false) == sizeof question;
    int err = is_sent ? receive_answer(keys->fd, question.number, deadline_ms, out) : OE_CLOSED;
    mutex_unlock(&keys->lock);
    return err;
}
