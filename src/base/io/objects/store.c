/* What all stores share: the rule for names, and the repeating of attempts. */
#include "base/io/objects/store.h"

#include <string.h>

#include "base/err.h"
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

int object_store_put(struct object_store *store, const struct object *object, enum object_put_mode mode,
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
        int err = store->ops->put(store, object, mode, &wait_ms, error);
        if (err != OE_AGAIN) return err;

        if (!store->retry->wait(store->retry, strbuf_str(error), wait_ms)) return OE_CLOSED;
        strbuf_reset(error);
    }
}

void object_store_close(struct object_store *store) {
    if (store) store->ops->close(store);
}
