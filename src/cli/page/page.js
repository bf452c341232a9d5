// Shows one part of the page at a time, steps through paths, and asks the server for steps taken by hand.
(() => {
  "use strict";
  const root = document.documentElement;
  root.classList.add("js");
  const all = (selector, within = document) => [...within.querySelectorAll(selector)];
  const shown = () => document.querySelector(".view.shown");

  // The part that the address names, or the first.
  function show() {
    const views = all(".view");
    const named = document.getElementById(decodeURIComponent(location.hash.slice(1)));
    const view = views.includes(named) ? named : views[0];
    for (const other of views) other.classList.toggle("shown", other === view);
    for (const link of all("nav a")) {
      const isCurrent = view && link.getAttribute("href") === "#" + view.id;
      isCurrent ? link.setAttribute("aria-current", "true") : link.removeAttribute("aria-current");
    }
    for (const model of all("nav > ul > li")) {
      model.classList.toggle("unfolded", model.querySelector("[aria-current]") !== null);
    }
    // Of a counterexample the last step is what matters.
    if (view && !view.querySelector("li.current")) select(view, Infinity);
    view?.querySelector(".lanes .culprit")?.scrollIntoView({ block: "nearest", inline: "center" });
    scrollTo(0, 0);
  }

  function current(view) {
    const step = view.querySelector(".steps li.current");
    return step ? Number(step.dataset.step) : 0;
  }

  function select(view, wanted) {
    const steps = all(".steps ol > li", view);
    if (steps.length === 0) return;
    const step = Math.min(Math.max(wanted, 1), steps.length);
    for (const row of all(".steps ol > li, .sequence .row", view)) {
      const isCurrent = Number(row.dataset.step) === step;
      row.classList.toggle("current", isCurrent);
      if (row.tagName === "LI") row.firstElementChild.setAttribute("aria-expanded", isCurrent);
    }
    const status = view.querySelector(".controls [role=status]");
    if (status) status.textContent = ` step ${step} of ${steps.length} `;
  }

  // Actions go back to the server as they came: read here, their large numbers would be rounded.
  const actions = (view, upto) =>
    all(".steps ol > li", view).slice(0, upto).map((step) => step.dataset.action);

  // What the server shows of these steps takes the place of what was shown.
  async function walk(variant, beginning, taken) {
    const byHand = document.getElementById("by-hand");
    const body = `{"variant":${JSON.stringify(variant)},"beginning":${beginning},"actions":[${taken.join()}]}`;
    const answer = await fetch("walk", { method: "POST", body });
    if (answer.ok) {
      byHand.innerHTML = await answer.text();
    } else {
      const complaint = document.createElement("p");
      complaint.className = "bad";
      complaint.textContent = await answer.text();
      byHand.prepend(complaint);
    }
    location.hash = "#by-hand";
    show();
  }

  addEventListener("hashchange", show);
  addEventListener("click", (event) => {
    const view = event.target.closest(".view");
    const row = event.target.closest(".row, .steps ol > li > button");
    const button = event.target.closest("button");
    if (row) return select(view, Number(row.closest("[data-step]").dataset.step));
    if (!button) return;
    const { go, walk: isWalk, take, back } = button.dataset;
    if (go) return select(view, current(view) + Number(go));
    if (isWalk !== undefined) return walk(button.dataset.variant, 0, actions(view, current(view)));
    const state = document.querySelector("#by-hand [data-variant]");
    if (take !== undefined || back !== undefined) {
      const taken = actions(state);
      take === undefined ? taken.pop() : taken.push(take);
      return walk(state.dataset.variant, Number(state.dataset.beginning), taken);
    }
  });
  addEventListener("change", (event) => {
    if (event.target.id === "variant") walk(event.target.value, 0, []);
    if (event.target.id === "beginning") {
      const state = document.querySelector("#by-hand [data-variant]");
      walk(state.dataset.variant, Number(event.target.value) - 1, []);
    }
  });
  addEventListener("input", (event) => {
    if (event.target.id !== "filter") return;
    const wanted = event.target.value.toLowerCase();
    document.querySelector("nav > ul").classList.toggle("filtered", wanted !== "");
    for (const item of all("nav li")) item.hidden = !item.textContent.toLowerCase().includes(wanted);
  });
  addEventListener("keydown", (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!by || event.target.closest("input, select, .lanes") || !shown()) return;
    event.preventDefault();
    select(shown(), current(shown()) + by);
  });

  show();
  const report = document.querySelector("[data-load]");
  if (report) {
    fetch(report.dataset.load)
      .then((answer) => answer.text())
      .then((text) => {
        report.innerHTML = text;
        const { first } = report.querySelector("main").dataset;
        const isUntouched = !location.hash && all("#by-hand li[data-action]").length === 0;
        if (first && isUntouched) location.hash = "#" + first;
        show();
      });
  }
})();
