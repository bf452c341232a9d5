// Shows one view at a time, steps through paths, and fetches manual walks and results from the server.
(() => {
  "use strict";
  document.documentElement.classList.add("js");
  const all = (selector, within = document) => [...within.querySelectorAll(selector)];
  const shown = () => document.querySelector(".view.shown");
  const STEPS = ".steps ol > li";
  const byHand = document.getElementById("by-hand");
  const emptyWalk = byHand?.innerHTML;

  /** Shows the view that the URL names, or else the first. */
  function show() {
    const views = all(".view");
    const named = location.hash.slice(1).split("?")[0];
    const view = views.find((view) => view.id === named) ?? views[0];
    for (const other of views) other.classList.toggle("shown", other === view);
    for (const link of all("nav a")) {
      const isCurrent = view && link.getAttribute("href") === "#" + view.id;
      isCurrent ? link.setAttribute("aria-current", "true") : link.removeAttribute("aria-current");
    }
    for (const item of all("nav li")) {
      item.classList.toggle("unfolded", item.querySelector("[aria-current]") !== null);
    }
    // The last step of a counterexample shows the violation.
    if (view && !view.querySelector("li.current")) select(view, Infinity);
  }

  /** @type {(view: Element) => number} Returns the number of the selected step, or 0. */
  const current = (view) => Number(view.querySelector(".steps li.current")?.dataset.step ?? 0);

  /** @type {(view: Element, wanted: number) => void} Selects the step nearest to `wanted`. */
  function select(view, wanted) {
    const steps = all(STEPS, view);
    if (steps.length === 0) return;
    const step = Math.min(Math.max(wanted, 1), steps.length);
    for (const row of all(`${STEPS}, .sequence .row`, view)) {
      const isCurrent = Number(row.dataset.step) === step;
      row.classList.toggle("current", isCurrent);
      if (row.tagName === "LI") row.firstElementChild.setAttribute("aria-expanded", isCurrent);
    }
    const item = steps[step - 1];
    const text = item.firstElementChild.textContent;
    view.querySelector(".controls [role=status]").textContent = `Step ${step} of ${steps.length}: ${text}`;
    view.querySelector(".selected").replaceChildren(...all(".views", item).map((table) => table.cloneNode(true)));
  }

  /** @type {(view: Element) => string[]} Actions stay JSON text, because parsing would round 64-bit numbers. */
  const actions = (view) => all(STEPS, view).map((step) => step.dataset.action);

  /** @type {(start: Record<string, string>, taken: string[]) => void} Puts a walk in the URL, which loads it. */
  function walk(start, taken) {
    location.hash = "by-hand?" + new URLSearchParams({ ...start, actions: `[${taken.join()}]` });
  }

  /** @type {(within: Element, text: string) => void} */
  function showError(within, text) {
    const message = document.createElement("p");
    message.className = "bad error";
    message.role = "alert";
    message.textContent = text;
    within.prepend(message);
  }

  /** @type {(path: string, body?: string) => Promise<string>} Returns the response, or throws the server's error. */
  async function request(path, body) {
    const response = await fetch(path, { method: body ? "POST" : "GET", body });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return text;
  }

  /** Shows the view that the URL names, after loading the walk in it, if any. */
  async function navigate() {
    const { hash } = location;
    const wasWalking = shown() === byHand;
    if (byHand && hash.split("?")[0] === "#by-hand") {
      const query = new URLSearchParams(hash.slice("#by-hand".length));
      const start = JSON.stringify({
        variant: query.get("variant"),
        beginning: Number(query.get("beginning")),
        init: query.get("init"),
      });
      const body = `${start.slice(0, -1)},"actions":${query.get("actions") ?? "[]"}}`;
      const html = query.has("variant") ? await request("walk", body).catch((error) => error) : emptyWalk;
      // The URL may have changed during the request.
      if (hash !== location.hash) return;
      byHand.innerHTML = html instanceof Error ? emptyWalk : html;
      if (html instanceof Error) showError(byHand, `Cannot load the walk: ${html.message}`);
    }
    show();
    // A chain of causes reads from its start.
    const culprit = shown()?.querySelector(".lanes:not(:has(.arrows)) .culprit");
    culprit?.scrollIntoView({ block: "nearest", inline: "center" });
    if (!wasWalking || shown() !== byHand) scrollTo(0, 0);
  }

  /** @type {(name: string, text: string) => void} */
  function download(name, text) {
    const link = document.createElement("a");
    link.download = name;
    link.href = URL.createObjectURL(new Blob([text, "\n"], { type: "application/json" }));
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
  }

  function filter() {
    const wanted = document.getElementById("filter").value.toLowerCase();
    const matches = (element) => element.textContent.toLowerCase().includes(wanted);
    document.querySelector("nav > ul").classList.toggle("filtered", wanted !== "");
    for (const item of all("nav li")) {
      const parent = item.parentElement.closest("li");
      const isUnderMatch = parent && (parent.dataset.matches === "true" || matches(parent.firstElementChild));
      item.dataset.matches = Boolean(isUnderMatch);
      item.hidden = !isUnderMatch && !matches(item);
    }
  }

  /** @type {(report: Element, html: string) => void} Replaces the results, and keeps the reader's position in them. */
  function replaceResults(report, html) {
    const [step, top, input] = [current(shown()), scrollY, document.getElementById("filter")];
    const [hadFocus, navTop] = [document.activeElement === input, report.querySelector("nav").scrollTop];
    const opened = all("details", shown()).map((details) => details.open);
    report.innerHTML = html;
    // After a failed audit, the server sends only a sentence.
    if (!report.querySelector("nav")) return;
    document.getElementById("filter").replaceWith(input);
    if (hadFocus) input.focus();
    filter();
    show();
    if (step) select(shown(), step);
    all("details", shown()).forEach((details, at) => (details.open = opened[at] ?? false));
    report.querySelector("nav").scrollTop = navTop;
    scrollTo(0, top);
  }

  /** @type {(report: Element) => Promise<void>} Updates the results until all checks have finished. */
  async function poll(report) {
    for (let known = 0; ; ) {
      const { done, finished, text } = JSON.parse(await request("progress"));
      if (done) return replaceResults(report, await request("report"));
      if (finished > known) replaceResults(report, await request("partial"));
      known = finished;
      document.getElementById("progress").textContent = text;
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
  }

  addEventListener("hashchange", navigate);
  addEventListener("click", (event) => {
    const view = event.target.closest(".view");
    const row = event.target.closest(`.row, ${STEPS} > button`);
    const button = event.target.closest("button");
    if (row) return select(view, Number(row.closest("[data-step]").dataset.step));
    if (!button) return;
    const { go, variant, init, take, back, save, name } = button.dataset;
    if (go) return select(view, current(view) + Number(go));
    if (save) return download(name, save);
    if (init) return walk({ variant, init }, actions(view).slice(0, current(view)));
    if (take !== undefined || back !== undefined) {
      const { variant, beginning } = view.querySelector("[data-beginning]").dataset;
      walk({ variant, beginning }, take === undefined ? actions(view).slice(0, -1) : [...actions(view), take]);
    }
  });
  addEventListener("change", ({ target }) => {
    if (target.id === "variant") walk({ variant: target.value }, []);
    if (target.id === "beginning") {
      walk({ variant: document.getElementById("variant").value, beginning: String(target.value - 1) }, []);
    }
  });
  addEventListener("input", (event) => event.target.id === "filter" && filter());
  addEventListener("keydown", (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    // With a modifier, arrow keys navigate the browser's history.
    if (!by || event.altKey || event.metaKey || event.target.closest("input, select, .lanes") || !shown()) return;
    event.preventDefault();
    select(shown(), current(shown()) + by);
  });

  show();
  navigate();
  const report = document.getElementById("report");
  if (report) {
    poll(report).catch(() => {
      for (const view of all("main .view")) {
        showError(view, "The server stopped before all checks finished, so there is no verdict. See the terminal.");
      }
    });
  }
})();
