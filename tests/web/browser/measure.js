// What bench/web measures in a browser (reader.js). Each line that begins with "figure" is a name and a time in ms.
"use strict";
const { go, tell } = require("./reader.js");

const figure = (name, ms) => console.log(`figure ${name}\t${ms}`);

/** Runs in the page before its own scripts: notes when the overview's figures are there. */
function noteCards() {
  new MutationObserver((_, observer) => {
    if (!document.querySelector("main .cards .card")) return;
    observer.disconnect();
    requestAnimationFrame(() => (window.cardsAt = performance.now()));
  }).observe(document, { childList: true, subtree: true });
}

/** Opens the address in a new tab, and prints the time of its first paint under this name. */
async function visit(page, address, name) {
  const fresh = await page.context().browser().newPage();
  await fresh.addInitScript(noteCards);
  await fresh.goto(new URL("/ui/icon.svg", address).href); // starts the browser's process for this site
  await fresh.waitForTimeout(1000); // a new tab keeps both cores busy for a while
  await fresh.goto(address);
  const painted = await fresh.waitForFunction(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime);
  figure(name, await painted.jsonValue());
  return fresh;
}

tell({
  /** Each visit is a first one: with an empty cache, and without axe. */
  async paint(page, visits) {
    const address = page.url();
    await page.goto("about:blank");
    for (let i = 0; i < Number(visits); i++) {
      await (await visit(page, new URL("/api/session", address).href, "floor: one line of text")).close();
      const fresh = await visit(page, address, "first paint");
      await fresh.waitForFunction(() => window.cardsAt);
      figure("overview with its figures", await fresh.evaluate(() => window.cardsAt));
      await fresh.close();
    }
  },

  async topics(page) {
    await go(page, "#/security", "Security");
    const times = await page.evaluate(async () => {
      const frame = () => new Promise(requestAnimationFrame);
      const all = [];
      const timed = async (name, step) => {
        const began = performance.now();
        await step();
        await frame();
        all.push([name, performance.now() - began]);
      };
      await timed("list of topics", async () => {
        location.hash = "#/topics";
        while (!document.querySelector("[aria-label=Topics] a")) await frame();
      });
      for (let i = 0; i < 200; i++) await timed("a frame while it scrolls", () => scrollBy(0, 300));
      const search = document.querySelector("input[type=search]");
      for (const key of "topic-123") await timed("a key in its search", () => ((search.value += key), search.dispatchEvent(new Event("input"))));
      return all;
    });
    for (const [name, ms] of times) figure(name, ms);
  },
});
