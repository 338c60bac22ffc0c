// ---- summaries: healthy hosts share a single record. fleet/host_summary.c has the format ----

const PATTERN_DIGEST_BYTES = 15;
const OWN_TEXTS = /("(?:host|address|labels)":")[^"\\\n]*/g;
const OWN_TIMES = /("(?:since|success|file_changed|reloaded)_ms":)\d*/g;
const OWN_REVISIONS = /("(site_|rendered_)?revision":)\d*/g;

function patternOf(name, record) {
  const inPaths = new RegExp(`/${name.replace(/\W/g, "\\$&")}(?=[/"]|$)`, "g");
  return record.replace(OWN_TEXTS, "$1").replace(OWN_TIMES, "$1").replace(OWN_REVISIONS, "$1").replace(inPaths, "/\0");
}

async function digestOfPattern(pattern) {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", toArray(pattern)), 0, PATTERN_DIGEST_BYTES);
  return btoa(String.fromCharCode(...digest));
}

// It lacks the times, the address and the labels.
function recordFromPattern(pattern, {name, summary}) {
  let last = 0, position = 0;
  const revisions = textOf(summary.revisions).split(",").map(item => last = item ? integerOf(Number(item)) : last);
  return pattern.replace('"host":"', "$&\0").replace(OWN_TIMES, field => field + 0)
    .replace(OWN_REVISIONS, (_, field, kind) => field + revisions[kind === "site_" ? 0 : ++position]).replaceAll("\0", () => name);
}

async function readRecordsOf(hosts) {
  for (let first = 0; first < hosts.length; first += TXN_OPERATIONS) {
    const batch = hosts.slice(first, first + TXN_OPERATIONS);
    const reply = await call("v3/kv/txn", {success: batch.map(({key}) => ({request_range: {key: btoa(key), serializable: true}}))});
    reply.responses.forEach(({response_range: r}, i) => set(batch[i], {isGone: !r.kvs, value: unpack(r.kvs?.[0].value)}));
  }
}

// A record stands for other hosts only if it has their digest. Without HTTPS, a browser computes no digests.
async function learnPatterns(hosts, patterns) {
  const unknown = hosts.filter(({summary}) => crypto.subtle && summary.pattern && !patterns.has(summary.pattern));
  const models = [...new Map(unknown.map(host => [host.summary.pattern, host])).values()];
  await readRecordsOf(models);
  for (const {name, value} of models) {
    const pattern = patternOf(name, value);
    patterns.set(await digestOfPattern(pattern), pattern);
  }
}

// Gives values to a page of the keys of records. `patterns` maps digests to patterns, and grows.
async function recordsOf(keys, signs, patterns) {
  const hosts = keys.map(({key, mod_revision}) => {
    const name = key.slice(HOSTS.length), sign = signs.get(name);
    return {key, name, mod_revision, summary: sign?.mod_revision === mod_revision ? recordOf(sign.value) : {}};
  });
  await learnPatterns(hosts, patterns);
  for (const host of hosts.filter(({summary}) => patterns.has(summary.pattern))) {
    host.value ??= recordFromPattern(patterns.get(host.summary.pattern), host);
  }
  await readRecordsOf(hosts.filter(host => host.value === undefined));
  return hosts.filter(host => !host.isGone);
}
