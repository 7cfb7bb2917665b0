#include "client/state/catalog_rights.h"

#include <stdio.h>

#include "base/prefix.h"

struct catalog_right catalog_right_of(struct kstr key) {
    struct catalog_right right = {CATALOG_ROOT_RESOURCE, KSTR_NULL, KSTR_NULL};
    size_t room = sizeof right.resource - sizeof CATALOG_ROOT_RESOURCE;
    if (key.len <= 0 || (size_t)key.len > room || memchr(key.s, 0, (size_t)key.len)) return right;

    struct kstr schema = kstr_after(key, "schema/"), view = kstr_after(key, "view/"),
                table = kstr_after(key, "table/");
    if (schema.len > 0) {
        snprintf(right.resource, sizeof right.resource, CATALOG_ROOT_RESOURCE "%.*s.", schema.len, schema.s);
    } else if (view.len > 0) {
        snprintf(right.resource, sizeof right.resource, CATALOG_ROOT_RESOURCE "%.*s", view.len, view.s);
        right.shadowed_topic = kstr_after(view, "public.");
    } else if (table.len > 0) {
        const char *slash = memchr(table.s, '/', (size_t)table.len);
        right.declared_topic = slash ? (struct kstr){table.s, (int32_t)(slash - table.s)} : table;
    }
    return right;
}
