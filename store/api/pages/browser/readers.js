// ---- the hosts that read a key: a saved value is not yet a value in use ----

const readsKey = (service, key) => service.scopes.some(scope => scope.endsWith("/") ? key.startsWith(scope)
  : key === scope || key.startsWith(scope + "/"));

// Maps each key of a group or a host that comes before this key to the names of its hosts.
async function readOverrides(key, hosts) {
  const layers = new Map();
  for (const host of settingOf(key) === key ? hosts.slice(0, SCOPES_MAX) : []) {
    for (const layer of [`/_host/${host.name}${key}`, ...host.groups.map(group => `/_group/${group}${key}`)]) {
      if (may("read", only(layer))) layers.set(layer, [...layers.get(layer) ?? [], host.name]);
    }
  }
  const overrides = new Map(), names = [...layers.keys()];
  while (names.length) {
    const batch = names.splice(0, TXN_OPERATIONS);
    const reply = await call("v3/kv/txn", {success: batch.map(layer => ({request_range: {key: btoa(layer), keys_only: true, serializable: true}}))});
    batch.filter((_, i) => reply.responses[i].response_range.kvs).forEach(layer => overrides.set(layer, layers.get(layer)));
  }
  return overrides;
}

const overrideNote = ([layer, names]) => h("p.note.warn", `Hidden on ${clip(names.slice(0, 3).join(", "))}`,
  names.length > 3 && ` and ${number(names.length - 3)} more`, ": ", link(keyText(layer), address("keys", {key: layer})),
  " comes first. To change the value there, write that key.");

function readersPanel(key) {
  if (!mayReadHosts()) return "";
  return new Panel(below(""), async () => {
    const hosts = (await readHosts()).filter(host => host.services.some(s => readsKey(s, key)));
    const lacksKey = host => host.state === "silent" || host.services.some(s => readsKey(s, key) && !hasNewestFiles(s));
    const overrides = [...await readOverrides(key, hosts)], lacking = hosts.filter(lacksKey);
    return hosts.length > 0 && [h("h2", "Hosts"), ...firstOf(overrides, ROWS, overrideNote),
      h("p", `${number(hosts.length - lacking.length)} of ${count(hosts.length, "host")} that read it are up to date.`),
      lacking.length > 0 && card(firstOf(lacking, ROWS, host => hostRow(host, NO_SITE)))];
  }).element;
}
