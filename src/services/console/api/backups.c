/* The last backup to each place, as `ottla backup create` has noted it in the cluster. The web process never
 * opens such a place: whoever may write the notes has chosen its URL. */
#include "base/io/clock.h"
#include "client/backup/latest.h"
#include "services/console/api/rights.h"
#include "services/console/routes.h"

void api_backups(struct web_request *q) {
    if (!(allowed_operations(&q->admin, ACL_TOPIC, KSTR(LATEST_BACKUP_TOPIC)) & 1 << ACL_READ)) {
        web_refuse(q, 403, 0, "You need the Read permission on " LATEST_BACKUP_TOPIC ".");
        return;
    }

    struct latest_backups backups;
    int16_t code = latest_backups_read(&q->admin, NULL, NULL, &backups);
    if (code) {
        web_refuse_kafka(q, LATEST_BACKUP_TOPIC, code, KSTR_NULL);
        return;
    }

    struct json *j = &q->json;
    int64_t now_ms = clock_wall_ms();
    json_open(j, '[');
    for (const struct latest_backup *backup = backups.at; backup < backups.at + backups.n; backup++) {
        json_open(j, '{');
        json_text(j, "url", backup->url);
        json_int(j, "time_ms", backup->time_ms);
        json_int(j, "age_ms", now_ms - backup->time_ms);
        json_close(j, '}');
    }
    json_close(j, ']');
}
