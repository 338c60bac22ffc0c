// ---- the catalog: base/keys/catalog_keys.h has the keys, catalog_view.c the same rule for health ----

const CATALOG = "_decree/catalog/";
const HEALTH_TONES = {critical: "bad", warning: "warn", passing: "good"};
const HEALTHS = Object.keys(HEALTH_TONES); // the worst first
const INSTANCES_MAX = 2000;                // each change reads them again

const failingChecks = record => listOf(record?.checks).filter(check => check?.status !== "passing").map(check => ({
  health: check?.status === "warning" ? "warning" : "critical",
  text: [textOf(check?.name) || textOf(check?.id), textOf(check?.output)].filter(Boolean).join(": ")}));

// Returns {instances, more}. An instance needs a lease or a node.
async function readInstances(prefix) {
  const byName = async (top, options) => new Map((await read(below(CATALOG + top), options)).kvs
    .map(kv => [kv.key.slice((CATALOG + top).length), recordOf(kv.value)]));
  const [{kvs, more}, nodes, alive] = await Promise.all([read(below(`${CATALOG}services/${prefix}`), {limit: INSTANCES_MAX}),
    byName("nodes/"), byName("alive/", {keys_only: true})]);
  return {more, instances: kvs.flatMap(kv => {
    const [, service, node, ...id] = kv.key.slice(CATALOG.length).split("/"), r = recordOf(kv.value);
    if (!id.length || r.left === true || textOf(r.service).toLowerCase() !== service || r.leased !== true && !nodes.has(node)) return [];
    const checks = [...failingChecks(nodes.get(node)), ...failingChecks(r)];
    if (r.leased !== true && !alive.has(node)) checks.unshift({health: "critical", text: "The host is silent."});
    const host = textOf(r.address) || textOf(nodes.get(node)?.address);
    return [{service, node, id: id.join("/"), tags: textsOf(r.tags), checks,
      endpoint: `${host.includes(":") ? `[${host}]` : host}:${integerOf(r.port)}`,
      health: HEALTHS.find(health => checks.some(check => check.health === health)) ?? "passing"}];
  })};
}

function instanceRow({service, node, id, tags, checks, endpoint, health}) {
  return h("div.host", h("b", keyText(node)), h(`span.state.${HEALTH_TONES[health]}`, health), h("div.stack",
    h("div.bar", h("code", clip(endpoint)), id !== service && h("small", keyText(id)),
      firstOf(tags, ROWS, tag => h("span.chip", clip(tag)))),
    firstOf(checks, ROWS, check => h(`pre.note.scroll.${HEALTH_TONES[check.health]}`, clip(check.text)))));
}

function catalogCard(service, instances, rows) {
  const sorted = HEALTHS.flatMap(health => instances.filter(x => x.health === health));
  return card([h("div.bar", h("h2", link(keyText(service), address("catalog", {prefix: service + "/"}))),
    h("small", `${number(instances.filter(x => x.health === "passing").length)} of ${number(instances.length)} passing`)),
  firstOf(sorted, rows, instanceRow)]);
}

function catalogView({prefix = ""}) {
  if (!may("read", below(CATALOG))) return [notAllowed("Catalog", "the catalog")];
  const form = prefixForm("catalog", prefix);
  set(form.firstChild, {placeholder: "Services that begin with…", ariaLabel: "Prefix of services"});
  return [h("div.stack", h("h1", "Catalog"), form), new Panel(below(CATALOG), async () => {
    const {instances, more} = await readInstances(prefix.trim().toLowerCase());
    const services = [...new Set(instances.map(x => x.service))];
    return [more && h("p.note.warn", `These are the first ${count(INSTANCES_MAX, "instance")}. Search for a service.`),
      services.map(s => catalogCard(s, instances.filter(x => x.service === s), services.length > 1 ? ROWS : INSTANCES_MAX)),
      !services.length && card([], ["No instances. To add a program, see ", h("code", "decree announce --help")])];
  }).element];
}
