// ---- hosts: fleet/host_record.h has the format; the build makes SERVICE_STATES from fleet/service_state.h ----

const HOSTS = "_decree/hosts/", ALIVE = "_decree/alive/";
const TONES = {silent: "warn", refused: "bad", down: "bad", paused: "warn", held: "warn", edited: "warn",
  behind: "warn", ok: "good"};
const STATES = Object.keys(TONES); // the worst first

const isKnown = name => Object.hasOwn(SERVICE_STATES, name);
const conditionOf = s => isKnown(textOf(s.detail)) ? s.detail : clip(textOf(s.state));

const tableRowOf = service => SERVICE_STATES[isKnown(service.condition) ? service.condition : "unknown"];
const detailsOf = s => ({dests: textsOf([s.dest, ...listOf(s.more_dests)]), unlistedDests: integerOf(s.unlisted_dests),
  changed: integerOf(s.file_changed_ms), reloaded: integerOf(s.reloaded_ms)});

// A host may write anything into its record, and must not break the list of all hosts.
function parseServices(record, hasDetails) {
  const bothEnds = error => clip(error.slice(0, -LINE_BYTES_MAX), 3 * LINE_BYTES_MAX) +
    readable(error.slice(-LINE_BYTES_MAX)); // the remedy comes last
  try {
    const [host, ...services] = decoder.decode(toArray(record)).trim().split("\n").map(line => JSON.parse(line));
    if (!host.host) throw new TypeError();
    return services.map(s => ({name: clip(textOf(s.service)), condition: conditionOf(s),
      error: bothEnds(textOf(s.error)), since: integerOf(s.since_ms), isRedefined: s.redefined === true,
      live: textsOf(s.live), rendered: integerOf(s.rendered_revision), known: integerOf(s.revision), group: textOf(s.group),
      counts: s.key_counts && new Map(Object.entries(s.key_counts).map(([key, n]) => [textOf(key), integerOf(n)])),
      scopes: textsOf(s.keys), unshared: [...textsOf(s.own), ...textsOf(s.live)], from: textOf(s.from),
      ignored: textsOf(s.ignored), ...hasDetails && detailsOf(s)}));
  } catch {
    return [{name: "report", condition: "unreadable", error: "This is not the record of a host.", scopes: [], dests: []}];
  }
}

// The prefixes and single keys of a service, as in "key_counts".
const partsOf = ({scopes, counts}) => scopes.flatMap(scope => scope.endsWith("/") ? [scope] : [scope + "/", scope])
  .filter(part => !counts || counts.has(part));

// Maps such parts to the revision of their newest key, and the number of their keys.
async function newestChanges(allScopes) {
  const rangeOf = scope => scope.endsWith("/") ? below(scope) : only(scope);
  const scopes = [...new Set(allScopes)].filter(s => s.length <= SCOPE_BYTES_MAX && may("read", rangeOf(s)))
    .slice(0, 2 * SCOPES_MAX);
  const newest = new Map();
  while (scopes.length) {
    const batch = scopes.splice(0, TXN_OPERATIONS);
    const reply = await call("v3/kv/txn", {success: batch.map(scope => ({request_range: {...packRange(rangeOf(scope)),
      sort_target: "MOD", sort_order: "DESCEND", limit: 1, keys_only: true, serializable: true}}))});
    reply.responses.forEach(({response_range: r}, i) =>
      newest.set(batch[i], {revision: Number(r.kvs?.[0].mod_revision ?? 0), count: Number(r.count ?? 0)}));
  }
  return newest;
}

// A deletion leaves no revision, only fewer keys. See cli/fleet/lag.c.
function isBehind(service, newest) {
  const {counts, known, rendered} = service, parts = partsOf(service).filter(part => newest.has(part));
  return parts.some(part => newest.get(part).revision > rendered) ||
    (counts ? parts.reduce((lost, part) => lost + counts.get(part) - newest.get(part).count, 0) > 0 : known > rendered);
}

function serviceState(service, newest) {
  const coarse = tableRowOf(service).split(" ")[0].slice("HOST_".length).toLowerCase();
  return coarse === "ok" && (service.isRedefined || isBehind(service, newest)) ? "behind" : coarse;
}

const mayReadHosts = () => may("read", below(HOSTS)) && may("read", below(ALIVE));

// See fleet/operator_hold.h. Empty unless the pause or the freeze is active.
function holdText(verb, hold) {
  if (hold?.active !== true) return "";
  const until = integerOf(hold.until_ms) ? ` until ${time(integerOf(hold.until_ms))}` : "";
  const person = personOf(clip(textOf(hold.user)), clip(textOf(hold.by)));
  return `${verb} by ${person} since ${time(integerOf(hold.since_ms))}${until}: ${clip(textOf(hold.reason))}`;
}

