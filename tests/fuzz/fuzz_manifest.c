/* The entries of a directory's manifest: whatever is read is written and read again unchanged. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "fuzz.h"
#include "node/storage/directory/manifest.h"

static void check_round_trip(const struct manifest_entry *entry) {
    struct strbuf content;
    manifest_begin(&content);
    size_t header = content.len;
    manifest_add(&content, entry);

    struct manifest_entry again;
    struct manifest written = {.bytes = (uint8_t *)content.s, .size = content.len, .at = header};
    ASSERT(manifest_next(&written, &again) && written.at == written.size);
    ASSERT(!strcmp(again.name, entry->name) && uuid_equal(&again.topic_id, &entry->topic_id));
    ASSERT(again.start == entry->start && again.end == entry->end && again.lacks_files == entry->lacks_files);
    strbuf_free(&content);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (!size) return 0;

    struct manifest manifest = {.bytes = memcpy(xmalloc(size), data, size), .size = size};
    for (struct manifest_entry entry; manifest_next(&manifest, &entry);) {
        ASSERT(manifest.at <= size);
        check_round_trip(&entry);
    }
    manifest_free(&manifest);
    return 0;
}
