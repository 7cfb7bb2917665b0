/* The four formats of Confluent's S3 sink. An object holds the values of its records, their keys, or their
 * headers. One owner; errors are those of data/error.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_FORMATS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_FORMATS_H

#include "services/connect/connectors/objects/confluent/avro_file.h"
#include "services/connect/connectors/objects/range.h"
#include "services/connect/interfaces/task.h"

enum record_part { PART_VALUES, PART_KEYS, PART_HEADERS, RECORD_PARTS };
/* In the order of the choices of format.class. */
enum s3_format_kind { S3_FORMAT_JSON, S3_FORMAT_AVRO, S3_FORMAT_BYTES, S3_FORMAT_PARQUET, S3_FORMAT_NONE };

struct s3_format {
    enum record_part part;
    enum s3_format_kind kind;
    const char *extension; /* such as ".keys.json.gz" */

    bool is_gzipped;
    int gzip_level;
    unsigned json_style;
    const char *separator; /* after each record */
    struct avro_file avro;
    const char *parquet_codec;
    struct parquet_shape checked;
};

/* The formats borrow from the configuration and from the problems' arena. A part that is not stored gets
 * S3_FORMAT_NONE. */
void s3_formats_read(struct s3_format formats[RECORD_PARTS], const struct connect_config *config,
                     struct connect_problems *problems);
/* Is all installed that they need? */
void s3_formats_validate(const struct s3_format formats[RECORD_PARTS], struct connect_problems *problems);

/* The format's part of the record, as it is to be written. *out is in the arena. 0 or OE_MALFORMED. */
int s3_format_select(const struct s3_format *format, const struct connect_record *record,
                     struct connect_schemas *pool, struct arena *arena, struct connect_data *out,
                     struct connect_error *error);
/* Appends that part to an object's lines. scratch: for the call. 0 or OE_MALFORMED. */
int s3_format_write(struct s3_format *format, const struct connect_data *data, struct arena *scratch,
                    struct strbuf *out, struct connect_error *error);
/* Replaces the lines, whose schema is object->shape.value, with the bytes to store. It may block. */
int s3_format_finish(const struct s3_format *format, struct range_object *object, struct codec *codec,
                     struct connect_task *task, struct connect_error *error);

#endif
