// ---- groups: base/keys/site_keys.h has the keys ----

const SITE_HOSTS = SITE + "hosts/";
const groupOfCurrent = key => key.match(/^_decree\/site\/groups\/([^/]+)\/current$/)?.[1];

// Maps each host to its groups.
const readMemberships = async () => new Map((await readAll(below(SITE_HOSTS))).kvs
  .map(kv => [kv.key.slice(SITE_HOSTS.length), textsOf(recordOf(kv.value).groups)]));

// Maps each group to the names of its services, if the user may read them.
async function readGroupServices() {
  const services = new Map();
  const {kvs} = may("read", below(SITE_GROUPS)) ? await read(below(SITE_GROUPS), {keys_only: true}) : {kvs: []};
  for (const {key} of kvs.filter(kv => groupOfCurrent(kv.key))) {
    const names = Object.keys(recordOf((await readKey(key))?.value).services ?? {});
    if (names.length) services.set(groupOfCurrent(key), names.map(name => clip(utf8(name))));
  }
  return services;
}

function groupCard(group, hosts, defined) {
  const reported = hosts.flatMap(host => host.services.filter(s => s.from === group).map(s => s.name));
  const services = defined ?? [...new Set(reported)].sort();
  const unwilling = hosts.filter(host => host.takesSite === false), values = `/_group/${group}/`;
  return h("div.card.group",
    h("div.bar", h("h2", keyText(group)), h("small", count(hosts.length, "host")),
      may("read", below(values)) && h("span.end", link("Values", address("keys", {prefix: values})))),
    h("div.stack",
      h("p", h("span.quiet", "Services: "), services.join(", ") || "none"),
      hosts.length && h("div.bar", firstOf(hosts, CHIPS_MAX, host => chip(host.name, TONES[host.state], host.state))),
      unwilling.length && h("p.note.warn", "These hosts take no services from the store: ",
        clip(unwilling.map(host => host.name).join(", ")), ". To allow it, write ", h("code", "services-from-store = yes"),
        " into their decree.conf, and restart their agents.")));
}

function groupsView() {
  if (!mayReadHosts() || !may("read", below(SITE_HOSTS))) return [notAllowed("Groups", "the groups of hosts")];
  return [h("h1", "Groups"), new Panel(below(""), async () => {
    const [memberships, services, reports] = await Promise.all([readMemberships(), readGroupServices(), readHosts()]);
    const known = new Set(reports.map(host => host.name));
    const hosts = [...memberships.keys()].filter(name => !known.has(name))
      .map(name => ({name, state: "silent", services: []})).concat(reports);
    const groups = [...new Set([...memberships.values(), ...services.keys()].flat())].sort();
    return groups.length
      ? groups.map(g => groupCard(g, hosts.filter(host => memberships.get(host.name)?.includes(g)), services.get(g)))
      : card([], ["No host is in a group. Begin with: ", h("code", "decree token create --agent --group web")]);
  }).element];
}
