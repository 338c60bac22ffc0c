/* The exit codes of `decree apply` and of --wait, as a table. The records are written as agents of
 * each release write them, with ' for ". The change has revision 10. */
#include "unit.h"

#include "arrivals.h"

#define AT_9 "'revision':9,'rendered_revision':9,'settled':true"
#define TRIED "'revision':10,'rendered_revision':9,'tried_revision':10,'settled':true"
#define TAKEN "'revision':10,'rendered_revision':10,'tried_revision':10,'settled':true"
#define LINE(name, state, rest)                                                                    \
    "{'service':'" name "','from':'g','keys':['/" name "'],'state':'" state "'," rest "}\n"
#define WEB(state, rest) LINE("web", state, rest)
#define MAIL(state, rest) LINE("mail", state, rest)
#define OK WEB("ok", TAKEN)
#define WAS_OK WEB("ok", AT_9) MAIL("ok", AT_9)
#define WAS_DOWN WEB("down", AT_9) MAIL("down", AT_9)
#define FULL_DISK WEB("write-failed", TRIED ",'cause':'no space','host_defect':true")
#define UNHEALTHY WEB("down", TAKEN ",'detail':'unhealthy'")
#define SET(rest) WEB("partial", TAKEN "," rest)
#define WAS_SET(rest) WEB("partial", AT_9 "," rest)
#define FIELDS "'cause':'bad','left_out':"

enum kind { PUT, SITE, SAME_SITE };

struct row {
    const char *name;
    enum outcome outcome;
    enum kind kind;
    /* Of the hosts a and b: the lines of services now and at the write, and the verdict. */
    const char *a, *before;
    enum arrival_state verdict;
    const char *b; /* NULL: there is no such host. It was ok at the write */
    bool is_strict, is_silent, is_rollback;
};

