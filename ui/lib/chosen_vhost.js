// SPDX-License-Identifier: Apache-2.0
// The virtual host that is chosen in the header narrows every list of things that belong to one.
import { path } from "./api.js";
import { state } from "./store.js";

// For paths of the API that may end with a virtual host.
export const inVhost = (where) => (state.vhost ? `${where}/${path`${state.vhost}`}` : where);

// For rows of a list that is read whole.
export const isInVhost = ({ vhost }) => !state.vhost || vhost === state.vhost;
