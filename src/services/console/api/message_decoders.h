/* Turns keys and values into JSON, as a request's key_decoder and value_decoder say:
 *
 *   auto (the default)   by the schema that they name, if any; in __consumer_offsets as consumer_offsets
 *   schema               the same, but it is a fault to name none
 *   text, json           not at all: the bytes are readable as they are
 *   hex                  a string of hexadecimal digits
 *   int16, int32, int64, uint32, uint64, float, double   big-endian, as Kafka's serializers write them
 *   consumer_offsets     the records of the group coordinator
 *
 * It is used on the request's worker, and may be freed on any thread. */
#ifndef OTTLA_SERVICES_CONSOLE_API_MESSAGE_DECODERS_H
#define OTTLA_SERVICES_CONSOLE_API_MESSAGE_DECODERS_H

#include "services/http/request.h"
#include "services/rest/decoding.h"

struct message_decoders {
    struct decoding schemas;
    const struct message_decoder *chosen[2]; /* by is_key */
    struct strbuf json[2];
};

/* The topic is the route's first argument. Free them in any case. false: an error answer is set. */
bool message_decoders_init(struct message_decoders *decoders, struct web_request *q);
void message_decoders_free(struct message_decoders *decoders);

/* The result borrows from the decoders, until the next call for the same part. */
void message_decode(struct message_decoders *decoders, const struct record *r, bool is_key,
                    struct decoded *out);

#endif
