// The configuration of a topic or a broker: each value with its source, its default and its explanation.
import { changed, live } from "./live.js";
import { needs } from "./rights.js";
import { ask, bytes, dialog, field, h, search, table, tick, url, v3 } from "./ui.js";
import { duration } from "./why.js";

const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: "this topic",
  DYNAMIC_BROKER_CONFIG: "the broker",
  DYNAMIC_DEFAULT_BROKER_CONFIG: "the cluster",
  STATIC_BROKER_CONFIG: "server.properties",
  DEFAULT_CONFIG: "default",
};

/** Apache Kafka writes its explanations in HTML, ottla with `backticks`. */
const explanation = (c) => (c.documentation ?? "").replace(/<\/?(?:a|b|br|code|em|i|li|p|pre|strong|ul)\b[^>]*>/g, " ").replace(/\s+/g, " ").replace(/ ([.,;)])/g, "$1")
  .split("`").map((part, i) => (i % 2 ? h("code", {}, part) : part));

/** "7 d" or "1.0 GiB" for the large number of a time or a size; otherwise null. */
function inUnits(name, value) {
  if (!/^\d{4,15}$/.test(value ?? "")) return null;
  return name.endsWith(".ms") ? duration(value / 1000) : name.endsWith(".bytes") ? bytes(Number(value)) : null;
}

/**
 * For a dialog that sets configurations: put `box` among its fields. check(request), with the body of /api/configs/preview, gives the
 * values without units. If there are warnings, it shows them and gives null, until the reader has accepted them for these very values.
 */
export function retentionGuard() {
  const box = h("div", { role: "status" });
  let shown = null;
  return {
    box,
    async check(request) {
      const { configs, warnings } = await ask("/api/configs/preview", "POST", request), asked = JSON.stringify(request);
      if (!warnings.length || (shown === asked && box.querySelector("input").checked)) return configs;
      shown = asked;
      box.replaceChildren(...warnings.map((text) => h("p", { class: "note warning" }, `Warning: ${text}.`)), tick("I understand", {}));
      return null;
    },
  };
}

/** resource: its path in REST v3; own: the source of the values that are set on it. */
export async function configuration(resource, own, left) {
  const [kind, name] = resource.split("/"), owner = { [kind === "topics" ? "topic" : "broker"]: decodeURIComponent(name) };
  const path = await v3(`${resource}/configs`);
  const rights = () => (owner.topic ? needs("AlterConfigs", "topic", owner.topic) : needs("AlterConfigs", "cluster"));
  const fallback = (c) => (c.source === own ? c.synonyms.find((s) => s.source !== own)?.value : null);
  const change = (c) => {
    const guard = retentionGuard();
    const units = c.name.endsWith(".ms") ? "Milliseconds, or with a unit: 30s, 12h, 3d." : c.name.endsWith(".bytes") ? "Bytes, or with a unit: 512k, 100m, 10g." : null;
    dialog(c.name, "Set", [
      h("p", { class: "quiet" }, explanation(c)),
      field("Value", { name: "value", value: c.value ?? "", class: "mono", type: c.is_sensitive ? "password" : "text" }),
      units && h("p", { class: "quiet" }, units),
      c.source === own ? tick(`Back to the default${fallback(c) ? `, ${fallback(c)}` : ""}`, { name: "reset" }) : null,
      guard.box,
    ], async (form) => {
      const reset = form.get("reset"), typed = { name: c.name, value: reset ? null : form.get("value") };
      const configs = c.is_sensitive ? [typed] : await guard.check({ ...owner, configs: [typed] });
      if (!configs) return false;
      const { value } = configs[0], words = inUnits(c.name, value);
      const force = owner.topic && !c.is_sensitive ? "?force=true" : ""; // the preview has warned if the topic is one of ottla's own
      await ask(`${path}/${url(c.name)}${force}`, reset ? "DELETE" : "PUT", reset ? undefined : { value });
      changed(reset ? `${c.name} is back to its default` : c.is_sensitive ? `${c.name} is set`
        : `${c.name} is now ${value}${words ? ` (${words})` : ""}; it was ${c.value ?? "not set"}`);
    });
  };
  const readable = (c) => inUnits(c.name, c.value) && h("span", { class: "quiet" }, ` (${inUnits(c.name, c.value)})`);
  const list = table("Configuration", [
    { name: "Name", class: "name", sort: (c) => c.name, cell: (c) => [h("code", {}, c.name), h("div", { class: "about wide" }, explanation(c))] },
    { name: "Value", class: "name mono", cell: (c) => [c.is_sensitive ? "hidden" : c.value ?? "–", readable(c), fallback(c) ? h("div", { class: "quiet" }, `default: ${fallback(c)}`) : null] },
    { name: "Source", formerly: "From", class: "fit wide", sort: (c) => c.source, cell: (c) => h("span", { class: c.source === own ? "tag warn" : c.is_default ? "quiet" : "tag" }, SOURCES[c.source] ?? "unknown") },
    { class: "fit", cell: (c) => (c.is_read_only ? null : h("button", { class: "plain", ...rights(), onclick: () => change(c), "aria-label": `change ${c.name}` }, "Change")) },
  ], [], "No setting matches.");
  let all;
  const draw = () => list.update(all.filter((c) => words.fits(`${c.name} ${c.value ?? ""}`)));
  const words = search("Search the configuration", draw);
  const rank = (c) => (c.source === own ? 0 : c.is_default ? 2 : 1);
  await live(left, async () => {
    all = (await ask(path)).data.sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
    draw();
  }, 30000);
  return [h("div", { class: "bar" }, words.input), list.box];
}
