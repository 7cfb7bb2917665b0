#include "services/connect/connectors/output/fine_times.h"

#include <inttypes.h>

static bool has_finer_time(struct connect_data data, int32_t unit) {
    if (!data.schema || !data.schema->has_times) return false;
    if (!connect_type_has_items(data.value.type)) return data.value.extra_nanos % unit != 0;

    for (int32_t i = 0; i < data.value.n; i++)
        if (has_finer_time(connect_data_item(&data, i), unit)) return true;
    return false;
}

void output_warn_of_fine_time(struct connect_task *task, const struct connect_record *record,
                              enum output_time_unit unit, bool *has_warned) {
    if (*has_warned || !(has_finer_time(record->key, unit) || has_finer_time(record->value, unit))) return;

    *has_warned = true;
    task->warn(task,
               "The format holds only %s, so times lose their finer digits. One such record is in %s-%d at "
               "offset %" PRId64 ". To keep them, make the field a string with the transformation Cast.",
               unit == OUTPUT_MICROSECONDS ? "microseconds" : "milliseconds", record->origin.topic,
               record->origin.partition, record->origin.offset);
}
