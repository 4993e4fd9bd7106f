//! The last user of a gRPC connection. Clients send the same access key with every request, and deriving its secret each time would cost
//! as much as the request's encryption.

use ctutils::CtEq as _;
use drydock_access::users;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::view::Version;

/// An access key whose secret was verified.
pub(super) struct Login {
    caller: Caller,
    secret: String,
    /// The version of the state in which the user was last seen.
    index: u64,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Login").field(&self.caller.principal).finish()
    }
}

impl Login {
    /// `index` is the version that was current before the secret was verified.
    pub(super) fn new(caller: Caller, secret: &str, index: u64) -> Self {
        Self { caller, secret: secret.to_owned(), index }
    }

    /// The caller, if the key and its secret are the same, and the user is unchanged in this version of the state.
    pub(super) fn repeat(&mut self, version: &Version, id: &str, secret: &str) -> Option<Caller> {
        let Rights::User(user) = &self.caller.rights else { return None };
        let is_valid = user.access_key_id == id
            && self.secret.as_bytes().ct_eq(secret.as_bytes()).to_bool()
            && (self.index == version.index || users::by_key(&version.state, id).as_ref() == Some(user));
        is_valid.then(|| {
            self.index = version.index;
            self.caller.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use drydock_model::arn::Scope;
    use drydock_proto::control::User;

    use super::{Caller, Login, Version};
    use crate::replica::machine::empty_state;

    #[test]
    fn a_login_is_repeated_only_for_the_same_key_of_an_existing_user() {
        let scope = Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() };
        let user = User { name: "ann".to_owned(), access_key_id: "AKIAANN".to_owned(), ..User::default() };
        let caller = Caller::of_user(scope, user);
        let mut login = Login::new(caller.clone(), "right", 7);
        let mut repeat = |index, id, secret| login.repeat(&Version::new(empty_state(), index), id, secret);
        assert_eq!(repeat(7, "AKIAANN", "right"), Some(caller));
        assert_eq!(repeat(7, "AKIAANN", "wrong"), None);
        assert_eq!(repeat(7, "AKIAANN", ""), None);
        assert_eq!(repeat(7, "AKIABOB", "right"), None);
        // Version 8 lacks the user.
        assert_eq!(repeat(8, "AKIAANN", "right"), None);
        assert_eq!(repeat(8, "AKIAANN", "right"), None);
    }
}
