/* What all stores share: the rule for names, and the repeating of attempts. */
#include "base/io/objects/store.h"

#include <string.h>

#include "base/err.h"
#include "base/io/objects/backend.h"
#include "base/utf8.h"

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

static int repeat(struct object_store *store, object_attempt *attempt, const struct object *object,
                  struct strbuf *error) {
    if (!object_name_is_valid(object->name)) {
        strbuf_adds(error, "the name of an object is too long, or not valid");
        return OE_INVALID;
    }
    if (object->len > OBJECT_SIZE_MAX) {
        strbuf_addf(error, "%s is larger than %d MiB", object->name, OBJECT_SIZE_MAX >> 20);
        return OE_INVALID;
    }

    for (;;) {
        int wait_ms = 0;
        int err = attempt(store, object, &wait_ms, error);
        if (err != OE_AGAIN) return err;

        if (!store->retry->wait(store->retry, strbuf_str(error), wait_ms)) return OE_CLOSED;
        strbuf_reset(error);
    }
}

int object_store_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    return repeat(store, store->ops->check_free, &(struct object){name}, error);
}

int object_store_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    return repeat(store, store->ops->put, object, error);
}

void object_store_close(struct object_store *store) {
    if (store) store->ops->close(store);
}