// See fleet/host_absence.h. Empty unless the host is out of its balancers, or waits to leave them.
function absenceText(drain) {
  const deed = drain?.state === "out" ? "Out of" : drain?.state === "waiting" && "Waiting to leave";
  return deed ? `${deed} its balancers since ${time(integerOf(drain.since_ms))}: ${clip(textOf(drain.reason))}` : "";
}

// See fleet/reboot_record.h. Undefined for a host that has never had an order to reboot.
function rebootOf(status) {
  if (!textOf(status?.state)) return undefined;
  const [state, detail, by, reason] = [status.state, status.detail, status.order?.by, status.order?.reason].map(t => clip(textOf(t)));
  const order = `ordered by ${by} at ${time(integerOf(status.order?.since_ms))}${reason && `: ${reason}`}`;
  return {text: `${state}${detail && `: ${detail}`}; ${order}`, isUnderWay: status.phase !== "ended", hasFailed: status.failed === true};
}

const rebootNote = ({reboot}) => reboot?.isUnderWay && h(`p.note.${reboot.hasFailed ? "bad" : "warn"}`, `Reboot: ${reboot.text}`);

// A service that is down or edited has still taken its newest files.
function hasNewestFiles(s) {
  if (s.condition === "ok") return s.state === "ok";
  return !s.isRedefined && s.condition !== "paused" && /CURRENT|WORKS/.test(tableRowOf(s));
}

// Up to its "revision", a host has all changes of the site.
function hostOf({key, value, mod_revision}, hasDetails) {
  const head = recordOf(value.split("\n", 1)[0]), services = parseServices(value, hasDetails);
  return {name: key.slice(HOSTS.length), reportedAt: mod_revision, services, takesSite: head.takes_site === true, groups: textsOf(head.groups),
    hasFailedVersion: head.failed_version === true,
    revision: integerOf(head.site_revision), pin: clip(textOf(head.pin)), hasUnpinnedGroups: head.unpinned_groups === true,
    pause: holdText("Paused", head.pause), absence: absenceText(head.drain), reboot: rebootOf(head.reboot),
    ...hasDetails && {lastBoot: rebootOf(head.last_boot), release: clip(textOf(head.version)), address: clip(textOf(head.address)), labels: clip(textOf(head.labels))}};
}

// See fleet/pin.h.
const pinRefuses = host => host.pin !== "" && host.pin !== "ok";

function signingNotes(host, site) {
  const ignored = [...new Set(host.services.flatMap(s => s.ignored ?? []))];
  return [pinRefuses(host) && `Its pin refuses the site in the store (${host.pin}); decree hosts names the remedy.`,
    site.live?.signer && host.takesSite && !host.pin && "Not pinned, so it takes unsigned sites too.",
    host.hasUnpinnedGroups && "Its new groups wait for sudo decree pin on this host.",
    ignored.length && `Ignored, since the signed site has other values: ${clip(ignored.join(", "))}`]
    .filter(Boolean).map(text => h("p.note.warn", text));
}

// Maps the names of a page of records to their signs of life.
async function readSigns(records) {
  const signOf = kv => ALIVE + kv.key.slice(HOSTS.length);
  const {kvs} = await readAll({from: signOf(records[0]), to: signOf(records.at(-1)) + "\0"});
  return new Map(kvs.map(kv => [kv.key.slice(ALIVE.length), kv]));
}

// The hosts of a page of records, without what only the verdict needs.
async function judgeHosts(records, alive, hasDetails = false) {
  const hosts = records.map(kv => hostOf(kv, hasDetails));
  const newest = await newestChanges(hosts.flatMap(host => host.services.flatMap(partsOf)));
  for (const host of hosts) {
    for (const service of host.services) set(service, {state: serviceState(service, newest), counts: null, host});
    host.revision = host.services.filter(s => s.from && (host.pause || !hasNewestFiles(s)))
      .reduce((least, s) => Math.min(least, s.rendered), host.revision);
    const own = {down: host.reboot?.hasFailed, paused: host.pause, held: pinRefuses(host)};
    const worst = STATES.find(state => own[state] || host.services.some(s => s.state === state)) ?? "ok";
    host.state = alive.has(host.name) ? worst : "silent";
  }
  return hosts;
}

async function readHosts() {
  const hosts = [], patterns = new Map();
  for await (const keys of pagesOf(below(HOSTS), {keys_only: true})) {
    const signs = await readSigns(keys);
    hosts.push(...await judgeHosts(await recordsOf(keys, signs, patterns), signs));
  }
  const isAway = host => Boolean(host.absence || host.reboot?.isUnderWay);
  hosts.sort((a, b) => isAway(b) - isAway(a));
  return STATES.flatMap(state => hosts.filter(host => host.state === state));
}