static const struct row rows[] = {
    {.name = "all take it", OUTCOME_ARRIVED, PUT, OK, WAS_OK, ARRIVAL_ARRIVED, OK},
    {.name = "an old ok", OUTCOME_TIMEOUT, PUT, WEB("ok", AT_9), WAS_OK, ARRIVAL_WAITING, OK},
    {.name = "an old refusal",
        OUTCOME_TIMEOUT,
        PUT,
        WEB("check-failed", AT_9),
        WAS_OK,
        ARRIVAL_WAITING},
    {.name = "a second verify runs",
        OUTCOME_TIMEOUT,
        PUT,
        WEB("reloading", TRIED),
        WAS_OK,
        ARRIVAL_WAITING},
    {.name = "a refusal",
        OUTCOME_REFUSED,
        PUT,
        WEB("verify-failed", TRIED),
        WAS_OK,
        ARRIVAL_REFUSED,
        WEB("held", TRIED)},
    {.name = "a hold", OUTCOME_HELD, PUT, WEB("held", TRIED), WAS_OK, ARRIVAL_HELD},
    {.name = "a later release's state",
        OUTCOME_REFUSED,
        PUT,
        WEB("odd", TRIED),
        WAS_OK,
        ARRIVAL_REFUSED},
    {.name = "a silent host",
        OUTCOME_ARRIVED,
        PUT,
        WEB("ok", AT_9),
        WAS_OK,
        ARRIVAL_SILENT,
        OK,
        .is_silent = true},
    {.name = "a silent host, strict",
        OUTCOME_TIMEOUT,
        PUT,
        WEB("ok", AT_9),
        WAS_OK,
        ARRIVAL_SILENT,
        OK,
        .is_strict = true,
        .is_silent = true},

    {.name = "down before", OUTCOME_ARRIVED, PUT, WEB("down", TAKEN), WAS_DOWN, ARRIVAL_BROKEN, OK},
    {.name = "down before, strict",
        OUTCOME_TIMEOUT,
        PUT,
        WEB("down", TAKEN),
        WAS_DOWN,
        ARRIVAL_BROKEN,
        OK,
        .is_strict = true},
    {.name = "down everywhere",
        OUTCOME_REFUSED,
        PUT,
        WEB("down", TAKEN),
        WAS_DOWN,
        ARRIVAL_REFUSED,
        WEB("down", TAKEN)},
    {.name = "a new service that never runs",
        OUTCOME_REFUSED,
        SITE,
        WEB("down", TAKEN),
        "",
        ARRIVAL_REFUSED},
    {.name = "dead on one host", OUTCOME_ARRIVED, PUT, UNHEALTHY, WAS_OK, ARRIVAL_BROKEN, OK},
    {.name = "dead on all hosts",
        OUTCOME_REFUSED,
        PUT,
        UNHEALTHY,
        WAS_OK,
        ARRIVAL_REFUSED,
        UNHEALTHY},
    {.name = "a full disk", OUTCOME_ARRIVED, PUT, FULL_DISK, WAS_OK, ARRIVAL_BROKEN, OK},
    {.name = "full disks everywhere",
        OUTCOME_REFUSED,
        PUT,
        FULL_DISK,
        WAS_OK,
        ARRIVAL_BROKEN,
        FULL_DISK},
    {.name = "a name that cannot be written",
        OUTCOME_REFUSED,
        PUT,
        WEB("write-failed", TRIED),
        WAS_OK,
        ARRIVAL_REFUSED,
        OK},

    {.name = "an unchanged service fails",
        OUTCOME_ARRIVED,
        SITE,
        OK MAIL("check-failed", TRIED),
        WAS_DOWN,
        ARRIVAL_ARRIVED},
    {.name = "the same, for an unchanged directory",
        OUTCOME_REFUSED,
        SAME_SITE,
        OK MAIL("check-failed", TRIED),
        WAS_DOWN,
        ARRIVAL_REFUSED},
    {.name = "dead everywhere, for an unchanged directory",
        OUTCOME_REFUSED,
        SAME_SITE,
        UNHEALTHY,
        WAS_DOWN,
        ARRIVAL_REFUSED},
    {.name = "a failure of other keys",
        OUTCOME_ARRIVED,
        PUT,
        OK MAIL("check-failed", TRIED),
        WAS_DOWN,
        ARRIVAL_ARRIVED},

    {.name = "a set leaves the name out",
        OUTCOME_REFUSED,
        PUT,
        SET(FIELDS "['shop']"),
        WAS_OK,
        ARRIVAL_REFUSED},
    {.name = "a set leaves an old name out",
        OUTCOME_ARRIVED,
        PUT,
        SET(FIELDS "['old (copy)']"),
        WAS_SET(FIELDS "['old (copy)']"),
        ARRIVAL_BROKEN},
    {.name = "a set leaves both out",
        OUTCOME_REFUSED,
        PUT,
        SET(FIELDS "['old (copy)','shop']"),
        WAS_SET(FIELDS "['old (copy)']"),
        ARRIVAL_REFUSED},
    {.name = "a cut list",
        OUTCOME_REFUSED,
        PUT,
        SET(FIELDS "['old'],'left_out_cut':true"),
        WAS_SET(FIELDS "['old'],'left_out_cut':true"),
        ARRIVAL_REFUSED},

    {.name = "a rollback finds an edit",
        OUTCOME_ARRIVED,
        SAME_SITE,
        WEB("edited", TAKEN),
        WAS_OK,
        ARRIVAL_BROKEN,
        .is_rollback = true},
    {.name = "a rollback finds an old name left out",
        OUTCOME_ARRIVED,
        SITE,
        SET(FIELDS "['old']"),
        WAS_SET(FIELDS "['old']"),
        ARRIVAL_BROKEN,
        .is_rollback = true},
    {.name = "a rollback finds a full disk behind an edit",
        OUTCOME_REFUSED,
        SAME_SITE,
        MAIL("edited", TAKEN) FULL_DISK,
        WAS_OK,
        ARRIVAL_BROKEN,
        OK MAIL("write-failed", TRIED ",'cause':'no space','host_defect':true"),
        .is_rollback = true},

    {.name = "released: an old name",
        OUTCOME_ARRIVED,
        PUT,
        SET("'error':'left out old (old: bad)'"),
        WAS_SET("'error':'left out old (old: bad)'"),
        ARRIVAL_BROKEN},
    {.name = "released: a name with brackets",
        OUTCOME_REFUSED,
        PUT,
        SET("'error':'left out old (copy), shop (old (copy): bad)'"),
        WAS_SET("'error':'left out old (copy) (old (copy): bad)'"),
        ARRIVAL_REFUSED},
    {.name = "released: a cut list",
        OUTCOME_REFUSED,
        PUT,
        SET("'error':'left out a and more (a: bad)'"),
        WAS_SET("'error':'left out a and more (a: bad)'"),
        ARRIVAL_REFUSED},
};

