/* Values as plain text, for headers and for StringConverter. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_TEXT_H
#define OTTLA_SERVICES_CONNECT_DATA_TEXT_H

#include "base/strbuf.h"
#include "services/connect/data/value.h"

/* In both, a string is as it is, bytes are base64, a decimal is its digits, and a time is ISO 8601. */
enum connect_text_style {
    CONNECT_TEXT_HEADER, /* Kafka's Values.convertToString: {"id":1,"tags":["a","b"]} */
    CONNECT_TEXT_JAVA,   /* toString: Struct{id=1,tags=[a, b]} */
};

/* Appends it; the caller checks strbuf_ok. */
void connect_text_write(const struct connect_data *data, enum connect_text_style style, struct strbuf *out);

/* Guesses a header's type, as Values.parseString does. But that loses text: "007" becomes 7, and "12:30" 12.
 * Here whatever would not be written in the same way again stays a string. *out borrows from the text and
 * the arena. `scratch` is overwritten. */
void connect_text_read(struct kstr text, struct connect_schemas *pool, struct arena *arena,
                       struct strbuf *scratch, struct connect_data *out);

#endif
