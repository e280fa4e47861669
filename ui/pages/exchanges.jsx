// SPDX-License-Identifier: Apache-2.0
// The list of exchanges.
import { Component, h } from "preact";
import { inVhost } from "../lib/chosen_vhost.js";
import { rateOf } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { AddButton, Count, NameLink, Rate } from "../parts/basics.jsx";
import { exchangeLink, exchangeName } from "../parts/bindings.jsx";
import { List } from "../parts/list.jsx";
import { AddExchange } from "./add_exchange.jsx";

const ABBREVIATIONS = { D: "durable", AD: "auto-delete", I: "internal", AE: "alternate exchange", Pol: "policy" };

function features(exchange) {
  const found = {
    D: exchange.durable, AD: exchange.auto_delete, I: exchange.internal, AE: exchange.arguments["alternate-exchange"] !== undefined, Pol: exchange.policy,
  };
  return Object.keys(found).filter((name) => found[name]);
}

const overview = "Overview";
const rates = "Message rates, per second";
const columns = [
  { name: "name", title: "Name", group: overview, sort: "name", fold: "name", 
    draw: (x) => <NameLink href={exchangeLink(x.vhost, x.name)} name={exchangeName(x.name)} /> },
  { name: "vhost", title: "Virtual host", group: overview, sort: "vhost", width: 148, isExtra: true, draw: (x) => x.vhost },
  { name: "type", title: "Type", group: overview, sort: "type", width: 232, isQuiet: true, fold: "held", draw: (x) => x.type },
  { name: "features", title: "Features", group: overview, width: 148, goes: 3,
    draw: (x) => <span>{features(x).map((name) => <abbr title={t(ABBREVIATIONS[name])}>{name}</abbr>)}</span> },
  { name: "policy", title: "Policy", group: overview, sort: "policy", width: 148, isExtra: true, draw: (x) => x.policy },
  { name: "delayed", title: "Delayed", group: rates, isNumber: true, sort: "messages_delayed", width: 92, isExtra: true,
    draw: (x) => (x.messages_delayed === undefined ? "" : <Count value={x.messages_delayed} />) },
  { name: "in", title: "Incoming", group: rates, isNumber: true, sort: "message_stats.publish_in_details.rate", width: 104, isRate: true, fold: "total",
    draw: (x) => <Rate value={rateOf(x.message_stats, "publish_in")} /> },
  { name: "out", title: "Outgoing", group: rates, isNumber: true, sort: "message_stats.publish_out_details.rate", width: 104, isRate: true, fold: "chg",
    draw: (x) => <Rate value={rateOf(x.message_stats, "publish_out")} /> },
];

export class Exchanges extends Component {
  render({ query }, { isAdding }) {
    const open = (on) => () => this.setState({ isAdding: on });
    return (
      <div>
        <h1 class="sr">{t("Exchanges")}</h1>
        {isAdding && <AddExchange onClose={open(false)} />}
        <List name="exchanges" where={() => inVhost("exchanges")} columns={columns} query={query}
          keyOf={(exchange) => `${exchange.vhost}/${exchange.name}`} usual={{ sort: "name", up: "1" }}
          end={() => !isAdding && <AddButton title={t("Add exchange")} onClick={open(true)} />} />
      </div>
    );
  }
}
