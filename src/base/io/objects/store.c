/* What all stores share: the rule for names, the repeating of attempts, and the pages of a list. */
#include "base/io/objects/store.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/objects/backend.h"
#include "base/utf8.h"

enum {
    FIRST_PAUSE_MS = 100,
    DOUBLINGS_MAX = 6, /* how often the pause may double */
    CANCEL_CHECK_MS = 50,
    COMPARED_BYTES = 2 << 20, /* at a time */
    LINE_MAX_BYTES = 4096,
};

bool object_name_is_valid(const char *name) {
    const unsigned char *bytes = (const unsigned char *)name;
    size_t len = strlen(name);
    if (!len || len > OBJECT_NAME_MAX || name[len - 1] == '/') return false;

    for (size_t at = 0, n; at < len; at += n) {
        bool begins_part = !at || name[at - 1] == '/';
        if (begins_part && (name[at] == '/' || name[at] == '.')) return false;

        n = bytes[at] < 0x80 ? 1 : utf8_sequence(bytes + at, len - at);
        if (!n || utf8_is_control(utf8_get(bytes + at, n))) return false;
    }
    return true;
}

int object_fail(struct strbuf *error, int err, const char *format, ...) {
    char line[LINE_MAX_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);

    strbuf_reset(error);
    strbuf_add(error, line, strnlen(line, error->limit));
    return err;
}

const char *store_variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

int object_read(const struct object *object, size_t at, size_t len, void *buffer, const void **bytes,
                struct strbuf *error) {
    *bytes = object->file || !len ? buffer : object->bytes + at;
    if (!object->file) return 0;

    int64_t got = file_pread(object->file, buffer, len, object->file_at + (int64_t)at);
    if (got == (int64_t)len) return 0;
    return object_fail(error, OE_INVALID, "the file for %s cannot be read: %s", object->name,
                       got < 0 ? oerr_text((int)got) : "it is too short");
}

/* ---- attempts ---- */

void object_store_cancel(struct object_store *store) { atomic_store(&store->is_cancelled, true); }

int object_store_check_cancelled(struct object_store *store, struct strbuf *error) {
    if (!atomic_load(&store->is_cancelled)) return 0;
    return object_fail(error, OE_CLOSED, "the request to the object store was cancelled");
}

/* false: the time is over. The pause is random, so that nodes which failed together do not return so. */
static bool back_off(struct object_store *store, struct object_attempts *attempts) {
    int64_t now_ms = clock_mono_ms();
    if (!attempts->failures) attempts->give_up_ms = now_ms + store->retry_ms;
    if (now_ms + attempts->least_wait_ms >= attempts->give_up_ms) return false;

    int longest_ms =
        FIRST_PAUSE_MS << (attempts->failures < DOUBLINGS_MAX ? attempts->failures : DOUBLINGS_MAX);
    int64_t pause_ms = longest_ms / 2 + (int64_t)(clock_entropy() % (uint64_t)(longest_ms / 2));
    if (pause_ms < attempts->least_wait_ms) pause_ms = attempts->least_wait_ms;
    if (pause_ms > attempts->give_up_ms - now_ms) pause_ms = attempts->give_up_ms - now_ms;
    attempts->failures++;

    for (; pause_ms > 0 && !atomic_load(&store->is_cancelled); pause_ms -= CANCEL_CHECK_MS)
        clock_sleep_ms(pause_ms < CANCEL_CHECK_MS ? (int)pause_ms : CANCEL_CHECK_MS);
    return true;
}

bool object_store_repeats(struct object_store *store, struct object_attempts *attempts, int *err,
                          struct strbuf *error) {
    if (*err != OE_AGAIN) return false;

    *err = OE_CLOSED;
    bool goes_on = store->retry ? store->retry->wait(store->retry, strbuf_str(error), attempts->least_wait_ms)
                                : back_off(store, attempts);
    if (object_store_check_cancelled(store, error) || !goes_on) return false;

    strbuf_reset(error);
    return true;
}

