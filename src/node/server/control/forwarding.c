/* See forwarding.h. */
#include "node/server/control/forwarding.h"

#include "base/arena.h"
#include "base/err.h"
#include "base/io/net/socket.h"
#include "kafka/wire/api.h"
#include "kafka/wire/reader.h"
#include "kafka/wire/writer.h"
#include "node/server/network/security/principal.h"
#include "records/principal.h"

enum { REQUEST_MAX = 256 << 20, ENVELOPE_ROOM = 4096 };

static struct kbytes bytes_of(struct writer *w, struct arena *a) {
    const uint8_t *copy = w->err ? NULL : arena_memdup(a, w->buf, writer_len(w));
    struct kbytes b = copy ? (struct kbytes){copy, (int32_t)writer_len(w)} : KBYTES_NULL;
    writer_free(w);
    return b;
}

/* DefaultKafkaPrincipalBuilder.serialize: a version and DefaultPrincipalData. */
static struct kbytes write_principal(struct request *r, struct arena *a) {
    struct writer w;
    struct principal who = request_principal(r);
    struct default_principal_data data = {.type = who.type,
                                          .name = who.name,
                                          .token_authenticated = who.by_token,
                                          .scram_authenticated = who.by_scram};
    writer_init(&w, REQUEST_MAX);
    write_i16(&w, 0);
    default_principal_data_encode(&data, &w, 0);
    return bytes_of(&w, a);
}

static struct kbytes write_address(struct request *r, struct arena *a) {
    uint8_t bytes[16];
    size_t n = socket_address_bytes(request_host(r), bytes);
    const uint8_t *copy = n ? arena_memdup(a, bytes, n) : NULL;
    return copy ? (struct kbytes){copy, (int32_t)n} : (struct kbytes){0};
}

void forwarding_begin(struct forwarding *p, struct request *r, int16_t key, int16_t version,
                      struct arena *a) {
    struct kstr id = r->client_id;
    const char *copy = id.len > 0 ? arena_strndup(a, id.s, (size_t)id.len) : NULL;
    if (copy) id.s = copy;
    *p = (struct forwarding){.arena = a, .header = {key, version, r->correlation_id, copy ? id : KSTR("")}};
    p->envelope.client_host_address = write_address(r, a);
    p->envelope.request_principal = write_principal(r, a);
}

bool forwarding_encode_request(struct forwarding *p, const void *in, int32_t most) {
    int16_t key = p->header.request_api_key, version = p->header.request_api_version;
    struct writer w;
    writer_init(&w, most > 2 * ENVELOPE_ROOM ? (size_t)(most - ENVELOPE_ROOM) : REQUEST_MAX);
    request_header_encode(&p->header, &w, api_request_header_version(key, version));
    int err = api_find(key)->request->encode(in, &w, version);
    if (err && !w.err) w.err = err;
    p->envelope.request_data = bytes_of(&w, p->arena);
    return p->envelope.request_data.len > 0;
}

int forwarding_decode_response(struct forwarding *p, struct kbytes answer, void *out) {
    int16_t key = p->header.request_api_key, version = p->header.request_api_version;
    const uint8_t *copy = answer.len > 0 ? arena_memdup(p->arena, answer.p, (size_t)answer.len) : NULL;
    struct response_header h;
    if (!copy) return OE_MALFORMED;
    struct reader in = reader_of(copy, (size_t)answer.len);
    int err = response_header_decode(&h, &in, api_response_header_version(key, version), p->arena);
    if (!err && h.correlation_id != p->header.correlation_id) err = OE_MALFORMED;
    return err ? err : api_find(key)->response->decode(out, &in, version, p->arena);
}
