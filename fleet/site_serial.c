/* After a restore, a new serial must exceed the serials of all versions that the store has lost.
 * Running hosts report their serials, so these are known. For absent hosts, the serial relies on
 * the clock of the command. */
#include "site_serial.h"

/* A host may report any serial, and must not use up the numbers. So a reported serial is cut to
 * this limit, which no clock reaches. */
#define HELD_NUMBER_MAX (INT64_C(1) << 52)

struct site_serial site_serial_read(const json_t *json)
{
    return (struct site_serial){field_count(json, "serial"), field_count(json, "origin")};
}

json_t *site_serial_json(struct site_serial serial)
{
    return json_pack(
        "{s:I, s:I}", "serial", (json_int_t)serial.number, "origin", (json_int_t)serial.origin);
}

bool site_serial_is_older(struct site_serial stored, struct site_serial own)
{
    const bool is_of_other_cluster = stored.origin != 0 && stored.origin != own.origin;

    return !is_of_other_cluster && stored.number < own.number;
}

struct site_serial site_serial_next(struct site_serial stored, int64_t held_number, int64_t now_ms)
{
    const int64_t held = MIN(held_number, HELD_NUMBER_MAX);
    const int64_t known = MAX(stored.number, held);
    const int64_t number = MAX(now_ms, known + 1);

    return (struct site_serial){number, stored.origin != 0 ? stored.origin : number};
}
