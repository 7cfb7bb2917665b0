#include "base/http/framing.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct headers {
    const char *length; /* the first Content-Length */
    struct http_framing framing;
};

static enum MHD_Result read_header(void *arg, enum MHD_ValueKind kind, const char *name, const char *value) {
    struct headers *h = arg;
    if (!value) value = "";

    if (name[strcspn(name, " \t")]) {
        h->framing.wrong = "the name of a header may have no spaces";
    } else if (!strcasecmp(name, "Content-Length")) {
        if (h->length && strcmp(h->length, value) != 0) h->framing.wrong = "Content-Length has two values";
        if (!h->length) h->length = value;
    } else if (!strcasecmp(name, "Transfer-Encoding")) {
        if (h->framing.is_chunked || strcasecmp(value, "chunked") != 0)
            h->framing.wrong = "the only Transfer-Encoding that is supported is chunked";
        h->framing.is_chunked = true;
    }
    return MHD_YES;
}

struct http_framing http_framing_of(const struct microhttpd *l, struct MHD_Connection *c,
                                    const char *version) {
    struct headers h = {0};
    l->get_connection_values(c, MHD_HEADER_KIND, read_header, &h);

    /* The HTTP server has refused a length that is not a number. */
    if (h.length && !h.framing.is_chunked) h.framing.length = strtoull(h.length, NULL, 10);
    h.framing.is_last = h.framing.is_chunked && (h.length || !strcmp(version, MHD_HTTP_VERSION_1_0));
    return h.framing;
}
