/* Debezium's BinaryDataConverter, for an outbox whose payload is serialized already. Bytes pass as they are.
 * Other records, such as those of transactions, go to a delegate. */
#include <stdlib.h>

#include "base/mem.h"
#include "services/connect/interfaces/converter.h"

#define DELEGATE "delegate.converter.type"

extern const struct connect_converter json_converter;

struct binary_data {
    struct connect_setting json_setting;
    struct connect_config json_config;
    void *json; /* the delegate's instance, or NULL */
};

static const struct connect_key binary_data_keys[] = {
    {DELEGATE, CONNECT_KEY_STRING, 0, NULL, "The converter for values that are not bytes.",
     "org.apache.kafka.connect.json.JsonConverter"},
    {DELEGATE ".schemas.enable", CONNECT_KEY_BOOLEAN, 0, "true", "Whether that converter writes schemas."},
    CONNECT_LACKING_PREFIX(DELEGATE ".", "The delegate takes only schemas.enable."),
    {0},
};

static void stop_binary_data(void *instance) {
    struct binary_data *converter = instance;

    if (converter->json) json_converter.stop(converter->json);
    free(converter);
}

static int start_binary_data(struct connect_task *task, const struct connect_config *config,
                             struct converter_use use, void **instance, struct connect_error *error) {
    struct binary_data *converter = xcalloc(1, sizeof *converter);
    converter->json_setting =
        (struct connect_setting){"schemas.enable", connect_config_text(config, DELEGATE ".schemas.enable")};
    converter->json_config = (struct connect_config){json_converter.plugin.keys, &converter->json_setting, 1};

    int err = 0;
    if (connect_config_has(config, DELEGATE))
        err = json_converter.start(task, &converter->json_config, use, &converter->json, error);
    if (err)
        stop_binary_data(converter);
    else
        *instance = converter;
    return err;
}

static int write_binary_data(void *instance, const char *topic, const struct connect_data *data,
                             struct arena *arena, struct kbytes *out, struct connect_error *error) {
    const struct binary_data *converter = instance;
    const struct connect_value *value = &data->value;

    if (value->type == CONNECT_NULL)
        *out = KBYTES_NULL;
    else if (value->type == CONNECT_BYTES)
        *out = (struct kbytes){(const uint8_t *)(value->text.len ? value->text.s : ""), value->text.len};
    else if (converter->json)
        return json_converter.write(converter->json, topic, data, arena, out, error);
    else
        return connect_fail(error, OE_MALFORMED,
                            "The value is %s, not bytes. Set the converter's " DELEGATE ".",
                            connect_type_name(value->type));
    return 0;
}

static int read_binary_data(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                            struct connect_data *out, struct connect_error *error) {
    *out = (struct connect_data){connect_schema_plain(CONNECT_BYTES, true)};
    if (bytes.len >= 0)
        out->value = (struct connect_value){CONNECT_BYTES,
                                            .text = {bytes.len ? (const char *)bytes.p : "", bytes.len}};
    return 0;
}

const struct connect_converter binary_data_converter = {
    .plugin = {CONNECT_CONVERTER, "io.debezium.converters.BinaryDataConverter",
               "Bytes as they are, and other values as JSON", binary_data_keys},
    .converts_headers = true,
    .start = start_binary_data,
    .write = write_binary_data,
    .read = read_binary_data,
    .stop = stop_binary_data,
};
