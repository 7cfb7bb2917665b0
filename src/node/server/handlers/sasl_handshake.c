/* SaslHandshake: the beginning of a login (server/network/login); else an error, as in KafkaApis. */
#include "node/server/handlers/handlers.h"

#include "api/sasl_handshake.h"
#include "node/server/network/security/login.h"

void handle_sasl_handshake(struct request *r, const struct sasl_handshake_request *in) {
    if (login_handshake(r, in)) return;
    struct sasl_handshake_response *out = request_alloc(r, sizeof *out);
    sasl_handshake_response_init(out);
    out->error_code = KERR_ILLEGAL_SASL_STATE;
    request_finish(r, out);
}
