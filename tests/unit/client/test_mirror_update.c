#include "unit.h"

#include "mirror_update.h"
#include "v3.h"

static void on_changed(void *data _unused_, size_t group _unused_, struct bytes key _unused_)
{
    fail();
}

static struct mirror *mirror_of(size_t n, char **scopes)
{
    struct mirror *m = mirror_new(on_changed, NULL);

    (void)mirror_add_service(m, n, scopes);
    mirror_build(m);
    return m;
}

struct world {
    struct mirror *known, *fresh;
    struct mirror_update update;
    json_t *txn;
};

/* The known mirror has /a/1 and /a/2 at revision 7. The new mirror has /a/ and /b/. */
static void set_up(struct world *w)
{
    static char a[] = "/a/", b[] = "/b/", *scopes[] = {a, b};

    *w = (struct world){.known = mirror_of(1, scopes), .fresh = mirror_of(2, scopes)};
    mirror_load_begin(w->known);
    mirror_load_add(w->known, BYTES_LITERAL("/a/1"), BYTES_LITERAL("old"), 3);
    mirror_load_add(w->known, BYTES_LITERAL("/a/2"), BYTES_LITERAL("old"), 4);
    mirror_load_commit(w->known, 0, 7);
    w->txn = mirror_update_begin(&w->update, w->fresh, w->known);
}

static void tear_down(struct world *w)
{
    (void)mirror_free(w->known);
    (void)mirror_free(w->fresh);
    mirror_update_deinit(&w->update);
    json_decref(w->txn);
}

static json_t *range_with(const char *key, int count)
{
    return json_pack("{s:{s:[{s:o, s:o, s:s}], s:o}}", "response_range", "kvs", "key",
        v3_from_bytes(bytes_str(key)), "value", v3_from_bytes(BYTES_LITERAL("new")), "mod_revision",
        "8", "count", v3_from_int(count));
}

static bool answer(struct world *w, const char *changed_key, int n_keys)
{
    json_auto_t *reply = json_pack("{s:{s:s}, s:[o, o]}", "header", "revision", "9", "responses",
        range_with(changed_key, n_keys), range_with("/b/1", 1));

    return mirror_update_end(&w->update, w->fresh, reply);
}

static int64_t asked_from(const struct world *w, size_t region)
{
    const json_t *read = json_array_get(json_object_get(w->txn, "success"), region);

    return v3_int(json_object_get(read, "request_range"), "min_mod_revision");
}

static bool has(const struct mirror *m, const char *key, const char *value)
{
    const struct mirror_entry *e = mirror_get(m, bytes_str(key));

    return e != NULL && bytes_is(mirror_value(e), value);
}

TEST(mirror_update, only_newer_keys_and_unknown_regions_are_read)
{
    _cleanup_(tear_down) struct world w;

    set_up(&w);
    assert_int_equal(asked_from(&w, 0), 8);
    assert_int_equal(asked_from(&w, 1), 1);
    assert_true(answer(&w, "/a/2", 2));
    assert_true(has(w.fresh, "/a/1", "old") && has(w.fresh, "/a/2", "new"));
    assert_true(has(w.fresh, "/b/1", "new"));
    assert_int_equal(mirror_revision(w.fresh, 0), 9);
}

TEST(mirror_update, deletion_is_noticed_although_a_new_key_takes_its_place)
{
    _cleanup_(tear_down) struct world w;

    set_up(&w);
    assert_false(answer(&w, "/a/3", 2));
    assert_int_equal(mirror_revision(w.fresh, 0), 0);
}

TEST_MAIN(UNIT(mirror_update, only_newer_keys_and_unknown_regions_are_read),
    UNIT(mirror_update, deletion_is_noticed_although_a_new_key_takes_its_place))
