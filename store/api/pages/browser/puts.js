// ---- the puts behind a rollout or a refusal. Hosts report only revisions, and the journal has keys and users ----

const PUTS_MAX = 5;

// Returns the last write of each key that these services read. Live keys change all the time, and wait for no rollout.
function putsOf(services, records, after, until) {
  const isRead = key => services.some(s => readsKey(s, key) && !s.live.some(scope => covers(scope, settingOf(key))));
  const puts = records.filter(r => r.order > after && r.order <= until && isRead(unpack(r.key)));
  return [...Map.groupBy(puts, r => r.key).values()].map(([newest]) => newest);
}

// Gives `puts` to each rollout, and to each service that refuses a change outside these rollouts.
async function readPuts(rollouts, hosts, site) {
  const shown = rollouts.slice(0, ROWS), inRollouts = new Set(shown.flatMap(r => r.parts));
  const refusers = hosts.filter(host => host.state === "refused").slice(0, ROWS).flatMap(host => host.services)
    .filter(s => s.state === "refused" && s.rendered > 0 && !inRollouts.has(s));
  const bases = [...shown.map(r => r.base), ...refusers.map(s => s.rendered)];
  if (!bases.length) return;
  const ofVersions = new Set(site.entries.map(entry => entry.revision));
  const journal = await readJournal(below("/"), CHANGES_MAX, bases.reduce((a, b) => Math.min(a, b))).catch(() => []); // the hosts matter more
  const records = journal.filter(r => r.action !== "gap" && !ofVersions.has(r.order));
  for (const r of shown) r.puts = putsOf(r.parts, records, r.base, r.knownUpTo);
  for (const s of refusers) s.puts = putsOf([s], records, s.rendered, s.known);
}

const putLines = puts => firstOf(puts, PUTS_MAX, record => h("p",
  h("code", link(keyText(unpack(record.key)), address("keys", {key: unpack(record.key)}))), " ", changeNote(record)));
