// ---- a single host, as in cli/commands/inspect/cmd_hosts_show.c ----

const HOST_APPLIES_MAX = 10;

const facts = pairs => h("dl.facts", pairs.filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)]));
const shellWord = word => /^\w[\w.-]*$/.test(word) ? word : `-- '${keyText(word).replaceAll("'", "'\\''")}'`;

function hostFacts(host, site) {
  const version = versionOfHost(site, host);
  const unknown = !host.takesSite ? "no site: its decree.conf lacks services-from-store = yes"
    : !host.groups.length && "no site: the host is in no group";
  return facts([["Runs", version ? [entryLink(version), " ", originOf(version)] : unknown],
    ["Tests", site.testers.has(host.name) && [entryLink(site.running), " ", originOf(site.running)]],
    ["Release", host.release], ["Groups", clip(host.groups.join(", "))], ["Address", host.address], ["Labels", host.labels],
    ["Reboot", !host.reboot?.isUnderWay && host.reboot?.text], ["Earlier reboot", host.lastBoot?.text]]);
}

function serviceRow(s) {
  const files = clip(s.dests.join(", ")) + (s.unlistedDests ? ` and ${number(s.unlistedDests)} more` : "");
  const state = s.host.state === "silent" ? h("span.state.quiet", `was ${s.state}`) : h(`span.state.${TONES[s.state]}`, s.state);
  return h("div.host", h("b", s.name), state, h("div.stack",
    putLines(s.puts ?? []),
    s.error && h(`pre.note.scroll.${TONES[s.state]}`, `${s.condition}: ${s.error}`),
    facts([["From", s.from ? `the group ${keyText(s.from)}` : "a local file"], ["Files", files && h("code", files)],
      ["In this state since", s.since && time(s.since)], ["Changed", s.changed && time(s.changed)],
      ["Reloaded", s.reloaded && time(s.reloaded)]])));
}

async function hostContent(name) {
  const [kv, site] = await Promise.all([readKey(HOSTS + name), readSiteWithGroups()]);
  if (!kv) return [h("h1", keyText(name)), card([], "No host has reported under this name.")];
  const [host] = await judgeHosts([kv], await readSigns([kv]), true);
  await Promise.all([readPuts([], [host], site), readSilences([host])]);
  return [h("div.bar", h("h1", keyText(name)), h(`span.state.${TONES[host.state]}`, host.state)),
    host.state === "silent" && h("p.note.warn", silenceText(host), " This is its last report."),
    rebootNote(host),
    host.pause && h("p.note.warn", host.pause),
    host.state !== "silent" && host.absence && h("p.note.warn", host.absence),
    ...signingNotes(host, site),
    card([hostFacts(host, site), ...["down", "refused"].includes(host.state) ? [h("div.stack",
      h("p", "For the output of its failed commands, and the journal of its units:"),
      h("pre.note", `decree why ${shellWord(name)}`))] : []]),
    h("div.bar", h("h2", "Services")), card(firstOf(host.services, CHIPS_MAX, serviceRow), "None.")];
}

async function hostApplies(name) {
  const site = await readSite(), rows = [];
  for (const entry of site.entries) {
    if (rows.length === HOST_APPLIES_MAX) break;
    await readReport(entry);
    const row = entry.report.rows.find(r => r.hosts.includes(name));
    if (!row) continue;
    rows.push(h("div.host.version", h("b", entryLink(entry)), stateOf(row.result), h("div.stack",
      entry.message && h("p", entry.message), originOf(entry), row.reason && h(`p.note.${toneOf(row.result)}`, row.reason))));
  }
  return rows.length > 0 && [h("h2", "Last applies"), card(rows)];
}

function hostView({name = ""}) {
  if (!mayReadHosts()) return [notAllowed("Host", "the reports of hosts")];
  return [new Panel(below(""), () => hostContent(name)).element, new Panel(below(SITE), () => hostApplies(name)).element];
}

function hostsView({word = ""}) {
  const input = set(h("input.grow"), {id: "search", autocapitalize: "none", spellcheck: false, value: quoteKey(word),
    placeholder: "The name of a host, or a part of it", ariaLabel: "The name of a host"});
  const form = set(h("form.bar", input, h("button", "Show")), {async onsubmit(event) {
    event.preventDefault();
    const name = unquote(input.value.trim());
    const isHost = await readKey(HOSTS + name, {keys_only: true}).catch(() => {});
    location.hash = isHost ? address("host", {name}) : address("hosts", {word: name});
  }});
  return [form, hostsPanel(ROWS, word)];
}
