/* A diagnostic in the answer of a host. The host knows only the place of a mistake, and the command
 * has the file, so the place needs fields of its own:
 *
 *     {"path": "web/templates/a", "line": 3, "kind": "missing field", "subject": "prot",
 *      "cause": "this prints <no value>: /web has no field prot", "remedy": "did you mean port?"}
 */
#ifndef DECREE_FLEET_DIAGNOSTIC_RECORD_H
#define DECREE_FLEET_DIAGNOSTIC_RECORD_H

#include "diagnostic.h"
#include "fleet_json.h"

/* Returns the record, which the caller owns; or JSON's null if the diagnostic has no line. */
json_t *diagnostic_record_write(const struct diagnostic *d);
/* Returns the diagnostic, with its texts in the arena. Without a valid record, it has no place, and
 * `whole_text` is its cause. Long texts are cut, since a stolen host may write anything. */
struct diagnostic diagnostic_record_read(
    struct arena *a, const json_t *record, const char *whole_text);

#endif
