/* The functions that both dialects have beside the catalog: mostly the facts of the host. */
#include "function.h"

struct template_host render_host(struct render *r)
{
    struct template_host h = {.name = "", .labels = ""};

    if (r->env->host != NULL) {
        r->env->host(r->env->data, &h);
    }
    return h;
}

const char *render_address(struct render *r)
{
    return r->env->address != NULL ? r->env->address(r->env->data) : "";
}

static bool host_name(struct render *r, const struct call *c _unused_, struct value *ret)
{
    *ret = value_string(bytes_str(render_host(r).name));
    return true;
}

static bool host_address(struct render *r, const struct call *c _unused_, struct value *ret)
{
    *ret = value_string(bytes_str(render_address(r)));
    return ret->u.s.len > 0 ||
        call_fail(r, "this host has no default route; give the agent an --address");
}

static bool host_labels(struct render *r, const struct call *c _unused_, struct value *ret)
{
    bool ok = return_map(r, VALUE_STRING, ret);

    for (const char *at = render_host(r).labels; ok && *at != 0; at += strspn(at, ", ")) {
        struct bytes value = bytes_make(at, strcspn(at, ", ")), name;

        at += value.len;
        name = bytes_cut(&value, '=');
        ok = map_put(r, ret->u.map, name, value_string(value));
    }
    return ok;
}

static bool host_label(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *found;

    if (!host_labels(r, c, ret)) {
        return false;
    }
    found = value_map_get(ret->u.map, c->args[0].u.s);
    if (found == NULL && c->n == 1) {
        return call_fail(r,
            "this host has no such label; add it to the agent's --labels, or give a default as the "
            "second argument");
    }
    *ret = found != NULL ? *found : c->args[1];
    return true;
}

static bool host_groups(struct render *r, const struct call *c _unused_, struct value *ret)
{
    const struct template_host h = render_host(r);
    bool ok = return_list(r, VALUE_STRINGS, h.n_groups, ret);

    for (size_t i = 0; ok && i < h.n_groups; i++) {
        ret->u.list->items[i] = value_string(bytes_str(h.groups[i]));
    }
    return ok;
}

static bool in_group(struct render *r, const struct call *c, struct value *ret)
{
    const struct template_host h = render_host(r);

    *ret = value_bool(false);
    for (size_t i = 0; i < h.n_groups; i++) {
        ret->u.b = ret->u.b || bytes_is(c->args[0].u.s, h.groups[i]);
    }
    return true;
}

static bool stamp(struct render *r, const struct call *c _unused_, struct value *ret)
{
    *ret = value_string(bytes_str(r->env->stamp != NULL ? r->env->stamp : "{{stamp}}"));
    return true;
}

const struct function functions_host[] = {
    {"hostname", "", host_name, 0},
    {"hostAddress", "", host_address, 0},
    {"hostLabel", "ss.", host_label, 0},
    {"hostLabels", "", host_labels, 0},
    {"hostGroups", "", host_groups, 0},
    {"inGroup", "s", in_group, 0},
    {"stamp", "", stamp, 0},
    {"include", "sv.", function_include, true},
    {"byTag", "L", function_by_tag, 0},
    {"indent", "is", function_indent, false},
    {"trimSpace", "s", function_trim, TRIM_BOTH},
    {"regexMatch", "ss", function_regex_find, VALUE_BOOL},
    {0},
};
