/* What a server sends in PostgreSQL's protocol. Each function appends to a buffer, and the caller checks
 * strbuf_ok. Pure. */
#ifndef OTTLA_SERVICES_SQL_WIRE_REPLY_H
#define OTTLA_SERVICES_SQL_WIRE_REPLY_H

#include "services/sql/wire/message.h"

/* The letters. */
enum sql_reply_kind {
    SQL_REPLY_AUTHENTICATION = 'R',
    SQL_REPLY_BACKEND_KEY = 'K',
    SQL_REPLY_BIND_COMPLETE = '2',
    SQL_REPLY_CLOSE_COMPLETE = '3',
    SQL_REPLY_COMMAND_COMPLETE = 'C',
    SQL_REPLY_COPY_DATA = 'd',
    SQL_REPLY_COPY_DONE = 'c',
    SQL_REPLY_COPY_IN = 'G',
    SQL_REPLY_COPY_OUT = 'H',
    SQL_REPLY_DATA_ROW = 'D',
    SQL_REPLY_EMPTY_QUERY = 'I',
    SQL_REPLY_ERROR = 'E',
    SQL_REPLY_NEGOTIATE_VERSION = 'v',
    SQL_REPLY_NO_DATA = 'n',
    SQL_REPLY_NOTICE = 'N',
    SQL_REPLY_PARAMETER_DESCRIPTION = 't',
    SQL_REPLY_PARAMETER_STATUS = 'S',
    SQL_REPLY_PARSE_COMPLETE = '1',
    SQL_REPLY_PORTAL_SUSPENDED = 's',
    SQL_REPLY_READY = 'Z',
    SQL_REPLY_ROW_DESCRIPTION = 'T',
};

enum sql_authentication {
    SQL_AUTHENTICATION_OK = 0,
    SQL_AUTHENTICATION_PASSWORD = 3,
    SQL_AUTHENTICATION_SASL = 10,
    SQL_AUTHENTICATION_SASL_CONTINUE = 11,
    SQL_AUTHENTICATION_SASL_FINAL = 12,
};

/* ---- pieces ---- */

/* Begins a message. Pass the result to sql_reply_end, which fills in the length. */
size_t sql_reply_begin(struct strbuf *out, char kind);
void sql_reply_end(struct strbuf *out, size_t start);
void sql_reply_add_u32(struct strbuf *out, uint32_t number);
void sql_reply_add_text(struct strbuf *out, const char *text); /* with its NUL */

/* ---- whole messages ---- */

void sql_reply_bytes(struct strbuf *out, char kind, struct kstr body);
static inline void sql_reply_empty(struct strbuf *out, char kind) { sql_reply_bytes(out, kind, KSTR("")); }

void sql_reply_authentication(struct strbuf *out, enum sql_authentication step, struct kstr data);
void sql_reply_negotiate_version(struct strbuf *out, const struct sql_startup *startup);
void sql_reply_backend_key(struct strbuf *out, struct sql_cancel_key key);
void sql_reply_parameter_status(struct strbuf *out, const char *name, const char *value);

/* An ErrorResponse if the severity is "ERROR" or "FATAL", otherwise a NoticeResponse. text: what the error's
 * location is a byte of; NULL: no position is sent. */
void sql_reply_error(struct strbuf *out, const char *severity, const struct sql_error *error,
                     const char *text);

void sql_reply_parameter_description(struct strbuf *out, const uint32_t *types, int n);
/* RowDescription, or NoData. */
void sql_reply_description(struct strbuf *out, const struct sql_description *rows);
void sql_reply_row(struct strbuf *out, const struct sql_description *rows, const struct sql_value *values,
                   const struct sql_context *context);
void sql_reply_copy(struct strbuf *out, bool to_client, enum sql_format format, int columns_n);

#endif