static void append_record(struct strbuf *out, const char *lines)
{
    strbuf_append_str(out, "{\"host\":\"h\",\"takes_site\":true,\"site_revision\":10}\n");
    for (const char *p = lines; *p != '\0'; p++) {
        strbuf_append_char(out, (char)(*p == '\'' ? '"' : *p));
    }
}

static bool read_before(void *row, const char *name, struct strbuf *ret)
{
    append_record(ret, strcmp(name, "a") == 0 ? ((const struct row *)row)->before : WAS_OK);
    return true;
}

static void add_host(struct arrivals *a, const char *name, const char *lines, bool is_alive)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    append_record(&text, lines);
    if (((const struct row *)a->data)->kind != PUT) {
        arrivals_expect(a, &(struct site_host){.name = name, .revision = a->change->revision});
    }
    arrivals_set_record(a, name, strbuf_bytes(&text));
    arrivals_set_alive(a, name, is_alive);
}

static void play(struct row row)
{
    _cleanup_(written_change_deinit) struct written_change change = {.revision = 10,
        .needs_all_services = row.kind == SAME_SITE,
        .is_rollback = row.is_rollback};
    _cleanup_(arrivals_deinit) struct arrivals a = {
        .change = &change, .is_strict = row.is_strict, .read_before = read_before, .data = &row};
    enum outcome outcome;

    if (row.kind != SAME_SITE) {
        tree_add(&change.changed,
            (struct tree_entry){.key = BYTES_LITERAL("/web/shop/port"), .revision = 10});
    }
    arrivals_begin_read(&a);
    add_host(&a, "a", row.a, !row.is_silent);
    if (row.b != NULL) {
        add_host(&a, "b", row.b, true);
    }
    arrivals_end_read(&a);
    outcome = arrivals_judge(&a, 1, true);
    if (outcome != row.outcome || a.hosts[0]->verdict.state != row.verdict) {
        fail_msg("%s: outcome %d, host a is %s", row.name, outcome,
            arrival_state_names[a.hosts[0]->verdict.state]);
    }
}

TEST(arrivals, the_outcome_follows_from_the_records)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        play(rows[i]);
    }
}

TEST(arrivals, a_read_that_breaks_off_makes_no_host_silent)
{
    struct row row = {.kind = PUT};
    _cleanup_(written_change_deinit) struct written_change change = {.revision = 10};
    _cleanup_(arrivals_deinit) struct arrivals a = {.change = &change, .data = &row};
    _cleanup_strbuf_ struct strbuf text = {0};

    tree_add(&change.changed, (struct tree_entry){.key = BYTES_LITERAL("/web/a"), .revision = 10});
    append_record(&text, WAS_OK);
    arrivals_begin_read(&a);
    arrivals_set_record(&a, "a", strbuf_bytes(&text));
    assert_int_equal(arrivals_judge(&a, 1, false), OUTCOME_OPEN);

    arrivals_begin_read(&a);
    add_host(&a, "a", WAS_OK, true);
    add_host(&a, "b", OK, true);
    arrivals_end_read(&a);
    assert_int_equal(arrivals_judge(&a, 2, false), OUTCOME_OPEN);

    arrivals_begin_read(&a); /* a has lost its sign of life */
    arrivals_set_record(&a, "a", strbuf_bytes(&text));
    add_host(&a, "b", OK, true);
    arrivals_end_read(&a);
    assert_int_equal(arrivals_judge(&a, 3, false), OUTCOME_ARRIVED);
    assert_int_equal(a.counts[ARRIVAL_SILENT], 1);
}

TEST_MAIN(UNIT(arrivals, the_outcome_follows_from_the_records),
    UNIT(arrivals, a_read_that_breaks_off_makes_no_host_silent))
