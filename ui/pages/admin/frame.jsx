// SPDX-License-Identifier: Apache-2.0
// What all pages of the Admin tab have: the menu at their side.
import { Component, h } from "preact";
import { adminPages } from "../../lib/admin_pages.js";
import { t } from "../../lib/text.js";

class Side extends Component {
  // On a phone the menu is a line that is longer than the screen.
  componentDidMount() {
    const open = this.base.querySelector("[aria-current]");
    if (open) this.base.scrollLeft = open.offsetLeft - 60;
  }

  render({ path }) {
    return (
      <nav class="side" aria-label={t("Admin")}>
        {adminPages.filter((page) => page.may()).map((page) => (
          <a href={`#/${page.path}`} aria-current={page.path === path ? "page" : null}>{t(page.title)}</a>
        ))}
      </nav>
    );
  }
}

// The view of a page of `adminPages`. Nothing is asked for that the broker would refuse.
export const framed = (path, View) => (props) => {
  const page = adminPages.find((one) => one.path === path);
  return (
    <div class="admin">
      <Side path={path} />
      <div>{page.may() ? <View {...props} /> : <p class="empty">{t("You do not have access to this page. Ask an administrator.")}</p>}</div>
    </div>
  );
};
