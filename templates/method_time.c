/* The methods of `datetime`, the only source of times in a template. */
#include "function.h"

static bool time_format(struct render *r, const struct call *c, struct value *ret)
{
    decree_assert(c->self->type == VALUE_TIME && c->n == 1);
    gotime_format(&r->scratch, c->self->u.time, c->args[0].u.s);
    return return_copy(r, strbuf_bytes(&r->scratch), ret);
}

static bool time_unix(struct render *r _unused_, const struct call *c, struct value *ret)
{
    decree_assert(c->self->type == VALUE_TIME && c->n == 0);
    *ret = value_int(c->self->u.time->unix_s);
    return true;
}

/* Variant: an enum gotime_part. */
static bool time_part(struct render *r _unused_, const struct call *c, struct value *ret)
{
    enum gotime_part part = (enum gotime_part)c->variant;

    decree_assert(c->self->type == VALUE_TIME);
    *ret = value_int(gotime_part(c->self->u.time, part));
    if (part == GOTIME_MONTH || part == GOTIME_WEEKDAY) {
        ret->type = part == GOTIME_MONTH ? VALUE_MONTH : VALUE_WEEKDAY;
    }
    return true;
}

const struct function methods_time[] = {
    {"Format", "s", time_format, 0},
    {"Unix", "", time_unix, 0},
    {"Year", "", time_part, GOTIME_YEAR},
    {"Month", "", time_part, GOTIME_MONTH},
    {"Day", "", time_part, GOTIME_DAY},
    {"Hour", "", time_part, GOTIME_HOUR},
    {"Minute", "", time_part, GOTIME_MINUTE},
    {"Second", "", time_part, GOTIME_SECOND},
    {"Weekday", "", time_part, GOTIME_WEEKDAY},
    {"YearDay", "", time_part, GOTIME_YEARDAY},
    {0},
};
