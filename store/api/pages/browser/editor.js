// ---- the editor ----

// Writes the value, or deletes the key without a value, if the key is still as in `base`.
async function writeIfUnchanged(key, base, value) {
  const reply = await call("v3/kv/txn", {compare: [isUnchanged(key, base)], success: [writeOf(key, value, base?.lease)]});
  return reply.succeeded;
}

// Each edit goes through this dialog, and shows its difference first. base: the key as it was read.
let draft = null; // {key, base, value, isNew, isReplacement, isQuoted}

function openEditor(title, verb, start) {
  draft = start;
  $("editor-form").reset();
  say($("editor-title"), title);
  say($("editor-error"), "");
  set($("editor-save"), {textContent: verb, disabled: false});
  set($("editor-key"), {value: quoteKey(draft.key), disabled: !draft.isNew});
  $("editor-fields").hidden = verb !== "Save";
  fillEditor();
  $("editor").showModal();
}

function fillEditor() {
  const isLarge = draft.value?.length > shownBytesMax(draft.value ?? "");
  const bytes = isLarge ? "" : draft.value ?? "", text = readable(bytes);
  draft.isQuoted = utf8(text) !== bytes; // also for \r, which a text area would drop
  set($("editor-value"), {value: draft.isQuoted ? quote(bytes) : text, hidden: isLarge,
    required: Boolean(draft.isReplacement) && !isLarge});
  say($("editor-hint"), isLarge ? `${size(draft.value.length)}: too large to edit here`
    : draft.isQuoted ? "not plain text: \\xNN is a byte, \\\\ is a backslash" : "");
  drawDraft();
}

const drawDraft = () => draw($("editor-diff"), keyDifference(draft.key, draft.base?.value, draft.value));

$("editor-key").oninput = ({target}) => {
  set(draft, {key: unquote(target.value), base: undefined});
  drawDraft();
};

$("editor-value").oninput = ({target}) => {
  draft.value = draft.isQuoted ? unquote(target.value) : utf8(target.value);
  $("editor-save").disabled = false;
  drawDraft();
};

$("editor-file").onchange = async ({target: {files: [file]}}) => {
  const isTooLarge = file?.size > VALUE_BYTES_MAX;
  $("editor-save").disabled = isTooLarge; // or it would write the earlier value
  say($("editor-error"), isTooLarge ? `The file was not taken: a value has at most ${number(VALUE_BYTES_MAX / 1024)} KiB.` : "");
  if (file && !isTooLarge) {
    draft.value = fromArray(new Uint8Array(await file.arrayBuffer()));
    fillEditor();
  }
};

// Returns the reason why the dialog stays open, or "".
async function save(d) {
  try {
    if (await writeIfUnchanged(d.key, d.base, d.value)) return "";
    const isTaken = d.isNew && !d.base;
    d.base = await readKey(d.key);
    await readMarks();
    if (d.base?.value === d.value) return "";
    if (isTaken) return "Not written: this key exists already. The difference above starts from its value. Confirm again to overwrite it.";
    return `Not written: ${d.base ? `revision ${d.base.mod_revision} has changed` : "somebody has deleted"} ` +
      "this key. The difference above starts from its present state now. Confirm again to overwrite it.";
  } catch (error) {
    return writeProblem(error);
  }
}

$("editor-form").onsubmit = async event => {
  const submitted = draft;
  event.preventDefault();
  $("editor-save").disabled = true;
  const problem = await save(submitted);
  if (draft !== submitted) return; // the user has opened another draft meanwhile
  $("editor-save").disabled = false;
  say($("editor-error"), problem);
  if (problem) return drawDraft();
  $("editor").close();
  if (draft.isNew) location.hash = address("keys", {key: draft.key});
};

$("editor-cancel").onclick = () => $("editor").close();
