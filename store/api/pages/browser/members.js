// ---- members ----

const LAG_WARNING = 5000; // entries; a busy member has some thousand on the way
let cluster = null;       // {overview, status, members, at}, of the last pulse with an answer
const membersSection = h("section");

// Returns [tone, text].
function memberState(member, v) {
  const alarm = cluster.status.errors?.find(error => error.startsWith(`memberID:${member.ID} `));
  if (member.name === undefined) return ["warn", "not started"];
  if (!v.linked) return ["bad", "unreachable"];
  if (v.lag === undefined) return ["warn", "no report"];
  if (alarm) return ["bad", "alarm " + alarm.split(":").at(-1)];
  if (v.disk_full) return ["bad", "disk full"];
  if (v.repairing) return ["warn", "under repair"];
  if (!cluster.status.leader) return ["warn", "reachable"];
  if (member.isRelay) return v.lag > LAG_WARNING ? ["warn", "behind"] : ["good", "serving"];
  return ["good", member.ID === cluster.status.leader ? "leader" : member.isLearner ? "learner" : "follower"];
}

function memberTile(member) {
  const v = cluster.overview.vitals[member.ID] ?? {};
  const [tone, state] = memberState(member, v);
  const figure = (name, text, isAlarming) => [h("dt", name),
    v.linked && v.lag !== undefined ? h(isAlarming ? "dd.warn" : "dd", text) : h("dd", "unknown")];
  return h("div.card.member",
    h("div",
      h("div.bar", h("b", member.name || BigInt(member.ID).toString(16)),
        member.isRelay && h("small", "relay"),
        member.ID === cluster.status.header.member_id && h("small", "serves this page"),
        h(`span.end.state.${tone}`, state)),
      h("small", (member.clientURLs ?? member.peerURLs)?.[0])),
    h("dl",
      figure("Lag", v.lag ? count(v.lag, "entry", "entries") : cluster.status.leader ? "none" : "unknown",
        v.lag > LAG_WARNING),
      figure("Data", `${size(v.db_bytes)} of ${size(v.quota_bytes)}`, v.db_bytes > 0.8 * v.quota_bytes),
      figure("Disk", v.disk_bytes ? `${size(v.disk_free_bytes)} free of ${size(v.disk_bytes)}` : "unknown",
        v.disk_free_bytes < 0.1 * v.disk_bytes)));
}

function drawMembers() {
  const members = cluster.members.sort((a, b) =>
    Boolean(a.isRelay) - Boolean(b.isRelay) || (a.name ?? "").localeCompare(b.name ?? ""));
  draw(membersSection,
    h("div.bar", h("h2", "Members"), h("small.end", `revision ${cluster.status.header.revision}`)),
    h("div.tiles", members.map(memberTile)));
}
