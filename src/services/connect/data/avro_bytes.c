#include "services/connect/data/avro_bytes.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "data/formats/avro/logical.h"

enum { UUID_BYTES = 16, DURATION_BYTES = 12 };

static bool print_uuid(const uint8_t *bytes, size_t len, struct strbuf *out) {
    if (len != UUID_BYTES) return false;

    for (size_t i = 0; i < len; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) strbuf_adds(out, "-");
        strbuf_addf(out, "%02x", bytes[i]);
    }
    return true;
}

static uint32_t get_little_endian(const uint8_t *bytes) { return __builtin_bswap32(get_u32(bytes)); }

static bool print_duration(const uint8_t *bytes, size_t len, struct strbuf *out) {
    if (len != DURATION_BYTES) return false;

    uint32_t months = get_little_endian(bytes), days = get_little_endian(bytes + 4);
    uint32_t ms = get_little_endian(bytes + 8);
    strbuf_addf(out, "P%" PRIu32 "M%" PRIu32 "DT%" PRIu32 ".%03" PRIu32 "S", months, days, ms / 1000,
                ms % 1000);
    return true;
}

bool connect_avro_bytes_print(const struct connect_schema *schema, struct kstr bytes, struct strbuf *out) {
    static const struct avro_type big_decimal = {.logical = LOGICAL_BIG_DECIMAL};
    if (!schema || bytes.len <= 0) return false;

    const uint8_t *at = (const uint8_t *)bytes.s;
    size_t len = (size_t)bytes.len;
    switch (schema->logical) {
    case CONNECT_AS_AVRO_DECIMAL: return logical_show_bytes(&big_decimal, at, len, out);
    case CONNECT_AS_AVRO_UUID: return print_uuid(at, len, out);
    case CONNECT_AS_AVRO_DURATION: return print_duration(at, len, out);
    default: return false;
    }
}
