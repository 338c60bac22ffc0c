/* Random histories without a cluster: a rollback restores what the store had before an apply. */
#include "unit.h"

#include <stdio.h>

#include "line_merge.h"
#include "model_team.h"

enum { SEEDS = 100, STEPS = 6, N_KEYS = 4, N_VALUES = 3 };

struct history {
    struct model_team team;
    unsigned random;
    struct strbuf log;
};

static int pick(struct history *h, int n)
{
    return rand_r(&h->random) % n;
}

static _printf_(2, 3) void run(struct history *h, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf command = {0};
    va_list args;

    va_start(args, format);
    strbuf_vprintf(&command, format, args);
    va_end(args);
    strbuf_printf(&h->log, "$ %s\n", strbuf_cstr(&command));
    model_team_run(&h->team, strbuf_bytes(&command), &h->log);
}

/* The values, the secrets and the permissions. The caller's. */
static char *state_of(struct history *h)
{
    _cleanup_free_ char *roles = json_dumps(h->team.store.roles, JSON_SORT_KEYS);
    struct strbuf text = {0};

    model_team_run(&h->team, BYTES_LITERAL("values"), &text);
    strbuf_append_str(&text, roles);
    return strbuf_take_cstr(&text);
}

/* The template reads all secrets, and some of the values. */
static void edit_site(struct history *h)
{
    _cleanup_strbuf_ struct strbuf values = {0}, reads = {0};

    for (int i = 0; i < N_KEYS; i++) {
        if (pick(h, 3) > 0) {
            strbuf_printf(&values, "\\ndb%d/v: v%d", i, pick(h, N_VALUES));
        }
        if (pick(h, 2) > 0) {
            strbuf_printf(&reads, "{{value \"/db%d/v\" \"\"}}", i);
        }
    }
    run(h, "file values.yaml web/a: one%s", strbuf_cstr(&values));
    run(h, "file web/templates/app {{value \"/pw\" \"\" | toJson}}%s", strbuf_cstr(&reads));
}

static void apply(struct history *h)
{
    _cleanup_strbuf_ struct strbuf words = {0};

    edit_site(h);
    strbuf_append_str(&words, pick(h, 2) == 0 ? " --prune" : "");
    strbuf_append_str(&words, pick(h, 2) == 0 ? " --overwrite" : "");
    for (int i = 0; i < N_KEYS; i++) {
        if (pick(h, 3) == 0) {
            strbuf_printf(&words, " /pw/%d=s%d", i, pick(h, N_VALUES));
        }
    }
    run(h, "apply%s", strbuf_cstr(&words));
}

static void put(struct history *h)
{
    const int key = pick(h, N_KEYS), value = pick(h, N_VALUES);

    if (pick(h, 2) == 0) {
        run(h, "put /db%d/v v%d", key, value);
    } else if (pick(h, 2) == 0) {
        run(h, "put /pw/%d s%d", key, value);
    } else {
        run(h, "del /db%d/v", key);
    }
}

/* Returns whether the apply has written a version. */
static bool try_and_undo(struct history *h)
{
    const size_t target = h->team.store.n_versions;
    _cleanup_free_ char *before = state_of(h), *after = NULL;

    apply(h);
    if (h->team.store.n_versions == target) {
        return false;
    }
    run(h, "compact");
    run(h, "rollback %zu", target);
    after = state_of(h);
    if (strcmp(before, after) != 0) {
        (void)printf("%s", strbuf_cstr(&h->log));
    }
    assert_string_equal(before, after);
    return true;
}

TEST(undo, a_rollback_restores_values_secrets_and_permissions)
{
    size_t n_rollbacks = 0;

    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct history h = {.random = seed};

        model_team_begin(&h.team);
        run(&h, "file site.conf secret = /pw/");
        for (int i = 0; i < STEPS; i++) {
            apply(&h);
            put(&h);
            n_rollbacks += try_and_undo(&h);
        }
        model_team_deinit(&h.team);
        strbuf_deinit(&h.log);
    }
    assert_true(n_rollbacks > SEEDS * STEPS / 2);
}

/* Few letters, so that many lines are equal. The last line may lack its end. */
static struct bytes make_text(struct history *h, struct strbuf *memory)
{
    for (int n = pick(h, 8); n > 0; n--) {
        strbuf_printf(memory, "%c%s", 'a' + pick(h, 3), n > 1 || pick(h, 4) > 0 ? "\n" : "");
    }
    return bytes_str(strbuf_cstr(memory));
}

static const char *merged(struct bytes base, struct bytes a, struct bytes b, struct strbuf *out)
{
    size_t line;

    strbuf_clear(out);
    return line_merge(base, (struct bytes[]){a, b}, out, &line) ? strbuf_cstr(out) : "a conflict";
}

TEST(undo, a_merge_keeps_a_single_edit_and_ignores_the_order)
{
    struct history h = {.random = 1};

    for (int i = 0; i < 100 * SEEDS; i++) {
        _cleanup_strbuf_ struct strbuf x = {0}, y = {0}, z = {0}, out = {0}, other = {0};
        const struct bytes base = make_text(&h, &x), a = make_text(&h, &y), b = make_text(&h, &z);

        assert_string_equal(merged(base, a, base, &out), strbuf_cstr(&y));
        assert_string_equal(merged(base, a, a, &out), strbuf_cstr(&y));
        assert_string_equal(merged(base, a, b, &out), merged(base, b, a, &other));
    }
}

TEST_MAIN(UNIT(undo, a_rollback_restores_values_secrets_and_permissions),
    UNIT(undo, a_merge_keeps_a_single_edit_and_ignores_the_order))
