// The console behind nginx (tests/web/proxy_slow_cases.py).
"use strict";
const { check, meanwhile, tell } = require("./reader.js");

async function checkCookie(page, url) {
  const { protocol, pathname } = new URL(url);
  const cookie = (await page.context().cookies(url)).find((c) => !c.name.includes("oidc"));
  check(cookie.secure === (protocol === "https:") && cookie.path === pathname, `the cookie of ${url}: ${JSON.stringify(cookie)}`);
}

/** Tries to create a topic, and to read the list of topics, in each way that a page has. Gives what it could read. */
function tryAll(page, url, cluster, topic) {
  return page.evaluate(async ([base, id, name]) => {
    const post = { method: "POST", body: JSON.stringify({ topic_name: name, partitions_count: 1 }) };
    const headers = { "X-Requested-With": "console" };
    const read = [];
    for (const how of [{ mode: "no-cors" }, { referrerPolicy: "no-referrer" }, { headers, referrerPolicy: "unsafe-url" }]) {
      await fetch(`${base}/v3/clusters/${id}/topics`, { ...post, ...how }).catch(() => null);
      read.push(await fetch(`${base}/topics`, how).then((answer) => answer.text()).catch(() => ""));
    }
    return read.join();
  }, [url, cluster, topic]);
}

tell({
  async visit(page, ...urls) {
    for (const [i, url] of urls.entries()) {
      await page.goto(`${url}/#/topics/t/messages?live=true`);
      await page.getByLabel("Name").fill("alice");
      await page.getByLabel("Password").fill("secret");
      const isWarned = (await page.getByText("This page does not use HTTPS").count()) > 0;
      check(isWarned === /^http:\/\/[^/]*\.test\b/.test(url), `a warning of plain HTTP at ${url}: ${isWarned}`);
      await page.keyboard.press("Enter");
      await page.getByText("Waiting for new records").waitFor();
      await checkCookie(page, `${url}/`);

      // A record that comes before the view has found its place is not shown.
      const news = page.getByText(/news \d+/).first();
      check(!(await news.count()), `view ${i} shows old records`);
      do await meanwhile("write");
      while (!(await news.waitFor({ timeout: 2000 }).then(() => true, () => false)));

      await page.getByRole("button", { name: "Log out" }).click();
      await page.getByRole("heading", { name: "Log in to Kafka" }).waitFor();
    }
  },

  async otherSites(page, cluster, otherPort, ...urls) {
    for (const url of urls) {
      await page.goto(`${url}/#/topics`);
      await page.getByRole("link", { name: "secret" }).waitFor();
      check((await tryAll(page, url, cluster, `own-${new URL(url).port}`)).includes("secret"), `${url} refuses its own page`);

      for (const name of ["evil.test", "kafka.test"]) {
        await page.goto(`http://${name}:${otherPort}/stranger`);
        check(!(await tryAll(page, url, cluster, "cross-site")).includes("secret"), `${name} has read ${url}`);
      }

      // After DNS rebinding, a stranger's script runs at the proxy's address under the stranger's name. With TLS the browser stops that.
      if (url.startsWith("https:")) continue;
      const rebound = url.replace("kafka.test", "evil.test");
      await page.goto(`${rebound}/stranger`);
      const read = await tryAll(page, rebound, cluster, "rebound");
      check(read.includes("not known by that host name") && !read.includes("secret"), `${rebound} has read ${read}`);
    }
  },

  /** It begins at the web process's own address, from which the page has to move. */
  async singleSignOn(page, home) {
    const button = page.getByRole("button", { name: "Log in with single sign-on" });
    await page.goto(`${page.url()}#/topics`);
    await button.click();
    await page.locator("#who").getByText("alice@example.com").waitFor();
    check(page.url() === `${home}#/topics`, `the login has ended at ${page.url()}`);
    await checkCookie(page, home);

    await page.getByRole("button", { name: "Log out" }).click();
    await button.waitFor();
  },
});