/* name: NULL if the call has none. */
static int begin_call(struct object_store *store, const char *name, struct strbuf *error) {
    strbuf_reset(error);
    if (name && !object_name_is_valid(name))
        return object_fail(error, OE_INVALID, "the name of an object is too long, or not valid");
    return object_store_check_cancelled(store, error);
}

/* The body of a call that is nothing but attempts. */
#define RETURN_REPEATED(store, name, error, attempt)                                                         \
    do {                                                                                                     \
        struct object_attempts attempts = {0};                                                               \
        int err = begin_call(store, name, error);                                                            \
        if (err) return err;                                                                                 \
        do err = (attempt);                                                                                  \
        while (object_store_repeats(store, &attempts, &err, error));                                         \
        return err;                                                                                          \
    } while (0)

/* ---- writing ---- */

int object_store_prepare(struct object_store *store, struct strbuf *error) {
    RETURN_REPEATED(store, NULL, error, store->ops->prepare(store, error));
}

int object_store_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    RETURN_REPEATED(store, name, error, store->ops->check_free(store, name, error));
}

/* 0: the store has these bytes under the object's name. OE_EXISTS: it has others. */
static int compare_stored(struct object_store *store, const struct object *object, struct strbuf *error) {
    int64_t size;
    int err = object_store_size(store, object->name, &size, error);
    if (err) return err;
    if (size != (int64_t)object->len) return OE_EXISTS;

    char *stored = malloc(2 * (size_t)COMPARED_BYTES);
    if (!stored) return object_fail(error, OE_AGAIN, "there is no memory to compare %s", object->name);

    for (size_t at = 0; !err && at < object->len; at += COMPARED_BYTES) {
        size_t len = object->len - at < COMPARED_BYTES ? object->len - at : COMPARED_BYTES;
        const void *ours;
        err = object_store_get(store, object->name, (int64_t)at, stored, len, error);
        if (!err) err = object_read(object, at, len, stored + COMPARED_BYTES, &ours, error);
        if (!err && memcmp(stored, ours, len) != 0) err = OE_EXISTS;
    }
    free(stored);
    return err;
}

/* An object that is there may be this very one, if the answer to an earlier attempt was lost. */
static int try_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    int err = store->ops->put(store, object, error);
    if (err != OE_EXISTS) return err;

    struct strbuf why;
    strbuf_init(&why, LINE_MAX_BYTES);
    err = compare_stored(store, object, &why);
    if (err == OE_NOTFOUND || err == OE_SHORT) err = OE_AGAIN; /* it has been deleted meanwhile */
    if (err != OE_EXISTS) object_fail(error, err, "%s", strbuf_str(&why));
    strbuf_free(&why);
    return err;
}

int object_store_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    RETURN_REPEATED(store, object->name, error, try_put(store, object, error));
}

int64_t object_store_stalled_ms(const struct object_store *store) {
    return store->puts_running ? clock_mono_ms() - store->advanced_ms : 0;
}

int object_store_delete_unless_locked(struct object_store *store, const char *name, struct strbuf *error) {
    RETURN_REPEATED(store, name, error, store->ops->delete (store, name, error));
}

int object_store_delete(struct object_store *store, const char *name, struct strbuf *error) {
    int err = object_store_delete_unless_locked(store, name, error);
    return err == OE_EXISTS ? OE_INVALID : err;
}

const char *object_store_delete_warning(struct object_store *store) {
    if (!atomic_load(&store->keeps_versions)) return NULL;
    return "the bucket has versioning or Object Lock, so deleted objects are only hidden by delete markers "
           "and still take space: add a lifecycle rule that expires noncurrent versions";
}

const char *object_store_put_warning(struct object_store *store) {
    if (!atomic_load(&store->lacks_conditions)) return NULL;
    return "the server does not support If-None-Match, so of two simultaneous writes of one name, one can be "
           "lost: use a server that supports it";
}

