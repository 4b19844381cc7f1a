// The console's entry point: follows the cluster, and shows the verdict and the trial.

import { advance, remember, zoomIn } from "./charts";
import { byId, count, make, say, sentence } from "./dom";
import { allowForLeaderChange } from "./leaderless";
import "./lookup";
import { refreshMoney } from "./money";
import { showPods } from "./pods";
import { showScale } from "./scale";
import { follow, post, retryNow } from "./server";
import type { Finding, Overview, Trial } from "./types";
import { showZones } from "./zones";

/** With these, some customers cannot buy. */
const GRAVE = ["no_cluster", "minority", "no_leader"];
/** The advice for these is to start pods. */
const DOWN = [...GRAVE, "pod_silent"];
/** The buttons that break a pod cause these. */
const CAUSED = [...DOWN, "pod_cut_off", "link_cut", "link_one_way", "link_slow", "disk_slow", "lagging", "pod_late"];

/** What a finding means, and what to do. Under `kassa up`, which has the trial, the operator neither starts nor mends a pod. */
function explain({ kind, means, advice }: Finding, { pods }: Overview, trial: Trial | null) {
  if (!trial) return `${means} ${advice}`;
  const staysDown = !trial.restarts && pods.some(({ pod, state }) => state === "down" && trial.faults[pod] !== "pause");
  if (staysDown && DOWN.includes(kind)) return `${means} With --no-restart, a pod that has died stays down. Stop \`kassa up\`, and start it again on the same data.`;
  const passing = Object.values(trial.faults).filter((fault) => trial.restarts || fault !== "kill");
  if (passing.length && CAUSED.includes(kind)) return `${means} Wait: a fault from this page ends by itself after 10 s.`;
  if (trial.restarts && DOWN.includes(kind)) return `${means} Wait: \`kassa up\` restarts a pod. If this stays, read the end of the pod's log.`;
  return `${means} ${advice}`;
}

function whyHealthy({ pods }: Overview) {
  const are = pods.every(({ state }) => state === "ready") ? "ready" : "running";
  return `${pods.length === 1 ? "The pod is" : `All ${pods.length} pods are`} ${are}, and every shard has a leader.`;
}

function showVerdict(tone: string, what: string, advice: string) {
  byId("verdict").className = `card ${tone}`;
  say(byId("verdict-what"), sentence(what));
  say(byId("verdict-advice"), sentence(advice));
}

function showFindings(overview: Overview, trial: Trial | null) {
  const { findings, backup, builds: { level, hints } } = overview;
  const [worst, ...others] = allowForLeaderChange(findings);
  if (worst) showVerdict(GRAVE.includes(worst.kind) ? "bad" : "warn", worst.what, explain(worst, overview, trial));
  else showVerdict("good", "healthy", whyHealthy(overview));
  say(byId("level"), level ? [`the cluster is at level ${level}`, ...hints].map((line) => `${sentence(line)}.`).join(" ") : "");
  say(byId("backup"), backup ? `${sentence(backup)}.` : "");
  byId("more").hidden = !others.length;
  say(byId("more-count"), `${others.length} more`);
  const items = others.map((finding) => make("li", "", make("b", "", `${sentence(finding.what)}. `), sentence(explain(finding, overview, trial))));
  byId("findings").replaceChildren(...items);
}

function showTrial({ customers, problem, checked, unchecked, first_unchecked, wrong, first_wrong }: Trial) {
  if (byId("try").hidden) zoomIn();
  byId("try").hidden = false;
  say(byId("customers"), customers ? "Stop customers" : "Start customers");
  byId("customers").onclick = () => post(`try/customers/${customers ? "stop" : "start"}`, customers ? "No more customers come." : "Customers are asked to come.");
  const next = customers
    ? "Now press Kill on a pod below, and watch the sales. Now and then an item sells out or a wallet is empty, on purpose."
    : "Start customers, then kill a pod below. Their few items, their wallets and their orders stay in this cluster.";
  say(byId("try-next"), problem ? sentence(`No customers can come: ${problem}.`) : next);
  byId("try-next").className = problem ? "warn" : "";
  const books = wrong
    ? `The books disagree in ${count(wrong)} ${wrong === 1 ? "place" : "places"}. The first: ${first_wrong}.`
    : checked ? `The books agree: every cent and unit of ${count(checked)} orders.` : "No books are checked yet.";
  say(byId("books"), books + (unchecked ? ` ${count(unchecked)} orders could not be checked. The first reason: ${first_unchecked}.` : ""));
  byId("books").className = wrong ? "bad" : checked ? "good" : "";
}

let wasLive = false;

function showConnection(state: "live" | "reconnecting" | "no token") {
  const isLive = state === "live";
  wasLive ||= isLive;
  byId("connection").className = `badge ${isLive ? "good" : "bad"}`;
  say(byId("connection"), state);
  document.body.classList.toggle("stale", !isLive);
}

/** The dialog was cancelled, so it opens again only on request. */
async function awaitWishForToken(why: string) {
  showConnection("no token");
  showVerdict("warn", "this page needs a token", `${why}.${wasLive ? " What this page shows is old." : ""}`);
  const button = make("button", "primary", "Enter a token");
  byId("verdict-advice").after(button);
  button.focus();
  await new Promise((resolve) => button.addEventListener("click", resolve));
  button.remove();
}

showVerdict("", "asking the pods …", "");
follow(
  (update) => {
    remember(update.points);
    if (!("overview" in update)) return;
    const { overview, trial, now_s } = update;
    showConnection("live");
    showFindings(overview, trial);
    showZones(overview, trial);
    showPods(overview, trial);
    showScale(overview);
    if (trial) showTrial(trial);
    refreshMoney(now_s * 1000);
    if (!overview.findings.some(({ kind }) => GRAVE.includes(kind))) retryNow();
    const ill = overview.pods.find(({ state }) => ["down", "cut off", "slow"].includes(state));
    // A pod whose clock is behind has not told the last second yet.
    advance(now_s - 1, ill && `pod ${ill.pod} ${ill.state}`);
  },
  (why) => {
    showConnection("reconnecting");
    const [what, old] = wasLive ? ["this page has lost its connection", " What this page shows is old."] : ["this page cannot reach the pod", ""];
    showVerdict("warn", what, `${why}.${old} The page tries again every second. Each pod has its own console.`);
  },
  awaitWishForToken,
);
