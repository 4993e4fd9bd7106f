//! Asks whether a repository's programs may run on a machine that has no sandbox.

use std::io::Read as _;

use crate::failure::Failure;
use crate::output::complain;
use crate::output::terminal::{Changed, is_in_foreground};

const RISK: &str = "The check has to run programs for this repository, but this machine has no sandbox, which needs Linux 5.19 or \
                    later with Landlock. Those programs could read your logins and change your files.";

/// Without a terminal, the answer is no.
pub(super) fn ask() -> bool {
    if !is_in_foreground() {
        return false;
    }
    complain(&format!("{RISK}\nRun them? [y/N]\n"));
    // The check handles signals only later, so Ctrl-C must arrive as a key.
    let Ok(_raw) = Changed::raw() else { return false };
    let mut key = [0];
    std::io::stdin().read_exact(&mut key).is_ok() && key[0].eq_ignore_ascii_case(&b'y')
}

pub(super) fn refusal() -> Failure {
    Failure::Usage(format!("nothing was checked. {RISK} If you trust the repository, add --no-sandbox"))
}
