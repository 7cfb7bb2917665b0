// The configuration of a topic or a broker: each value with its source, its default and its explanation.
import { changed, live } from "./live.js";
import { ask, dialog, field, h, search, table, tick, url, v3 } from "./ui.js";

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

/** resource: its path in REST v3; own: the source of the values that are set on it. */
export async function configuration(resource, own, left) {
  const path = await v3(`${resource}/configs`);
  const fallback = (c) => (c.source === own ? c.synonyms.find((s) => s.source !== own)?.value : null);
  const change = (c) => dialog(c.name, "Set", [
    h("p", { class: "quiet" }, explanation(c)),
    field("Value", { name: "value", value: c.value ?? "", class: "mono", type: c.is_sensitive ? "password" : "text" }),
    c.source === own ? tick(`Back to the default${fallback(c) ? `, ${fallback(c)}` : ""}`, { name: "reset" }) : null,
  ], async (form) => {
    const reset = form.get("reset"), value = form.get("value");
    await ask(`${path}/${url(c.name)}`, reset ? "DELETE" : "PUT", reset ? undefined : { value });
    changed(reset ? `${c.name} is back to its default` : c.is_sensitive ? `${c.name} is set` : `${c.name} is now ${value}; it was ${c.value ?? "not set"}`);
  });
  const list = table("Configuration", [
    { name: "Name", class: "name", sort: (c) => c.name, cell: (c) => [h("code", {}, c.name), h("div", { class: "about wide" }, explanation(c))] },
    { name: "Value", class: "name mono", cell: (c) => [c.is_sensitive ? "hidden" : c.value ?? "–", fallback(c) ? h("div", { class: "quiet" }, `default: ${fallback(c)}`) : null] },
    { name: "From", class: "fit wide", sort: (c) => c.source, cell: (c) => h("span", { class: c.source === own ? "tag warn" : c.is_default ? "quiet" : "tag" }, SOURCES[c.source] ?? "unknown") },
    { class: "fit", cell: (c) => (c.is_read_only ? null : h("button", { class: "plain", onclick: () => change(c), "aria-label": `change ${c.name}` }, "Change")) },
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
