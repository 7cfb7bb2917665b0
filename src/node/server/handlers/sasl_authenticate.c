/* SaslAuthenticate: a step of a login (server/network/login); else an error, as in KafkaApis. */
#include "node/server/handlers/handlers.h"

#include "api/sasl_authenticate.h"
#include "node/server/network/security/login.h"

void handle_sasl_authenticate(struct request *r, const struct sasl_authenticate_request *in) {
    if (login_authenticate(r, in)) return;
    struct sasl_authenticate_response *out = request_alloc(r, sizeof *out);
    sasl_authenticate_response_init(out);
    out->error_code = KERR_ILLEGAL_SASL_STATE;
    out->error_message = KSTR("SaslAuthenticate request received after successful authentication");
    request_finish(r, out);
}