const char *object_store_lifecycle_warning(struct object_store *store) {
    enum lifecycle_harm harm = store->ops->ask_harm ? store->ops->ask_harm(store) : HARMS_NONE;
    if (harm == HARMS_NONE) return NULL;
    if (harm == HARMS_SOME_NAMES)
        return "a lifecycle rule of the bucket deletes or archives current objects with certain names under "
               "this "
               "prefix: check that it matches none of ottla's, or give ottla a prefix that no rule covers";
    return "a lifecycle rule of the bucket deletes or archives current objects under this prefix, so records "
           "will be lost or unreadable: let it expire only noncurrent versions, or limit it to other "
           "prefixes";
}

int object_store_clean(struct object_store *store, int64_t before_ms, object_filter *is_own,
                       struct strbuf *error) {
    RETURN_REPEATED(store, NULL, error, store->ops->clean(store, before_ms, is_own, error));
}

/* ---- reading ---- */

bool object_store_now(const struct object_store *store, int64_t *now_ms) {
    int64_t base_ms = atomic_load(&store->clock_base_ms);
    if (base_ms) *now_ms = base_ms + clock_mono_ms();
    return base_ms != 0;
}

int object_store_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error) {
    RETURN_REPEATED(store, name, error, store->ops->size(store, name, size, error));
}

/* HTTP has no empty range. */
static int get_nothing(struct object_store *store, const char *name, int64_t at, struct strbuf *error) {
    int64_t size;
    int err = object_store_size(store, name, &size, error);
    if (err || at <= size) return err;
    return object_fail(error, OE_SHORT, "%s has fewer than %" PRId64 " bytes", name, at);
}

int object_store_get(struct object_store *store, const char *name, int64_t at, void *to, size_t len,
                     struct strbuf *error) {
    if (at < 0 || len > (uint64_t)(INT64_MAX - at))
        return object_fail(error, OE_INVALID, "no object has %zu bytes at the position %" PRId64, len, at);
    if (!len) return get_nothing(store, name, at, error);

    struct object_range range = {at, to, len};
    RETURN_REPEATED(store, name, error, store->ops->get(store, name, &range, error));
}

int object_store_get_all(struct object_store *store, const char *name, struct strbuf *content,
                         struct strbuf *error) {
    RETURN_REPEATED(store, name, error, store->ops->get_all(store, name, content, error));
}

void object_page_empty(struct object_page *page) {
    vec_each (entry, &page->entries) free((char *)entry->name);
    vec_free(&page->entries);
    free(page->next_token);
    page->next_token = NULL;
}

static int try_page(struct object_store *store, struct object_page *page, struct strbuf *error) {
    object_page_empty(page);
    return store->ops->list(store, page, error);
}

static int read_page(struct object_store *store, struct object_page *page, struct strbuf *error) {
    RETURN_REPEATED(store, NULL, error, try_page(store, page, error));
}

static bool is_shown(const struct object_entry *entry) {
    char name[OBJECT_NAME_MAX + 1];
    size_t len = strlen(entry->name) - entry->is_folder;
    if (len > OBJECT_NAME_MAX) return false;

    memcpy(name, entry->name, len);
    name[len] = 0;
    return object_name_is_valid(name);
}

int object_store_list(struct object_store *store, const char *prefix, enum object_depth depth,
                      object_visitor *visit, void *arg, struct strbuf *error) {
    struct object_page page = {prefix, depth};
    char *token = NULL;
    int err;

    do {
        page.token = token;
        err = read_page(store, &page, error);
        for (int i = 0; !err && i < page.entries.n; i++)
            if (is_shown(&page.entries.at[i])) err = visit(arg, &page.entries.at[i]);

        free(token);
        token = page.next_token;
        page.next_token = NULL;
    } while (!err && token);

    free(token);
    object_page_empty(&page);
    return err;
}

void object_store_close(struct object_store *store) {
    if (store) store->ops->close(store);
}
