// Shows one view at a time, steps through paths, and fetches manual walks and results from the server.
(() => {
  "use strict";
  document.documentElement.classList.add("js");
  const all = (selector, within = document) => [...within.querySelectorAll(selector)];
  const shown = () => document.querySelector(".view.shown");
  const STEPS = ".steps ol > li";
  const byHand = document.getElementById("by-hand");
  const emptyWalk = byHand?.innerHTML;
  /** The address of the manual walk, to which its link in the navigation returns. */
  let lastWalk = "#by-hand";

  /** Returns the name of the view in the URL, and its parameters. */
  function address() {
    const [name] = location.hash.slice(1).split("?");
    return { name, query: new URLSearchParams(location.hash.slice(1 + name.length)) };
  }

  /** Shows the view and the step that the URL names, or else the first view. */
  function show() {
    const views = all(".view");
    const { name: named, query } = address();
    const view = views.find((view) => view.id === named) ?? views[0];
    for (const other of views) other.classList.toggle("shown", other === view);
    for (const link of all("nav a")) {
      const isCurrent = view && link.getAttribute("href") === "#" + view.id;
      isCurrent ? link.setAttribute("aria-current", "true") : link.removeAttribute("aria-current");
    }
    for (const item of all("nav li")) {
      item.classList.toggle("unfolded", item.querySelector("[aria-current]") !== null);
    }
    const step = parseInt(query.get("step"));
    // The last step of a counterexample shows the violation.
    if (view) select(view, Number.isNaN(step) ? Infinity : step);
  }

  /** @type {(view: Element) => number} Returns the number of the selected step. The initial state has 0. */
  const current = (view) => Number(view.querySelector(".steps .current")?.dataset.step ?? 0);

  /** @type {(view: Element, wanted: number) => void} Selects the step nearest to `wanted`. */
  function select(view, wanted) {
    const items = all(".steps [data-step]", view);
    if (items.length === 0) return;
    const last = items.length - 1;
    const step = Math.min(Math.max(wanted, 0), last);
    for (const row of all("[data-step]", view)) row.classList.toggle("current", Number(row.dataset.step) === step);
    const text = items[step].firstElementChild.textContent;
    view.querySelector(".controls [role=status]").textContent = step ? `Step ${step} of ${last}: ${text}` : text;
    const effects = [...all(".views", items[step]), ...all(".changes, pre", items[step])];
    view.querySelector(".selected").replaceChildren(...effects.map((part) => part.cloneNode(true)));
  }

  /** @type {(view: Element) => void} Scrolls the selected row of the drawing out from under the bars at the edges. */
  function reveal(view) {
    const row = view.querySelector(".sequence .current")?.getBoundingClientRect();
    if (!row) return;
    const top = view.querySelector(".panel").offsetHeight;
    const bottom = innerHeight - (view.querySelector(".choices")?.offsetHeight ?? 0);
    scrollBy(0, Math.min(row.top - top, Math.max(row.bottom - bottom, 0)));
  }

  /** @type {(view: Element, wanted: number) => void} Selects a step for the user, and records it in the URL. */
  function go(view, wanted) {
    select(view, wanted);
    const { query } = address();
    query.set("step", current(view));
    history.replaceState(null, "", `#${view.id}?${query}`);
    // Someone who reads the steps as text has scrolled there on purpose.
    if (!document.activeElement.closest(".steps")) reveal(view);
    if (view === byHand) navigate();
  }

  /** @type {(replace: () => void) => void} Replaces elements, and keeps the focus and the open parts where they were. */
  function keepingPlace(replace) {
    const kind = (element) => [element.tagName, element.id, element.hash, Object.keys(element.dataset)].join();
    const focused = document.activeElement;
    const alike = () => all("nav *, .view.shown *").filter((other) => kind(other) === kind(focused));
    const index = alike().indexOf(focused);
    const opened = all(".view.shown details").map((details) => details.open);
    const left = document.querySelector(".view.shown .drawing")?.scrollLeft ?? 0;
    replace();
    all(".view.shown details").forEach((details, at) => (details.open = opened[at] ?? false));
    document.querySelector(".view.shown .drawing")?.scrollTo(left, 0);
    if (focused.isConnected || index < 0) return;
    const usable = alike().filter((element) => !element.disabled);
    const next = usable[index] ?? usable.at(-1) ?? document.querySelector(".view.shown [data-go]");
    next?.focus({ preventScroll: true });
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
    scrollTo(0, 0);
  }

  /** @type {(path: string, body?: string) => Promise<string>} Returns the response, or throws the server's error. */
  async function request(path, body) {
    const response = await fetch(path, { method: body ? "POST" : "GET", body }).catch(() => null);
    if (!response) throw new Error("the server has stopped");
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return text;
  }

  /** @type {(query: URLSearchParams) => Promise<string>} Returns the walk that the parameters describe, as HTML. */
  async function fetchWalk(query) {
    if (!query.has("variant")) return emptyWalk;
    const step = parseInt(query.get("step"));
    const start = JSON.stringify({
      variant: query.get("variant"),
      beginning: Number(query.get("beginning")),
      init: query.get("init"),
      step: Math.max(step, 0),
    });
    return request("walk", `${start.slice(0, -1)},"actions":${query.get("actions") ?? "[]"}}`);
  }

  /** Shows the view that the URL names, after loading the walk in it, if any. */
  async function navigate() {
    if (byHand && location.hash === "#by-hand") history.replaceState(null, "", lastWalk);
    const { hash } = location;
    const { name, query } = address();
    const wasWalking = shown() === byHand;
    if (byHand && name === "by-hand") {
      const html = await fetchWalk(query).catch((error) => error);
      // The URL may have changed during the request.
      if (hash !== location.hash) return;
      for (const error of all(".error", byHand)) error.remove();
      if (html instanceof Error) {
        show();
        return showError(byHand, `Cannot load the walk: ${html.message}`);
      }
      lastWalk = hash;
      const replace = () => {
        byHand.innerHTML = html;
        show();
      };
      wasWalking ? keepingPlace(replace) : replace();
    }
    show();
    // A chain of causes reads from its start.
    const culprit = shown()?.querySelector(".lanes:not(:has(.arrows)) .culprit");
    culprit?.scrollIntoView({ block: "nearest", inline: "center" });
    const isWalking = shown() === byHand;
    if (!wasWalking || !isWalking) scrollTo(0, 0);
    if ((isWalking || query.has("step")) && !document.activeElement.closest(".steps")) reveal(shown());
    // The button that has begun the walk is hidden now.
    if (isWalking && !wasWalking) byHand.querySelector("[data-take], [data-go]").focus({ preventScroll: true });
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
    const [top, navTop, input] = [scrollY, report.querySelector("nav").scrollTop, document.getElementById("filter")];
    const hadDrawing = shown()?.id === address().name && shown().querySelector(".sequence");
    const hadFocus = document.activeElement === input;
    keepingPlace(() => {
      report.innerHTML = html;
      // After a failed audit, the server sends only a sentence.
      if (!report.querySelector("nav")) return;
      document.getElementById("filter").replaceWith(input);
      if (hadFocus) input.focus();
      filter();
      show();
      report.querySelector("nav").scrollTop = navTop;
    });
    scrollTo(0, top);
    // After a reload, the step in the URL exists only once its check has finished.
    if (shown() && !hadDrawing && address().query.has("step")) reveal(shown());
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
    const row = event.target.closest(".row, .steps [data-step] > button");
    const button = event.target.closest("button");
    if (row) return go(view, Number(row.closest("[data-step]").dataset.step));
    if (!button) return;
    const { go: by, variant, init, take, back, save, name } = button.dataset;
    if (by) return go(view, current(view) + Number(by));
    if (save) return download(name, save);
    if (init) return walk({ variant, init }, actions(view).slice(0, current(view)));
    if (take !== undefined || back !== undefined) {
      const { variant, beginning } = view.querySelector("[data-beginning]").dataset;
      const kept = actions(view).slice(0, take === undefined ? -1 : Number(button.closest(".choices").dataset.after));
      walk({ variant, beginning }, take === undefined ? kept : [...kept, take]);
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
    if (!by || event.altKey || event.metaKey || event.target.closest("input, select, .lanes")) return;
    if (!shown()?.querySelector(".steps")) return;
    event.preventDefault();
    go(shown(), current(shown()) + by);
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
