#include "alarms.h"

/* The position of an alarm in the list, or the position at which it would be inserted. */
static size_t place(const struct alarms *a, uint64_t member, enum store_alarm_type type)
{
    size_t i = 0;

    decree_assert(a->n <= ALARMS_MAX);
    while (i < a->n &&
        (a->list[i].member < member || (a->list[i].member == member && a->list[i].type < type))) {
        i++;
    }
    return i;
}

const struct store_alarm *alarms_find(
    const struct alarms *a, uint64_t member, enum store_alarm_type type)
{
    size_t i = place(a, member, type);

    decree_assert(i == a->n || a->list[i].member >= member);
    return i < a->n && a->list[i].member == member && a->list[i].type == type ? &a->list[i] : NULL;
}

size_t alarms_count(const struct alarms *a, enum store_alarm_type type)
{
    size_t n = 0;

    decree_assert(a->n <= ALARMS_MAX);
    for (size_t i = 0; i < a->n; i++) {
        n += a->list[i].type == type;
    }
    return n;
}

int alarms_raise(struct alarms *a, struct store_alarm alarm)
{
    size_t i = place(a, alarm.member, alarm.type);

    decree_assert(alarm.type > STORE_ALARM_NONE && alarm.type < STORE_ALARM_TYPE_END);
    if (alarms_find(a, alarm.member, alarm.type) != NULL) {
        return 0;
    }
    if (a->n == ALARMS_MAX) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    memmove(&a->list[i + 1], &a->list[i], (a->n - i) * sizeof(a->list[0]));
    a->list[i] = alarm;
    a->n++;
    return 0;
}

bool alarms_clear(struct alarms *a, uint64_t member, enum store_alarm_type type)
{
    size_t i = place(a, member, type);

    if (alarms_find(a, member, type) == NULL) {
        return false;
    }
    decree_assert(i < a->n);
    a->n--;
    memmove(&a->list[i], &a->list[i + 1], (a->n - i) * sizeof(a->list[0]));
    return true;
}

size_t alarms_select(
    const struct alarms *a, enum store_alarm_type type, struct store_alarm ret[ALARMS_MAX])
{
    size_t n = 0;

    decree_assert(a->n <= ALARMS_MAX);
    for (size_t i = 0; i < a->n; i++) {
        if (type == STORE_ALARM_NONE || a->list[i].type == type) {
            ret[n++] = a->list[i];
        }
    }
    return n;
}

const char *alarm_text(enum store_alarm_type type)
{
    static const char *const texts[] = {"NONE", "NOSPACE", "CORRUPT"};

    _Static_assert(ARRAY_SIZE(texts) == STORE_ALARM_TYPE_END, "a text for each alarm");
    decree_assert(type < STORE_ALARM_TYPE_END);
    return texts[type];
}

void alarm_describe(struct wire *w, struct store_alarm *alarm)
{
    wire_u64(w, &alarm->member);
    wire_below(w, &alarm->type, STORE_ALARM_TYPE_END);
    wire_require(w, alarm->type != STORE_ALARM_NONE);
    wire_bool(w, &alarm->own);
    decree_assert(!w->reads || alarm->type < STORE_ALARM_TYPE_END);
}

/* Reading sorts the alarms, and refuses an alarm that comes twice. */
static void describe_alarms(struct wire *w, void *object)
{
    struct alarms *a = object;
    uint64_t n = a->n;

    wire_varint(w, &n);
    wire_require(w, n <= ALARMS_MAX);
    for (size_t i = 0; i < n && !w->d.bad; i++) {
        struct store_alarm alarm = w->reads ? (struct store_alarm){0} : a->list[i];

        alarm_describe(w, &alarm);
        if (w->reads && !w->d.bad) {
            (void)alarms_raise(a, alarm);
        }
    }
    decree_assert(a->n <= n);
    wire_require(w, a->n == n);
}

void alarms_encode(const struct alarms *a, struct strbuf *out)
{
    decree_assert(a->n <= ALARMS_MAX); /* alarms_decode refuses more */
    wire_append(describe_alarms, a, out);
}

int alarms_decode(struct bytes b, struct alarms *ret)
{
    decree_assert(b.data != NULL || b.len == 0);
    return wire_decode(describe_alarms, b, NULL, ret, sizeof(*ret));
}
