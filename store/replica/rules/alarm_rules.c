/* Raises, obeys and clears alarms.
 *
 * NOSPACE: a member whose quota is reached raises the alarm for itself, whether it refused a write
 * or applied writes that another member had accepted. It clears the alarm when there is room again.
 * If it dies before that, the leader clears the alarm; the member raises it again if it is still
 * full. While the alarm is active, all members refuse writes, as in etcd, and the leader compacts
 * history (auto_compaction.c). An alarm from a client stays until a client clears it.
 * A full relay raises no alarm, and refuses only the writes of its own clients.
 *
 * CORRUPT: consistency_check.c raises the alarm if members differ, and an operator clears it. While
 * it is active, no entry changes keys or leases. This is decided where entries are applied, so all
 * members decide alike. The named member hands over leadership whenever it has it. It may still be
 * elected: perhaps only its log has an entry that the others need, and without it the cluster would
 * stand still. */
#include "alarm_rules.h"

#include "calls.h"
#include "proposals.h"
#include "relays.h"

/* This member's own quota. */
struct alarm_rules {
    bool full;             /* the quota was reached */
    size_t wanted;         /* size of the refused write; writes are accepted again when it fits */
    unsigned ticks;        /* wait before the next proposal of the alarm */
    unsigned silent_ticks; /* leader: so long a member with a NOSPACE alarm has had no link */
};

/* A relay with wrong data stops only itself (links_is_learner). */
static bool is_cluster_corrupt(const struct store *s)
{
    for (size_t i = 0; i < s->alarms.n; i++) {
        const struct store_alarm *a = &s->alarms.list[i];

        if (a->type == STORE_ALARM_CORRUPT && !relays_include(s, a->member)) {
            return true;
        }
    }
    return false;
}

bool store_alarm_is_active(struct store *s, enum store_alarm_type type)
{
    decree_assert(type > STORE_ALARM_NONE && type < STORE_ALARM_TYPE_END);
    return type == STORE_ALARM_CORRUPT ? is_cluster_corrupt(s) || replica_is_suspect(s, s->id)
                                       : alarms_count(&s->alarms, type) != 0;
}

/* ---- proposals ---- */

static void propose(struct store *s, enum store_alarm_action action, struct store_alarm alarm)
{
    decree_assert(action != STORE_ALARM_GET && alarm.type != STORE_ALARM_NONE);
    proposals_add_own(
        s, &(struct entry){.type = ENTRY_ALARM, .alarm = {.action = action, .alarm = alarm}});
}

void alarm_rules_raise_corrupt(struct store *s, uint64_t member)
{
    decree_assert(s->state == REPLICA_RUNNING);
    if (!replica_is_suspect(s, member)) {
        propose(s, STORE_ALARM_ACTIVATE,
            (struct store_alarm){.member = member, .type = STORE_ALARM_CORRUPT});
    }
}

/* ---- entries ---- */

/* After a restart, the log tells of alarms that may be long gone. */
static void say(const struct store *s, const struct store_alarm *alarm, bool raised)
{
    bool is_old = s->applied < s->recovered;

    decree_assert(alarm->type != STORE_ALARM_NONE);
    log_at(!raised   ? LOG_LEVEL_INFO
            : is_old ? LOG_LEVEL_WARN
                     : LOG_LEVEL_ERROR,
        "alarm %s %s %s%s member=%016" PRIx64, alarm_text(alarm->type), is_old ? "was" : "is",
        raised ? "raised" : "cleared", is_old ? " before this start" : "", alarm->member);
}

int alarm_rules_apply(struct store *s, const struct entry *e, struct store_alarm_reply *ret)
{
    const struct store_alarm *alarm = &e->alarm.alarm;
    bool active = alarms_find(&s->alarms, alarm->member, alarm->type) != NULL;
    int err = 0;

    decree_assert(e->type == ENTRY_ALARM && e->alarm.action != STORE_ALARM_GET);
    *ret = (struct store_alarm_reply){.list = alarm, .n = 1};
    if (e->alarm.action == STORE_ALARM_ACTIVATE) {
        err = alarms_raise(&s->alarms, *alarm);
    } else if (!alarms_clear(&s->alarms, alarm->member, alarm->type)) {
        ret->n = 0;
    }
    if (active != (alarms_find(&s->alarms, alarm->member, alarm->type) != NULL)) {
        say(s, alarm, !active);
    }
    return err;
}

void alarm_rules_members_changed(struct store *s)
{
    decree_assert(!s->members_assumed);
    for (size_t i = s->alarms.n; i > 0; i--) {
        struct store_alarm alarm = s->alarms.list[i - 1];

        if (alarm.member != 0 && members_find(&s->members, alarm.member) == NULL) {
            (void)alarms_clear(&s->alarms, alarm.member, alarm.type);
            say(s, &alarm, false);
        }
    }
}

bool alarm_rules_stop(const struct store *s, enum entry_type type)
{
    decree_assert(type >= ENTRY_PUT && type < ENTRY_TYPE_END);
    switch (type) {
    case ENTRY_PUT:
    case ENTRY_DELETE:
    case ENTRY_TXN:
    case ENTRY_COMPACT:
    case ENTRY_RAISE:
    case ENTRY_LEASE_GRANT:
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_DROP:
    case ENTRY_LEASE_EXPIRE:
        return is_cluster_corrupt(s);
    case ENTRY_PUBLISH:
    case ENTRY_ALARM:
    case ENTRY_AUTH: /* an operator must be able to shut somebody out */
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_FORMAT_2:
    case ENTRY_TYPE_END:
        break;
    }
    return false;
}

