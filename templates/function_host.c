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

static bool return_labels(struct render *r, struct bytes text, struct value *ret)
{
    bool ok = return_map(r, VALUE_STRING, ret);

    while (ok && text.len > 0) {
        for (struct bytes part = bytes_cut(&text, ','); ok && part.len > 0;) {
            struct bytes value = bytes_cut(&part, ' '), name = bytes_cut(&value, '=');

            ok = name.len == 0 || map_put(r, ret->u.map, name, value_string(value));
        }
    }
    return ok;
}

static bool host_labels(struct render *r, const struct call *c _unused_, struct value *ret)
{
    return return_labels(r, bytes_str(render_host(r).labels), ret);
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

static bool return_words(struct render *r, struct value *ret)
{
    struct value text;
    bool ok = return_scratch(r, true, &text) && return_list(r, VALUE_STRINGS, 0, ret);

    while (ok && text.u.s.len > 0) {
        ok = list_append(r, ret->u.list, value_string(bytes_cut(&text.u.s, ' ')));
    }
    return ok;
}

static bool host_fact(struct render *r, const struct call *c, struct value *ret)
{
    /* The numbers come first. */
    static const char *const names[] = {"cpus", "memory_mb", "arch", "kernel", "os", "os_version",
        "os_codename", "fqdn", "addresses"};
    enum { NUMBERS = 2 };
    size_t i = 0;

    while (i < ARRAY_SIZE(names) && !bytes_is(c->args[0].u.s, names[i])) {
        i++;
    }
    if (i == ARRAY_SIZE(names)) {
        return call_fail(r,
            "the facts are cpus, memory_mb, arch, kernel, os, os_version, os_codename, fqdn and "
            "addresses");
    }
    if (r->env->fact == NULL || !r->env->fact(r->env->data, names[i], &r->scratch)) {
        if (r->env->fact != NULL && strcmp(names[i], "addresses") == 0) {
            return call_fail(r,
                "cannot list the addresses of this host; add AF_NETLINK to "
                "RestrictAddressFamilies= in the agent's unit");
        }
        return call_fail(r, "this host does not tell this fact; give it as a value or a label");
    }
    if (strcmp(names[i], "addresses") == 0) {
        return return_words(r, ret);
    }
    if (i >= NUMBERS) {
        return return_scratch(r, true, ret);
    }
    *ret = value_int(strtoll(strbuf_cstr(&r->scratch), NULL, 10));
    return true;
}

static bool add_host(struct render *r, struct bytes line, struct value_list *list)
{
    const struct bytes name = bytes_cut(&line, ' '), address = bytes_cut(&line, ' ');
    struct value_map_entry fields[] = {FIELD("Name", value_string(name)),
        FIELD("Address", value_string(address)), FIELD("Labels", value_none())};
    struct value host;

    return return_labels(r, line, &fields[2].value) &&
        return_record(r, "a host", fields, ARRAY_SIZE(fields), &host) && list_append(r, list, host);
}

static bool group_hosts(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes lines;
    bool ok;

    strbuf_append_bytes(&r->scratch, c->args[0].u.s);
    if (r->env->roster == NULL || !r->env->roster(r->env->data, strbuf_cstr(&r->scratch), &lines)) {
        return call_fail(r,
            "decree apply lists the hosts of a group, and needs its name in quotes in a template "
            "of the site");
    }
    ok = render_steps_left(r, lines.len) && return_list(r, VALUE_ANYS, 0, ret);
    while (ok && lines.len > 0) {
        ok = add_host(r, bytes_cut(&lines, '\n'), ret->u.list);
    }
    return ok;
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
    {"hostFact", "s", host_fact, 0},
    {"groupHosts", "s", group_hosts, 0},
    {"inGroup", "s", in_group, 0},
    {"stamp", "", stamp, 0},
    {"include", "sv.", function_include, true},
    {"byTag", "L", function_by_tag, 0},
    {"indent", "is", function_indent, false},
    {"trimSpace", "s", function_trim, TRIM_BOTH},
    {"regexMatch", "ss", function_regex_find, VALUE_BOOL},
    {0},
};