// Maps "REVISION NAME" of a silent host's record to the end of its sign of life, since a search in the journal is slow.
const silences = new Map();

// Gives the first silent hosts their silentSince. It is 0 if the journal does not know the time.
async function readSilences(hosts) {
  await Promise.all(hosts.filter(host => host.state === "silent").slice(0, ROWS).map(async host => {
    const id = `${host.reportedAt} ${host.name}`;
    if (!silences.has(id)) {
      const [last] = await readJournal(only(ALIVE + host.name), 1).catch(() => []); // the hosts matter more than this time
      silences.set(id, ["delete", "expire", "revoke"].includes(last?.action) ? Number(last.time_ms ?? 0) : 0);
    }
    host.silentSince = silences.get(id);
  }));
}

const silenceText = ({silentSince}) => silentSince ? `No agent has reported from this host since ${time(silentSince)}.`
  : "No agent reports from this host.";

function versionNote(site, host) {
  if (site.testers.has(host.name)) return `testing version ${site.running.number}`;
  const version = versionOfHost(site, host);
  return version ? `version ${version.number}` : site.live && !(host.takesSite && host.groups.length) && "no site";
}

function hostRow(host, site) {
  const {name, state, services, pause} = host, version = versionNote(site, host);
  const wrong = services.filter(s => s.state !== "ok" && s.state !== "paused");
  const fine = services.filter(s => s.state === "ok");
  const reason = s => s.condition === "ok" ? h("p", `${s.name} has not applied the newest change`) : [
    h("p", `${s.name}: ${s.condition} `, s.since && h("small", `since ${time(s.since)}`)),
    putLines(s.puts ?? []),
    s.error && h(`pre.note.scroll.${TONES[s.state]}`, s.error)];
  return h("div.host", h("div", h("b", hostLink(name)), version && [" ", h("small", version)]), h(`span.state.${TONES[state]}`, state), h("div.stack",
    state === "silent" && h("p", silenceText(host), " Its last report:"),
    rebootNote(host),
    pause && h("p", pause),
    state !== "silent" && host.absence && h("p.note.warn", host.absence),
    signingNotes(host, site),
    wrong.slice(0, ROWS).map(reason),
    wrong.length > ROWS && h("p", `and ${number(wrong.length - ROWS)} more`),
    fine.length && h("p.quiet", fine.length > 5 ? count(fine.length, "service") : fine.map(s => s.name).join(", "),
      state === "silent" ? ": up to date then" : ": up to date"),
    fine.filter(s => s.error).slice(0, ROWS).map(s => h("pre.note.scroll.warn", `${s.name}: ${s.error}`)),
    !services.length && h("p.quiet", "no services")));
}

// It begins with so many rows, or with all troubled hosts. It lists only the hosts with the word in their names.
// onRead(hosts, site) follows each read.
function hostsPanel(rowsMin, word = "", onRead = () => {}) {
  if (!mayReadHosts()) return notAllowed("Hosts", "the reports of hosts");
  let hosts, rollouts, site, chosen = "all", wanted = rowsMin;
  const shown = () => Math.max(wanted, Math.min(ROWS, hosts.length - inState("ok").length));
  const inState = state => hosts.filter(host => state === "all" || host.state === state);
  const choose = (state, rows) => {
    [chosen, wanted] = [state, rows];
    draw(panel.element, content());
  };
  const filter = state => (inState(state).length || state === chosen) && set(
    button(`${state} ${number(inState(state).length)}`, () => choose(state, ROWS)),
    {value: state, ariaPressed: String(state === chosen)});
  const content = () => [
    hiddenRolloutsNote(hosts),
    rollouts.length && h("div.bar", h("h2", "Rollouts")),
    rollouts.length && card(rollouts.slice(0, ROWS).map(rolloutRow)),
    h("div.bar", h("h2", "Hosts"), hosts.length && h("div.bar.end", ["all", ...STATES].map(filter))),
    card(inState(chosen).slice(0, shown()).map(host => hostRow(host, site)), hosts.length || word ? "None." : "No agent has reported yet."),
    inState(chosen).length > shown() && h("p", button("More hosts", () => choose(chosen, shown() + ROWS)))];
  const panel = new Panel(below(""), async () => { // any change may leave a host behind
    [hosts, site] = await Promise.all([readHosts(), readSiteWithGroups()]);
    rollouts = await readRollouts(hosts);
    hosts = hosts.filter(host => hasWord(host.name, word));
    await Promise.all([readPuts(rollouts, hosts, site), readSilences(hosts)]);
    onRead(hosts, site);
    return content();
  });
  return panel.element;
}
