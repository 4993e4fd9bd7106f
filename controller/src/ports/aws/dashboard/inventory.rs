//! Gives pages the documents of other crates, within the visitor's rights.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use drydock_access::roles;
use drydock_dashboard::screens::mail::{Brief, Message};
use drydock_dashboard::{Function, Inventory};
use drydock_kit::authorization::Permission;
use drydock_model::arn::Scope;
use drydock_proto::edge::Span;
use drydock_service_io::host::caller::Rights;
use drydock_service_io::{Host, lambda, mail};
use drydock_state::State;

pub(super) struct VisibleInventory<'a> {
    pub(super) host: &'a dyn Host,
    pub(super) state: &'a State,
    pub(super) rights: &'a Rights,
}

impl VisibleInventory<'_> {
    /// `authorize` would add a refusal to the audit trail at each rendering.
    fn may(&self, action: &str, resource: &str) -> bool {
        match self.rights {
            Rights::All => true,
            Rights::User(user) => roles::objection(user, &Permission::on(action, resource)).is_none(),
            _ => false,
        }
    }
}

impl Inventory for VisibleInventory<'_> {
    fn functions(&self, scope: &Scope) -> Vec<Function> {
        lambda::overview::functions(self.state, scope)
    }

    fn variables(&self, scope: &Scope, function: &Function) -> Option<BTreeMap<String, String>> {
        let is_allowed = self.may("lambda:GetFunctionConfiguration", &function.arn);
        if is_allowed { lambda::overview::variables(self.host, self.state, scope, &function.name) } else { None }
    }

    fn mailbox(&self, is_wanted: &dyn Fn(&Brief) -> bool, limit: usize) -> Option<Vec<Brief>> {
        self.may("ses:ListMail", "*").then(|| mail::briefs(self.state, is_wanted, limit))
    }

    fn mail(&self, id: &str) -> Option<Message> {
        mail::message(self.state, id).filter(|_| self.may("ses:GetMail", "*"))
    }

    /// Every role may read traces, as it may read logs.
    fn visit_traces(&self, visit: &mut dyn FnMut(&[Span]) -> ControlFlow<()>) {
        self.host.services().traces.visit(visit);
    }

    fn trace(&self, id: &str) -> Option<(Vec<Span>, bool)> {
        self.host.services().traces.spans_of(id)
    }
}
