// ---- the hosts that read a key: a saved value is not yet a value in use ----

const readsKey = (service, key) => service.scopes.some(scope => covers(scope, key));

// The keys that a host prefers to this key, the strongest first: its own key, and then a key for each of its groups.
// Only the services of the site have such layers.
function layersAbove(key, host) {
  if (!host.services.some(s => s.from && readsKey(s, key))) return [];
  const setting = settingOf(key);
  const layers = [`/_host/${host.name}${setting}`, ...host.groups.map(group => `/_group/${group}${setting}`), setting];
  return layers.slice(0, Math.max(0, layers.indexOf(key)));
}

async function findExisting(keys) {
  const existing = new Set();
  for (let first = 0; first < keys.length; first += TXN_OPERATIONS) {
    const batch = keys.slice(first, first + TXN_OPERATIONS);
    const reply = await call("v3/kv/txn", {success: batch.map(key => ({request_range: {key: btoa(key), keys_only: true, serializable: true}}))});
    batch.filter((_, i) => reply.responses[i].response_range.kvs).forEach(key => existing.add(key));
  }
  return existing;
}

// Gives each host its `override`, the key that it reads in place of this key. isUnsure says that the user may not
// read all keys that could be one.
async function readOverrides(key, hosts) {
  const mayRead = layer => may("read", only(layer));
  const existing = await findExisting([...new Set(hosts.flatMap(host => layersAbove(key, host)))].filter(mayRead));
  for (const host of hosts) {
    const layers = layersAbove(key, host);
    host.override = layers.find(layer => existing.has(layer));
    host.isUnsure = !host.override && !layers.every(mayRead);
  }
}

const overrideNote = ([layer, hosts]) => h("p.note.warn", `Hidden on ${clip(hosts.slice(0, 3).map(host => host.name).join(", "))}`,
  hosts.length > 3 && ` and ${number(hosts.length - 3)} more`, ": ", link(keyText(layer), address("keys", {key: layer})),
  " comes first. To change the value there, write that key.");

function readersPanel(key) {
  if (!mayReadHosts()) return "";
  return new Panel(below(""), async () => {
    const hosts = (await readHosts()).filter(host => host.services.some(s => readsKey(s, key)));
    await readOverrides(key, hosts);
    const usersOn = host => host.services.filter(s => readsKey(s, key) && !(s.from && host.override));
    const readers = hosts.filter(host => usersOn(host).length), nUnsure = readers.filter(host => host.isUnsure).length;
    const lacking = readers.filter(host => host.state === "silent" || !usersOn(host).every(hasNewestFiles));
    const overrides = Map.groupBy(hosts.filter(host => host.override), host => host.override);
    await readSilences(lacking);
    return hosts.length > 0 && [h("h2", "Hosts"), ...firstOf([...overrides], ROWS, overrideNote),
      h("p", readers.length ? `${number(readers.length - lacking.length)} of ${count(readers.length, "host that reads it is",
        "hosts that read it are")} up to date.` : "No host gets this value."),
      nUnsure > 0 && h("small", `On ${count(nUnsure, "host")}, a key that you may not read could come first.`),
      lacking.length > 0 && card(firstOf(lacking, ROWS, host => hostRow(host, NO_SITE)))];
  }).element;
}
