// SPDX-License-Identifier: Apache-2.0
// A short list of things that are set. Each can be changed and removed, new ones are added in a form beside it.
import { Component, h } from "preact";
import { create, put } from "../lib/api.js";
import { t } from "../lib/text.js";
import { Section } from "./basics.jsx";
import { RequestForm } from "./request_form.jsx";
import { act } from "./tray.jsx";

const NEW = Symbol("new");

const Head = ({ columns, canChange }) => (
  <thead><tr>{columns.map(({ title, isNumber }) => <th class={isNumber ? "num" : ""}>{t(title)}</th>)}{canChange && <th><span class="sr">{t("Edit")}</span></th>}</tr></thead>
);

/* Props:
 *   title, hint, empty   texts; `empty` stands there when there are no rows
 *   rows, keyOf(row), nameOf(row)   the name is for the tray
 *   columns     {title, draw(row), isNumber, isAction}; the first one is the name
 *   add         the words of the button for a new one; `isFull`: no more can be added
 *   start       a new one's values; toForm(row) makes those of one that is there
 *   fields(isNew)   markup in the form
 *   needs, check    as in a RequestForm
 *   identifiedBy    the field that is blamed when a new one has the key of a row; `isPlural`: a row's name is a plural
 *   save(values, put), take(row)   the requests; `save` must send by this `put`, which does not overwrite for a new one,
 *                                  nor when a removed one comes back
 *   remove, taken   other words for "Remove" and "Removed {name}"
 *   canChange, refresh */
export class EditableList extends Component {
  constructor(props) {
    super(props);
    this.close = () => this.setState({ open: null });
  }

  async take(row) {
    const { take, taken = "Removed {name}", save, nameOf, refresh, toForm = (one) => one } = this.props;
    const name = nameOf(row);
    const undo = () => act(() => save(toForm(row), create), t("Restored {name}", { name })).then(refresh);
    if (await act(() => take(row), t(taken, { name }), undo)) this.close();
    refresh();
  }

  form(open) {
    const { rows, keyOf, nameOf, add, start, fields, needs, check, save, refresh, identifiedBy = "name", isPlural, toForm = (one) => one } = this.props;
    const isNew = open === NEW;
    const row = rows.find((one) => keyOf(one) === open);
    if (!isNew && !row) return null;
    const exists = (values) => ({
      [identifiedBy]: isPlural ? t("There already are {name}. Edit them in the list.", { name: nameOf(values) }) : t("{name} already exists. Edit it in the list.", { name: nameOf(values) }),
    });
    const checkAll = (values) => ({ ...(isNew && rows.some((one) => keyOf(one) === keyOf(values)) && exists(values)), ...(check && check(values)) });
    return (
      <Section title={isNew ? add : t("Edit {name}", { name: nameOf(row) })} key={isNew ? "new" : `of ${open}`}>
        <RequestForm start={isNew ? start : toForm(row)} needs={needs} check={checkAll} exists={exists} send={(values) => save(values, isNew ? create : put)} button={isNew ? add : t("Save")}
          done={(values) => t("Saved {name}", { name: nameOf(values) })} onDone={() => { this.close(); refresh(); }} onCancel={this.close}>
          {fields(isNew)}
        </RequestForm>
      </Section>
    );
  }

  row(row, open) {
    const { keyOf, columns, canChange, nameOf, remove = "Remove" } = this.props;
    const key = keyOf(row);
    return (
      <tr key={key} class={open === key ? "on" : ""}>
        {columns.map(({ title, isNumber, isAction, draw }, i) => <td class={i === 0 ? (title === "Name" ? "name" : "name titled") : isAction ? "num acts" : isNumber ? "num" : ""} data-title={t(title)}>{draw(row)}</td>)}
        {canChange && (
          <td class="num acts nowrap">
            <button class="btn link" aria-label={t("Edit {name}", { name: nameOf(row) })} onClick={() => this.setState({ open: key })}>{t("Edit")}</button>
            <button class="btn link" aria-label={remove === "Stop" ? t("Stop {name}", { name: nameOf(row) }) : t("Remove {key}", { key: nameOf(row) })} onClick={() => this.take(row)}>{t(remove)}</button>
          </td>
        )}
      </tr>
    );
  }

  render({ title, hint, empty, rows: found, keyOf, columns, add, isFull, canChange }, { open }) {
    const rows = [...found].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
    return (
      <div class={open ? "beside" : ""}>
        <Section title={title} end={canChange && !isFull && open !== NEW && <button class="btn" onClick={() => this.setState({ open: NEW })}>{add}</button>}>
          {hint && <p class="quiet lead">{hint}</p>}
          {rows.length > 0 ? (
            <table class="set"><Head columns={columns} canChange={canChange} /><tbody>{rows.map((row) => this.row(row, open))}</tbody></table>
          ) : <p class="none">{empty}</p>}
        </Section>
        {open && this.form(open)}
      </div>
    );
  }
}