/* ---- space ---- */

static uint64_t used_bytes(const struct store *s)
{
    decree_assert(calls_payload_bytes(s) <= PROPOSALS_BYTES_MAX);
    return mvcc_bytes(s->mvcc) + calls_payload_bytes(s);
}

/* Is there a NOSPACE alarm from another member or a client? This member does not need its own alarm
 * to know its quota. */
static bool told_no_space(const struct store *s)
{
    const struct store_alarm *own = alarms_find(&s->alarms, s->id, STORE_ALARM_NOSPACE);

    decree_assert(!s->alarm_rules->full);
    return alarms_count(&s->alarms, STORE_ALARM_NOSPACE) > (own != NULL ? own->own : 0u);
}

static void note_space(struct store *s)
{
    struct alarm_rules *x = s->alarm_rules;

    decree_assert(x->ticks <= s->o.election_ticks);
    if (x->full && used_bytes(s) + x->wanted <= s->o.quota_bytes) {
        x->full = false;
        x->ticks = 0;
        log_info("the keyspace is below its quota again, and writes are accepted bytes=%" PRIu64
                 " quota=%" PRIu64,
            used_bytes(s), s->o.quota_bytes);
    }
}

static void become_full(struct store *s, size_t wanted)
{
    decree_assert(!s->alarm_rules->full && used_bytes(s) + wanted > s->o.quota_bytes);
    log_error("the keyspace has reached its quota: all members refuse writes, and the leader "
              "compacts history until there is room. If the alarm NOSPACE stays, delete keys with "
              "decree del and run decree compact, or start all members with a larger "
              "--quota-backend-bytes bytes=%" PRIu64 " quota=%" PRIu64,
        used_bytes(s), s->o.quota_bytes);
    *s->alarm_rules = (struct alarm_rules){.full = true, .wanted = wanted};
}

bool alarm_rules_have_space(struct store *s, size_t bytes)
{
    struct alarm_rules *x = s->alarm_rules;

    decree_assert(bytes != 0);
    note_space(s);
    if (x->full || told_no_space(s)) {
        return false;
    }
    if (used_bytes(s) + bytes <= s->o.quota_bytes) {
        return true;
    }
    become_full(s, bytes);
    return false;
}

/* Raises and clears this member's own NOSPACE alarm. A restart forgets `full`: the alarm is
 * cleared, and the next refused write raises it again. */
static void space_tick(struct store *s)
{
    struct alarm_rules *x = s->alarm_rules;
    const struct store_alarm *alarm = alarms_find(&s->alarms, s->id, STORE_ALARM_NOSPACE);

    decree_assert(s->status.leader != RAFT_NONE); /* without a leader, a proposal is lost */
    note_space(s);
    if (!x->full && mvcc_bytes(s->mvcc) > s->o.quota_bytes) {
        become_full(s, 0);
    }
    if (x->ticks > 0) {
        x->ticks--;
    } else if (x->full && alarm == NULL && !relays_include(s, s->id)) {
        propose(s, STORE_ALARM_ACTIVATE,
            (struct store_alarm){.member = s->id, .type = STORE_ALARM_NOSPACE, .own = 1});
        x->ticks = s->o.election_ticks;
    } else if (!x->full && alarm != NULL && alarm->own) {
        propose(s, STORE_ALARM_DEACTIVATE, *alarm);
        x->ticks = s->o.election_ticks;
    }
}

/* The leader clears the alarm of a dead member: only that member knows its own quota, and all
 * writes would wait for its return. */
static void clear_for_dead(struct store *s)
{
    struct alarm_rules *x = s->alarm_rules;
    const struct store_alarm *dead = NULL;

    decree_assert(replica_leads(s)); /* only the leader has a link to every member */
    for (size_t i = 0; i < s->alarms.n; i++) {
        const struct store_alarm *a = &s->alarms.list[i];

        if (a->type == STORE_ALARM_NOSPACE && a->own && a->member != s->id &&
            !s->env->connected_since(s->env->data, a->member, replica_now(s))) {
            dead = a;
        }
    }
    x->silent_ticks = dead != NULL ? x->silent_ticks + 1 : 0;
    if (x->silent_ticks >= 2 * s->o.election_ticks) {
        propose(s, STORE_ALARM_DEACTIVATE, *dead);
        x->silent_ticks = 0;
    }
}

static void tick(struct store *s)
{
    decree_assert(s->state == REPLICA_RUNNING);
    if (s->status.leader != RAFT_NONE) {
        space_tick(s);
    }
    if (replica_leads(s)) {
        clear_for_dead(s);
    }
    if (replica_leads(s) && replica_is_suspect(s, s->id) && replica_hand_over(s)) {
        log_error(
            "the alarm CORRUPT names this member, so it hands over leadership member=%016" PRIx64,
            s->id);
    }
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    for (int type = STORE_ALARM_NONE + 1; type < STORE_ALARM_TYPE_END; type++) {
        ret->alarms[type] = alarms_count(&s->alarms, (enum store_alarm_type)type);
    }
    decree_assert(ret->alarms[STORE_ALARM_CORRUPT] <= s->alarms.n);
}

const struct replica_part alarm_rules_part = {
    REPLICA_STATE(alarm_rules), .tick = tick, .metrics = metrics};
